package controllermodel

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/config"
	"seedlog/node/limits/quota"
	"seedlog/node/meta"
	"seedlog/node/security/acl"
	"seedlog/sim/model"
)

// Admin is the model of the metadata that concerns no partition. It keeps each kind in a map, as Kafka's documentation
// describes it.
var Admin = model.Model{
	Name: "admin", Doc: "ACLs, quotas, credentials, tokens and settings are what the accepted requests made them", Run: runAdmin, Cases: 6,
	Probes: []string{"allowed", "denied", "ACL deleted", "token renewed", "token swept", "DELEGATION_TOKEN_EXPIRED", "DELEGATION_TOKEN_OWNER_MISMATCH"},
}

const (
	tokenExpiryMs   = 100
	tokenLifetimeMs = 300
	tokenSweepMs    = 50
)

type admin struct {
	*world
	acls        []kmsg.CreateACLsRequestCreation
	quotas      map[quotaEntity]float64
	credentials map[credential]int32 // the iterations
	tokens      []*token
	controllers map[int32]bool
	// settings holds the overrides of each resource, and kept those that AlterConfigs must not remove.
	settings, kept map[meta.ConfigResource]map[string]string
}

// quotaEntity has a user and a client ID. Each is a name, "<default>", or "" if the entity lacks it.
type quotaEntity [2]string

type credential struct {
	user      string
	mechanism int8
}

type token struct {
	kmsg.CreateDelegationTokenResponse
	parties []string // the owner and the renewers
	removed bool
}

var users = []string{"a", "b", "c"}

func runAdmin(t *model.T) {
	m := &admin{world: newWorld(t), quotas: map[quotaEntity]float64{}, credentials: map[credential]int32{}, controllers: map[int32]bool{}}
	if t.OneIn(2, "newest metadata.version") {
		m.append([]meta.Record{{Body: &meta.FeatureLevelRecord{Name: meta.MetadataVersionFeature, FeatureLevel: meta.MetadataVersion44IV2}}})
	}
	m.createResources()
	t.Repeat(100, map[string]model.Action{
		"create ACL":   {Weight: 4, Do: m.createACL},
		"delete ACLs":  {Weight: 1, Do: m.deleteACLs},
		"authorize":    {Weight: 4, Do: m.authorize},
		"quota":        {Weight: 2, Do: m.alterQuota},
		"credential":   {Weight: 2, Do: m.alterCredential},
		"create token": {Weight: 1, Do: m.createToken},
		"change token": {Weight: 2, Do: m.changeToken},
		"time":         {Weight: 1, Do: m.sweepTokens},
		"controller":   {Weight: 1, Do: m.changeController},
		"settings":     {Weight: 4, Do: m.alterSettings},
		"mirror":       {Weight: 2, Do: m.changeMirror},
		"policy":       {Weight: 1, Do: m.changeUnderPolicy},
		"source":       {Weight: 1, Do: m.followOverrides},
		"failover":     {Weight: 1, Do: m.activate},
	}, nil)
	m.reload()
}

// expectCode checks the error code of the last request, which must have written nothing if it was refused. It reports
// whether the request was accepted.
func (w *world) expectCode(got int16, want *kerr.Error) bool {
	if name := kerr.TypedErrorForCode(got); name != want || (got != 0 && w.written > 0) {
		w.t.Fatalf("the request gets %v and writes %d records; want %v", name, w.written, want)
	} else if got != 0 {
		w.t.Reach(name.Message)
	}
	return got == 0
}

// refusal returns err if the condition holds. Use cmp.Or to list several in the order of Kafka's checks.
func refusal(condition bool, err *kerr.Error) *kerr.Error {
	if condition {
		return err
	}
	return nil
}

