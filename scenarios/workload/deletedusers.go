package workload

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/security/sasl"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// leavers are the users that deletedUsers creates and deletes. Each is used once, so that a request that takes effect
// late cannot change a later round.
var leavers = []string{"leaver-1", "leaver-2", "leaver-3"}

// deletedUsers creates a SCRAM user, opens sessions with its password, with its delegation token and as the PLAIN user
// of the same name, and deletes the user. It checks that:
//
//   - a broker that has applied the deletion serves neither of the first two sessions, and lacks the token;
//   - no other session is closed for a deletion, even if its password has changed or it has lost one of two credentials.
type deletedUsers struct {
	r      *harness.Run
	scram  sasl.Scram // the mechanism of the sessions with a password
	rounds int
	// deleting holds the principals whose last credential a client may have deleted.
	deleting []string
	images   map[string]*meta.Image           // the metadata that each node has applied, by address
	sessions map[[2]string]conn.Authenticated // by node and remote address
}

func (w *deletedUsers) configure(r *harness.Run, scram sasl.Scram) {
	w.r = r
	w.scram = scram
	w.deleting = []string{"User:" + rotatedUser}
	w.images = map[string]*meta.Image{}
	w.sessions = map[[2]string]conn.Authenticated{}
	r.SASL.AddUsers(leavers...)
}

func (w *deletedUsers) setup(r *harness.Run, c *Clients) {
	r.OnFact(func(s *harness.Server, fact any) {
		if p, ok := fact.(quorum.Publishing); ok && p.Done {
			w.images[s.Addr()] = p.Image
		}
	})
	r.Observe(w.logged)
	repeat(r, c, "user-deleter", len(leavers), w.round)
}

// logged checks the connections that a node closes for a deletion. A client could not tell that from a fault.
func (w *deletedUsers) logged(s *harness.Server, e event.Event) {
	switch e := e.(type) {
	case conn.Authenticated:
		w.sessions[[2]string{s.Name, e.Remote}] = e
	case event.ConnectionClosed:
		key := [2]string{s.Name, e.Remote}
		session, known := w.sessions[key]
		delete(w.sessions, key)
		deleted := session.Mechanism != sasl.Plain && slices.Contains(w.deleting, session.Principal)
		if known && !deleted && strings.Contains(e.Reason, "user has been deleted") {
			w.r.Failf(checker.CredentialsEnforced, s.Name, "closed a %s session of %s, which was not deleted", session.Mechanism, session.Principal)
		}
	}
}

func (w *deletedUsers) round(t *task.T, e *client.Env, addr string) {
	user := leavers[w.rounds]
	w.rounds++
	if !w.set(t, e, addr, user, w.scram, "first") {
		return
	}
	created := w.await(t, addr, func(image *meta.Image) bool { return image.ScramCredential(int8(w.scram), user) != nil })
	if created == nil {
		return
	}

	var open []*client.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	login := func(mechanism string, exchange sasl.Client) *client.Conn {
		until := t.Now().Add(e.RequestTimeout)
		c, err := client.Dial(t, client.WithoutSASL(e.Net), addr, e.Name, until)
		if err != nil {
			return nil
		}
		open = append(open, c)
		if _, err := c.Login(t, mechanism, exchange, until); err != nil {
			return nil
		}
		return c
	}
	mechanism := map[sasl.Scram]string{sasl.SHA256: sasl.ScramSHA256, sasl.SHA512: sasl.ScramSHA512}[w.scram]
	withPassword := login(mechanism, w.scram.Clients(user, "first", func() string { return "nonce" })())
	if withPassword == nil {
		return
	}
	login(sasl.Plain, sasl.PlainClient(user, harness.PasswordOf(user)))
	var withToken *client.Conn
	resp, _ := withPassword.Call(t, &kmsg.CreateDelegationTokenRequest{Version: 3, MaxLifetimeMillis: -1}, t.Now().Add(e.RequestTimeout))
	token, _ := resp.(*kmsg.CreateDelegationTokenResponse)
	if token != nil && token.ErrorCode == 0 {
		withToken = login(sasl.ScramSHA256, tokenLogin(token))
	}

	if !w.changeHarmlessly(t, e, addr, user) {
		return
	}
	w.deleting = append(w.deleting, "User:"+user)
	w.r.CountFault("user-deletion", w.remove(t, e, addr, user, w.scram))

	// The offset rules out an image from before the creation, which a node that has lost its disk can apply again.
	image := w.await(t, addr, func(image *meta.Image) bool {
		return image.Offset > created.Offset && image.NumScramCredentials(user) == 0
	})
	if image == nil {
		return
	}
	w.r.Count(checker.Authentication, 1)
	if token != nil && image.DelegationToken(token.TokenID) != nil {
		w.r.Failf(checker.CredentialsEnforced, addr, "a delegation token of %s has outlived the user", user)
	}
	w.requireClosed(t, e, addr, withPassword, "the password of "+user)
	w.requireClosed(t, e, addr, withToken, "a delegation token of "+user)
}

// changeHarmlessly may make a change that must close no session. It reports whether the change succeeded.
func (w *deletedUsers) changeHarmlessly(t *task.T, e *client.Env, addr, user string) bool {
	switch other := otherScram(w.scram); e.Rand.IntN(3) {
	case 0:
		return w.set(t, e, addr, user, w.scram, "second")
	case 1:
		return w.set(t, e, addr, user, other, "first") && w.remove(t, e, addr, user, other)
	}
	return true
}

func otherScram(m sasl.Scram) sasl.Scram { return sasl.SHA256 + sasl.SHA512 - m }

func (w *deletedUsers) requireClosed(t *task.T, e *client.Env, addr string, session *client.Conn, credential string) {
	if session == nil {
		return
	}

	// The response to a request that has timed out may have been sent before the deletion, so read up to the new one.
	until := t.Now().Add(e.RequestTimeout)
	err := session.Send(t, &kmsg.ApiVersionsRequest{}, until)
	for err == nil && session.Pending() > 0 {
		_, _, err = session.Receive(t, until)
	}
	if err == nil {
		w.r.Failf(checker.CredentialsEnforced, addr, "served a session with %s after the user's deletion", credential)
	}
}

// await returns the metadata of the node at addr once it meets a condition, or nil if that takes too long.
func (w *deletedUsers) await(t *task.T, addr string, holds func(*meta.Image) bool) *meta.Image {
	for range 50 {
		if image := w.images[addr]; image != nil && holds(image) {
			return image
		}
		t.Sleep(t.Now().Add(100 * time.Millisecond))
	}
	return nil
}

func (w *deletedUsers) set(t *task.T, e *client.Env, addr, user string, scram sasl.Scram, password string) bool {
	salt := []byte(user + password)
	salted, err := scram.SaltPassword(password, salt, sasl.MinIterations)
	if err != nil {
		w.r.Failf(checker.StepsSucceed, e.Name, "%v", err)
	}
	return alterCredential(t, e, addr, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: int8(scram), Iterations: sasl.MinIterations, Salt: salt, SaltedPassword: salted},
	}})
}

func (w *deletedUsers) remove(t *task.T, e *client.Env, addr, user string, scram sasl.Scram) bool {
	deletions := []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: int8(scram)}}
	return alterCredential(t, e, addr, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions})
}

// alterCredential sends a request with one change, and reports whether it succeeded.
func alterCredential(t *task.T, e *client.Env, addr string, req *kmsg.AlterUserSCRAMCredentialsRequest) bool {
	resp, ok := e.Ask(t, addr, req)
	return ok && resp.Results[0].ErrorCode == 0
}
