package rest

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/registry/catalog"
)

const (
	// loginLifetime is how long a changed password or ACL may take to apply.
	loginLifetime = 30 * time.Second
	loginTimeout  = 5 * time.Second
	// loginsMax limits the remembered logins, and verificationsMax those that the cluster verifies at once.
	loginsMax, verificationsMax = 10_000, 8
)

// Logins lets the cluster verify the passwords of HTTP Basic logins. A user may read the registry with Read on its
// topic, and change it with Write.
type Logins struct {
	topic     string
	connect   func(user, password string) (*kgo.Client, error)
	secret    []byte
	verifying chan struct{}

	mu      sync.Mutex
	grants  map[loginKey]grant
	pending map[loginKey]*verification
	// away is when a verification last failed to reach the cluster. It is zero after one that has reached it.
	away time.Time
}

// loginKey is a keyed hash of a login, so that no password stays in memory.
type loginKey [sha256.Size]byte

// grant is what the cluster has allowed a login to do.
type grant struct {
	read, write bool
	verified    time.Time
	// unreachable is set if the last attempt to renew the grant has not reached the cluster.
	unreachable bool
}

func (g grant) fresh() bool { return time.Since(g.verified) < loginLifetime }

// verification is shared by the requests with the same login. Its error is set before `done` is closed.
type verification struct {
	done chan struct{}
	err  error
}

// NewLogins returns Logins that call `connect` for a client that logs in as the given user, and as nobody else.
func NewLogins(topic string, connect func(user, password string) (*kgo.Client, error)) *Logins {
	return &Logins{
		topic: topic, connect: connect, secret: []byte(rand.Text()), verifying: make(chan struct{}, verificationsMax),
		grants: map[loginKey]grant{}, pending: map[loginKey]*verification{},
	}
}

var errBadLogin = catalog.Errorf(codeUnauthorized, "Unauthorized: log in with the name and password of a user of the cluster.")

// check returns an error unless the login may make the request. `verified` is false if that is only known from the past.
// With alwaysAsk, it asks the cluster even if that seems to be unreachable.
func (l *Logins) check(r *http.Request, writes, alwaysAsk bool) (verified bool, err error) {
	user, password, ok := r.BasicAuth()
	if !ok || user == "" || password == "" {
		return false, errBadLogin
	}
	g, err := l.grant(user, password, alwaysAsk)
	switch {
	case err != nil:
		return false, err
	case writes && !g.write:
		return false, catalog.Errorf(codeForbidden, "User is denied: changing the registry needs Write on the topic %s.", l.topic)
	case !writes && !g.read && !g.write:
		return false, catalog.Errorf(codeForbidden, "User is denied: reading the registry needs Read on the topic %s.", l.topic)
	}
	return g.fresh(), nil
}

// grant returns a fresh grant, for which it may ask the cluster. While the cluster is away, it returns an old one.
func (l *Logins) grant(user, password string, alwaysAsk bool) (grant, error) {
	mac := hmac.New(sha256.New, l.secret)
	fmt.Fprintf(mac, "%s:%s", user, password) // a name has no colon
	key := loginKey(mac.Sum(nil))
	l.mu.Lock()
	defer l.mu.Unlock()
	g, known := l.grants[key]
	if known && g.fresh() {
		return g, nil
	}
	v := l.pending[key]
	if v == nil {
		v = &verification{done: make(chan struct{})}
		l.pending[key] = v
		go l.renew(key, user, password, v)
	}
	if known && g.unreachable && l.isAway() && !alwaysAsk {
		return g, nil
	}
	l.mu.Unlock()
	<-v.done
	l.mu.Lock()
	g, known = l.grants[key]
	if known && (v.err == nil || l.isAway()) {
		return g, nil
	}
	return grant{}, cmp.Or(v.err, errBusy)
}

// isAway holds while verifications keep failing, which take at most loginTimeout each.
func (l *Logins) isAway() bool { return time.Since(l.away) < 2*loginTimeout }

func (l *Logins) renew(key loginKey, user, password string, v *verification) {
	g, err := l.verify(user, password)
	l.mu.Lock()
	defer l.mu.Unlock()
	defer close(v.done)
	delete(l.pending, key)
	v.err = err
	switch err {
	case nil:
		l.remember(key, g)
		l.away = time.Time{}
	case errBadLogin:
		delete(l.grants, key)
		l.away = time.Time{}
	case errBusy:
	default:
		if refusal, answered := errors.AsType[*kerr.Error](err); !answered || refusal.Retriable {
			l.away = time.Now()
			if old, known := l.grants[key]; known {
				old.unreachable = true
				l.grants[key] = old
			}
		}
		v.err = catalog.Errorf(codeUnavailable, "The cluster cannot verify the login at the moment: %v", err)
	}
}

// remember evicts a random grant if there are too many.
func (l *Logins) remember(key loginKey, g grant) {
	for other := range l.grants {
		if len(l.grants) < loginsMax {
			break
		}
		delete(l.grants, other)
	}
	l.grants[key] = g
}

var errBusy = catalog.Errorf(codeUnavailable, "Too many logins are being verified. Try again.")

// hasPermissions reports whether the metadata says what the user may do. Brokers also say that of a topic that does not exist yet.
func hasPermissions(topic kmsg.MetadataResponseTopic) bool {
	return topic.ErrorCode == 0 || (topic.ErrorCode == kerr.UnknownTopicOrPartition.Code && topic.AuthorizedOperations >= 0)
}

// verify connects as the user, and asks which operations the user may do on the topic.
func (l *Logins) verify(user, password string) (grant, error) {
	select {
	case l.verifying <- struct{}{}:
		defer func() { <-l.verifying }()
	case <-time.After(2 * loginTimeout):
		return grant{}, errBusy
	}
	ctx, cancel := context.WithTimeout(context.Background(), loginTimeout)
	defer cancel()
	client, err := l.connect(user, password)
	if err != nil {
		return grant{}, err
	}
	defer client.Close()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &l.topic}}, IncludeTopicAuthorizedOperations: true}
	resp, err := req.RequestWith(ctx, client)
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return grant{}, errBadLogin
	}
	if err == nil && len(resp.Topics) == 1 && !hasPermissions(resp.Topics[0]) && resp.Topics[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		return grant{}, err
	}
	g := grant{verified: time.Now()}
	for _, topic := range resp.Topics {
		allows := func(op kmsg.ACLOperation) bool {
			return hasPermissions(topic) && topic.AuthorizedOperations&(1<<op) != 0
		}
		g.read, g.write = allows(kmsg.ACLOperationRead), allows(kmsg.ACLOperationWrite)
	}
	return g, nil
}