func (m *admin) alterQuota() {
	names := []string{"", "<default>", "a"}
	entity := quotaEntity{model.Pick(m.t, "user", names), model.Pick(m.t, "client ID", names)}
	op := kmsg.AlterClientQuotasRequestEntryOp{Key: "producer_byte_rate", Value: float64(model.Range(m.t, "rate", -1, 9)), Remove: m.t.OneIn(3, "remove")}
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: []kmsg.AlterClientQuotasRequestEntryOp{op}}
	for i, kind := range []string{"user", "client-id"} {
		if name := entity[i]; name != "" {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: map[string]*string{"a": &name}[name]})
		}
	}
	invalid := entry.Entity == nil || (!op.Remove && (op.Value <= 0 || m.t.Spoil(4,
		func() { entry.Ops[0].Value = 1.5 }, func() { entry.Ops[0].Value = 1e19 }, func() { entry.Entity = slices.Repeat(entry.Entity, 2) },
		func() { entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: "ip"}) },
		func() { entry.Entity = []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "ip", Name: new("no host")}} })))
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: m.t.OneIn(5, "validate")}
	code := m.do(req).(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode
	if m.expectCode(code, refusal(invalid, kerr.InvalidRequest)) && !req.ValidateOnly {
		m.quotas[entity] = op.Value
		if op.Remove {
			delete(m.quotas, entity)
		}
	}
	m.describeQuotas()
	// The order of precedence is that of the section "Quotas" in Kafka's documentation.
	u := model.Pick(m.t, "user", users[:2])
	c := model.Pick(m.t, "client ID", users[:2])
	d := "<default>"
	want := quota.Rate(0)
	for _, e := range slices.Backward([]quotaEntity{{u, c}, {u, d}, {u, ""}, {d, c}, {d, d}, {d, ""}, {"", c}, {"", d}}) {
		want = cmp.Or(quota.Rate(m.quotas[e]*1e6), want)
	}
	if got := quota.Resolve(m.image.Quotas(), "User:"+u, c)[quota.Produce].Rate; got != want {
		m.t.Fatalf("the quota is %d, want %d from %v", got, want, m.quotas)
	}
}

// describeQuotas filters by user, as KIP-546 describes.
func (m *admin) describeQuotas() {
	c := kmsg.DescribeClientQuotasRequestComponent{EntityType: "user", MatchType: kmsg.QuotasMatchType(model.Range(m.t, "exact, default or any", 0, 2))}
	if c.MatchType == kmsg.QuotasMatchTypeExact {
		c.Match = new("a")
	}
	want := 0
	strict := m.t.OneIn(2, "strict")
	for e := range m.quotas { //order: counts
		if []bool{e[0] == "a", e[0] == "<default>", e[0] != ""}[c.MatchType] && (!strict || e[1] == "") {
			want++
		}
	}
	badMatchType := m.t.Spoil(8, func() { c.MatchType = 3 })
	badEntityType := c.MatchType < 3 && m.t.Spoil(8, func() { c.EntityType = "group" })
	code := cmp.Or(refusal(badMatchType, kerr.InvalidRequest), refusal(badEntityType, kerr.UnsupportedVersion))
	r := quota.Describe(m.image.Quotas(), &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{c}, Strict: strict})
	if kerr.TypedErrorForCode(r.ErrorCode) != code || (code == nil && len(r.Entries) != want) {
		m.t.Fatalf("the filter gives %+v, want %v and %d of %v", r, code, want, m.quotas)
	}
	if got := quota.Describe(m.image.Quotas(), &kmsg.DescribeClientQuotasRequest{}).Entries; len(got) != len(m.quotas) {
		m.t.Fatalf("%d entities have quotas, want %v", len(got), m.quotas)
	}
}

