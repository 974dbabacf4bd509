package workload

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

const (
	tenantUser = "tenant"
	tenant     = "User:" + tenantUser
)

type aclList = []kmsg.DescribeACLsResponseResource

// acls enables the authorizer in the runs with SASL. One client keeps changing the ACLs of an unprivileged
// user, the tenant. They sometimes let the tenant read, but never let it change anything. The workload checks
// that:
//
//   - the tenant's fetches are authorized according to the ACLs that the same broker returns from DescribeAcls;
//   - the tenant's other requests fail and have no effect;
//   - in the end all brokers have the same ACLs, and no acknowledged creation has been lost.
type acls struct {
	r *harness.Run
	// markers counts the marker ACLs. Each CreateAcls request adds a unique one that is never deleted. No set of
	// ACLs therefore occurs twice, and two equal DescribeAcls responses prove that nothing changed in between.
	markers      int
	acknowledged []string
}

func (w *acls) Configure(r *harness.Run) {
	if r.SASL == nil {
		return
	}
	w.r = r
	r.SASL.AddUsers(tenantUser)
	r.Set("authorizer.class.name", config.StandardAuthorizer)
	r.Set("super.users", "User:"+harness.NodeUser+";User:"+harness.ClientUser)
}

func (w *acls) Setup(r *harness.Run, c *Clients) {
	if w.r == nil || len(r.Topics) == 0 {
		return
	}
	repeat(r, c, "acl-changer", 30, w.change)
	repeat(r, c, "forbidden-requests", 60, w.sendForbidden)
	repeat(r, c, "tenant-reader", 4, w.read)
}

func (w *acls) asTenant(e *client.Env) *client.Env {
	as := *e
	as.Net = w.r.SASL.As(client.WithoutSASL(e.Net), tenantUser)
	return &as
}

func oneOf[V any](rng *rand.Rand, from ...V) V { return from[rng.IntN(len(from))] }

// drawACL returns a random ACL for reading, or a near miss: an ACL that allows all operations, but has one
// field that keeps it from applying to the tenant's requests.
func (w *acls) drawACL(rng *rand.Rand) kmsg.CreateACLsRequestCreation {
	topic := oneOf(rng, w.r.Topics...).Name
	a := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: oneOf(rng, topic, topic, topic[:1], "*"),
		ResourcePatternType: oneOf(rng, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed),
		Principal:           oneOf(rng, tenant, "User:*"), Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	switch rng.IntN(10) {
	case 0:
		a.Principal = tenant + "2"
	case 1:
		a.Host = "192.0.2.1"
	case 2:
		a.ResourceName = topic + "~"
	case 3:
		a.PermissionType = kmsg.ACLPermissionTypeDeny
	case 4:
		a.Operation = kmsg.ACLOperationDescribe
	default:
		a.Operation = kmsg.ACLOperationRead
	}
	return a
}

func (w *acls) change(t *task.T, e *client.Env, addr string) {
	a := w.drawACL(e.Rand)
	if e.Rand.IntN(3) == 0 {
		resp, ok := e.Ask(t, addr, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: a.ResourceType, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: a.Operation, PermissionType: kmsg.ACLPermissionTypeAny,
		}}})
		w.r.CountFault("acl-change", ok && len(resp.Results[0].MatchingACLs) > 0)
		return
	}
	w.markers++
	marker := a
	marker.ResourceType = kmsg.ACLResourceTypeUser
	marker.ResourceName = fmt.Sprint("marker-", w.markers)
	req := &kmsg.CreateACLsRequest{Version: oneOf[int16](e.Rand, 1, 3), Creations: []kmsg.CreateACLsRequestCreation{a, marker}}
	resp, ok := e.Ask(t, addr, req)
	ok = ok && resp.Results[1].ErrorCode == 0
	if ok {
		w.acknowledged = append(w.acknowledged, marker.ResourceName)
	}
	w.r.CountFault("acl-change", ok)
}

func describeACLs(t *task.T, e *client.Env, addr string) (aclList, bool) {
	resp, ok := e.Ask(t, addr, &kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if !ok || resp.ErrorCode != 0 {
		return nil, false
	}
	return resp.Resources, true
}

// read polls a fetch session at addr as the tenant, and calls DescribeAcls there before and after each poll.
// If both calls return the same ACLs, the poll must have been authorized according to them.
func (w *acls) read(t *task.T, e *client.Env, addr string) {
	s := &watchedSession{link: e.NewLink(addr), version: oneOf[int16](e.Rand, 11, 12, 16)}
	defer s.link.Close()
	for _, topic := range w.r.Topics {
		s.parts = append(s.parts, watchedPartition{topic: topic})
	}
	before, ok := describeACLs(t, e, addr)
	for polls := 0; ok && polls < 25 && !e.Enough() && s.poll(t, w.asTenant(e)); polls++ {
		var after aclList
		after, ok = describeACLs(t, e, addr)
		if ok && reflect.DeepEqual(before, after) {
			for _, p := range s.parts {
				code := p.reported.Code
				if code != kerr.UnknownTopicID.Code && tenantMayRead(after, p.topic.Name) == (code == kerr.TopicAuthorizationFailed.Code) {
					w.r.Failf(checker.ACLsEnforced, addr, "a fetch of %s returned %s under the ACLs %v", p.topic.Name, client.CodeName(code), after)
				}
			}
		}
		before = after
		t.Sleep(t.Now().Add(300 * time.Millisecond))
	}
}

// tenantMayRead reports whether the ACLs in list allow the tenant to read topic, by Kafka's rules.
func tenantMayRead(list aclList, topic string) (allowed bool) {
	for _, r := range list {
		matches := r.ResourceName == topic || r.ResourceName == "*"
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			matches = strings.HasPrefix(topic, r.ResourceName)
		}
		for _, a := range r.ACLs {
			switch {
			case !matches, r.ResourceType != kmsg.ACLResourceTypeTopic, a.Host != "*", a.Principal != tenant && a.Principal != "User:*":
			case a.Operation != kmsg.ACLOperationRead && a.Operation != kmsg.ACLOperationAll:
			case a.PermissionType == kmsg.ACLPermissionTypeDeny:
				return false
			default:
				allowed = true
			}
		}
	}
	return allowed
}

func (w *acls) Check(r *harness.Run) {
	if w.r != nil {
		eventually(r, checker.ACLsEnforced, w.converged)
	}
}

func (w *acls) converged(t *task.T, e *client.Env) error {
	var agreed *aclList
	for _, s := range w.r.BrokerNodes {
		if s.Gone {
			continue
		}
		list, ok := describeACLs(t, e, s.Addr())
		if !ok || (agreed != nil && !reflect.DeepEqual(list, *agreed)) {
			return fmt.Errorf("%s has the ACLs %v, but another broker has %v", s.Name, list, agreed)
		}
		agreed = &list
		for _, name := range append(w.acknowledged, forbiddenName) {
			has := slices.ContainsFunc(list, func(r kmsg.DescribeACLsResponseResource) bool { return r.ResourceName == name })
			if has == (name == forbiddenName) {
				return fmt.Errorf("%s: ACL %s exists: %t", s.Name, name, has)
			}
		}
		if err := w.checkNoEffect(t, e, s.Addr()); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return nil
}