// alterCredential follows KIP-554. Mechanism 1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512.
func (m *admin) alterCredential() {
	k := credential{model.Pick(m.t, "user", users), model.Pick(m.t, "mechanism", []int8{0, 1, 1, 2, 2})}
	iterations := model.Pick(m.t, "iterations", []int32{4095, 4096, 8192, 16384, 16385})
	remove := m.t.OneIn(2, "remove")
	req := &kmsg.AlterUserSCRAMCredentialsRequest{}
	want := refusal(k.mechanism == 0, kerr.UnsupportedSaslMechanism)
	if remove {
		req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: k.user, Mechanism: k.mechanism}}
		want = cmp.Or(want, refusal(m.credentials[k] == 0, kerr.ResourceNotFound))
		iterations = 0
	} else {
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: k.user, Mechanism: k.mechanism, Iterations: iterations, Salt: []byte{1}, SaltedPassword: []byte{2}},
		}
		want = cmp.Or(want, refusal(iterations < 4096 || iterations > 16384, kerr.UnacceptableCredential))
	}
	if want == nil && m.t.OneIn(6, "twice") {
		req.Deletions = slices.Repeat(req.Deletions, 2)
		req.Upsertions = slices.Repeat(req.Upsertions, 2)
		want = kerr.DuplicateResource
	}
	if m.expectCode(m.do(req).(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode, want) {
		m.credentials[k] = iterations
		if m.credentials[credential{k.user, 1}] == 0 && m.credentials[credential{k.user, 2}] == 0 {
			for _, x := range m.tokens { // unlike in Kafka, a user's tokens end with its last credential
				x.removed = x.removed || x.parties[0] == "User:"+k.user
			}
		}
	}
	for _, x := range m.tokens {
		if x.removed != (m.image.DelegationToken(x.TokenID) == nil) {
			m.t.Fatalf("after a change of %v, a token of %s is removed: want %t", k, x.parties[0], x.removed)
		}
	}
	for _, k := range []credential{{k.user, 1}, {k.user, 2}} {
		if got := cmp.Or(m.image.ScramCredential(k.mechanism, k.user), &meta.UserScramCredentialRecord{}).Iterations; got != m.credentials[k] {
			m.t.Fatalf("%v has %d iterations, want %d", k, got, m.credentials[k])
		}
	}
}

// createToken and changeToken follow KIP-48.
func (m *admin) createToken() {
	m.caller = acl.Subject{Principal: "User:" + model.Pick(m.t, "owner", users)}
	renewer := model.Pick(m.t, "renewer", users)
	askedMs := model.Pick(m.t, "lifetime", []int64{-1, 50, 200, 1000})
	renewers := []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: renewer}}
	req := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: askedMs, Renewers: renewers}
	parties := []string{m.caller.Principal, "User:" + renewer}
	want := (*kerr.Error)(nil)
	if owner := model.Pick(m.t, "for", users); m.t.OneIn(3, "names the owner") { // KIP-373; only c is a super user
		m.caller = acl.NewSubject(config.Authorizer{Enabled: true, SuperUsers: []string{"User:c"}}, m.caller.Principal, "10.0.0.1")
		m.caller.ACLs = m.image.ACLs()
		req.OwnerPrincipalType = new("User")
		req.OwnerPrincipalName = &owner
		parties[0], want = "User:"+owner, refusal(parties[0] != "User:c" && parties[0] != "User:"+owner, kerr.DelegationTokenAuthorizationFailed)
	}
	want = cmp.Or(want, refusal(m.t.Spoil(8, func() { req.Renewers[0].PrincipalType = "Group" }), kerr.InvalidPrincipalType))
	r := m.do(req).(*kmsg.CreateDelegationTokenResponse)
	m.caller = (acl.Subject{})
	if !m.expectCode(r.ErrorCode, want) {
		return
	} else if askedMs < 0 {
		askedMs = tokenLifetimeMs
	}
	if end := m.unixMs() + min(askedMs, tokenLifetimeMs); r.MaxTimestamp != end || r.ExpiryTimestamp != min(end, m.unixMs()+tokenExpiryMs) {
		m.t.Fatalf("a token of time %d expires at %d, and ends at %d", m.unixMs(), r.ExpiryTimestamp, r.MaxTimestamp)
	}
	m.tokens = append(m.tokens, &token{CreateDelegationTokenResponse: *r, parties: parties})
}

func (m *admin) changeToken() {
	if len(m.tokens) == 0 {
		return
	}
	x := model.Pick(m.t, "token", m.tokens[max(len(m.tokens)-3, 0):])
	now := m.unixMs()
	m.caller = acl.Subject{Principal: "User:" + model.Pick(m.t, "caller", users)}
	periodMs := model.Pick(m.t, "period", []int64{-1, 30, 1000})
	missing := refusal(x.removed, kerr.DelegationTokenNotFound)
	expired := refusal(x.ExpiryTimestamp < now, kerr.DelegationTokenExpired)
	stranger := refusal(!slices.Contains(x.parties, m.caller.Principal), kerr.DelegationTokenOwnerMismatch)
	if m.t.OneIn(2, "renew") {
		r := m.do(&kmsg.RenewDelegationTokenRequest{HMAC: x.HMAC, RenewTimeMillis: periodMs}).(*kmsg.RenewDelegationTokenResponse)
		if periodMs < 0 || periodMs > tokenExpiryMs {
			periodMs = tokenExpiryMs
		}
		if m.expectCode(r.ErrorCode, cmp.Or(missing, expired, stranger)) {
			m.t.Reach("token renewed")
			x.ExpiryTimestamp = min(now+periodMs, x.MaxTimestamp)
		}
	} else {
		r := m.do(&kmsg.ExpireDelegationTokenRequest{HMAC: x.HMAC, ExpiryPeriodMillis: periodMs}).(*kmsg.ExpireDelegationTokenResponse)
		if m.expectCode(r.ErrorCode, cmp.Or(missing, stranger, refusal(periodMs >= 0, expired))) {
			x.removed = periodMs < 0
			x.ExpiryTimestamp = min(now+periodMs, x.MaxTimestamp)
		}
	}
	if got := m.image.DelegationToken(x.TokenID); (got == nil) != x.removed || (got != nil && got.ExpirationTimestamp != x.ExpiryTimestamp) {
		m.t.Fatalf("the token is %+v; want it removed (%t) or to expire at %d", got, x.removed, x.ExpiryTimestamp)
	}
}

// sweepTokens lets at least the sweep's interval pass. Exactly the expired tokens must then be removed.
func (m *admin) sweepTokens() {
	m.now = m.now.Add(time.Duration(model.Pick(m.t, "intervals", []int{1, 1, 3})) * tokenSweepMs * time.Millisecond)
	if m.t.OneIn(2, "sweep is late") {
		return
	}
	records, _ := m.state.SweepTokens(m.now, m.unixMs())
	m.append(records)
	if len(records) > 0 {
		m.t.Reach("token swept")
	}
	for _, x := range m.tokens {
		x.removed = x.removed || x.ExpiryTimestamp < m.unixMs()
		if x.removed != (m.image.DelegationToken(x.TokenID) == nil) {
			m.t.Fatalf("at %d, the sweep is wrong for a token that expires at %d", m.unixMs(), x.ExpiryTimestamp)
		}
	}
}

// changeController registers or unregisters a controller. The active one cannot be unregistered.
func (m *admin) changeController() {
	id := m.static.NodeID + model.Range[int32](m.t, "controller", 0, 2)
	if m.t.OneIn(2, "register") {
		req := &kmsg.ControllerRegistrationRequest{ControllerID: id}
		for _, f := range meta.SupportedFeatures().WithMirrors() {
			req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
		m.controllers[id] = m.expectCode(m.do(req).(*kmsg.ControllerRegistrationResponse).ErrorCode, nil)
	} else {
		tooOld := m.image.MetadataVersion() < meta.MetadataVersion44IV2
		want := cmp.Or(refusal(id == m.static.NodeID, kerr.InvalidRequest), refusal(tooOld, kerr.UnsupportedVersion),
			refusal(!m.controllers[id], kerr.ControllerIDNotRegistered))
		if m.expectCode(m.do(&kmsg.UnregisterControllerRequest{ControllerID: id}).(*kmsg.UnregisterControllerResponse).ErrorCode, want) {
			m.controllers[id] = false
		}
	}
	if (m.image.Controller(id) != nil) != m.controllers[id] {
		m.t.Fatalf("controller %d is registered: want %t", id, m.controllers[id])
	}
}
