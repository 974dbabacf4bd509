package workload

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/peer"
	"seedlog/node/security/sasl"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

const (
	rotatedUser = "rotated"
	// intruderUser is the user that requests without a valid SASL session try to create.
	intruderUser = "intruder"
)

// credentials enables SASL in a quarter of the runs. One client changes and deletes a user's SCRAM password
// while another logs in with current, old and wrong ones. It checks that:
//
//   - once a broker has accepted a new password, it never again accepts the passwords that the new one replaced;
//   - a request before a login, after a failed one or after the session's end has no response and no effect;
//   - in the end all brokers agree on a credential that the acknowledged changes allow.
type credentials struct {
	r          *harness.Run
	mechanism  string
	scram      sasl.Scram
	sessionMax time.Duration
	// changes lists the changes of the user's password in the order sent. changes[0] stands for the initial
	// absence of the user. Change i uses sasl.MinIterations+i SCRAM iterations, so the iteration count in a
	// DescribeUserScramCredentials response shows which change a broker has.
	changes []*credentialChange
	newest  map[string]int // for each broker, the highest index in changes whose password the broker has accepted
	tokens  tokens
	deleted deletedUsers

	toBrokers, toControllers string // the mechanisms with which the nodes log in
}

type credentialChange struct {
	deletion bool
	// acknowledged is set if the change got a successful response. Otherwise it can still take effect at any later
	// time, or never.
	acknowledged bool
	// login returns a client that uses the change's password. If the change is a deletion, the client uses a
	// password that was never valid.
	login func() sasl.Client
}

func (w *credentials) Configure(r *harness.Run) {
	rng := r.Rand("sasl")
	if !r.Profile.Draws(rng, harness.Security, 4) {
		return
	}
	names := []string{sasl.ScramSHA256, sasl.ScramSHA512, sasl.Plain, sasl.Plain}
	w.toBrokers, w.toControllers = names[rng.IntN(4)], names[rng.IntN(4)]
	r.EnableSASL(w.toBrokers, w.toControllers)
	w.r = r
	w.mechanism = names[rng.IntN(2)]
	w.newest = map[string]int{}
	w.scram, _ = sasl.ScramByName(w.mechanism)
	w.sessionMax = time.Duration(harness.LogUniform[int64](rng, 1000, 16_000)) * time.Millisecond
	for _, prefix := range []string{"plaintext." + strings.ToLower(w.mechanism), "controller"} {
		r.Set("listener.name."+prefix+".connections.max.reauth.ms", fmt.Sprint(w.sessionMax.Milliseconds()))
	}
	w.addChange(true).acknowledged = true
	w.tokens.configure(r)
	w.deleted.configure(r, otherScram(w.scram)) // sessions of the other mechanism do not expire
}

func (w *credentials) Setup(r *harness.Run, c *Clients) {
	if w.r == nil {
		return
	}
	repeat(r, c, "password-changer "+w.mechanism, 6, w.change)
	repeat(r, c, "logins", 16, w.tryLogin)
	repeat(r, c, "lasting logins", 4, w.keepLogin)
	w.tokens.setup(r, c)
	w.deleted.setup(r, c)
}

func rotatedPassword(change int) string { return fmt.Sprint("password-", change) }

func (w *credentials) addChange(deletion bool) *credentialChange {
	login := w.scram.Clients(rotatedUser, rotatedPassword(len(w.changes)), func() string { return "nonce" })
	change := &credentialChange{deletion: deletion, login: login}
	w.changes = append(w.changes, change)
	return change
}

func (w *credentials) change(t *task.T, e *client.Env, addr string) {
	until := t.Now().Add(e.RequestTimeout)
	conn, err := client.Dial(t, e.Net, addr, e.Name, until)
	if err != nil {
		return
	}
	defer conn.Close()
	index := len(w.changes)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	change := w.addChange(e.Rand.IntN(4) == 0)
	if change.deletion {
		req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: rotatedUser, Mechanism: int8(w.scram)})
	} else {
		u := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: rotatedUser, Mechanism: int8(w.scram),
			Iterations: int32(sasl.MinIterations + index), Salt: []byte{byte(index)},
		}
		if u.SaltedPassword, err = w.scram.SaltPassword(rotatedPassword(index), u.Salt, u.Iterations); err != nil {
			w.r.Failf(checker.StepsSucceed, e.Name, "%v", err)
		}
		req.Upsertions = append(req.Upsertions, u)
	}
	if resp, err := conn.Call(t, req, until); err == nil {
		code := resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode
		change.acknowledged = code == 0 || code == kerr.ResourceNotFound.Code
	}
	w.r.CountFault("credential-change", change.acknowledged)
}

func (w *credentials) tryLogin(t *task.T, e *client.Env, addr string) {
	conn, err := client.Dial(t, client.WithoutSASL(e.Net), addr, e.Name, t.Now().Add(e.RequestTimeout))
	if err != nil {
		return
	}
	defer conn.Close()
	for range e.Rand.IntN(4) { // every login after the first re-authenticates on the same connection
		index := len(w.changes) - 1
		if e.Rand.IntN(4) == 0 {
			index = e.Rand.IntN(len(w.changes))
		}
		if err = w.login(t, e, conn, addr, index); err != nil {
			break
		}
		if e.Rand.IntN(2) == 0 {
			return
		}
		t.Sleep(t.Now().Add(w.sessionMax * 5 / 4)) // let the session expire; the extra quarter allows for clock drift
	}
	if err == nil || errors.Is(err, peer.ErrAuthentication) {
		w.intrude(t, e, conn, addr)
	}
}

// login logs in with the password of w.changes[index]. It fails the run if the broker accepts a password that
// it should reject, or grants the wrong session lifetime.
func (w *credentials) login(t *task.T, e *client.Env, conn *client.Conn, addr string, index int) error {
	change := w.changes[index]
	newest := w.newest[addr] // read first, because the broker's answer may arrive after a later password's
	lifetimeMs, err := conn.Login(t, w.mechanism, change.login(), t.Now().Add(e.RequestTimeout))
	if err != nil {
		return err
	}
	w.r.Count(checker.Authentication, 1)
	switch {
	case change.deletion:
		w.r.Failf(checker.CredentialsEnforced, addr, "accepted a password that was never set")
	case change.acknowledged && index < newest:
		w.r.Failf(checker.CredentialsEnforced, addr, "accepted password %d after password %d had replaced it", index, newest)
	case lifetimeMs != w.sessionMax.Milliseconds():
		w.r.Failf(checker.CredentialsEnforced, addr, "the session lasts %d ms, want %v", lifetimeMs, w.sessionMax)
	}
	w.newest[addr] = max(w.newest[addr], index)
	return nil
}

// intrude sends a request on a connection that has no valid session.
func (w *credentials) intrude(t *task.T, e *client.Env, conn *client.Conn, addr string) {
	req := &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: intruderUser, Mechanism: int8(w.scram), Iterations: sasl.MinIterations, Salt: []byte{1}, SaltedPassword: []byte{1}},
	}}
	if _, err := conn.Call(t, req, t.Now().Add(e.RequestTimeout)); err == nil {
		w.r.Failf(checker.CredentialsEnforced, addr, "served a request without a valid session")
	}
}

func (w *credentials) Check(r *harness.Run) {
	if w.r == nil {
		return
	}
	eventually(r, checker.CredentialsEnforced, w.converged)
}

// converged returns an error unless all brokers have the same credential, and mayRemain accepts that
// credential.
func (w *credentials) converged(t *task.T, e *client.Env) error {
	agreed := -1
	for _, s := range w.r.BrokerNodes {
		if s.Gone {
			continue
		}
		index, err := w.describe(t, e, s.Addr())
		switch {
		case err != nil:
		case !w.mayRemain(index):
			err = fmt.Errorf("has credential %d (0 is none), which an acknowledged change replaced", index)
		case agreed >= 0 && index != agreed:
			err = fmt.Errorf("has credential %d, but another broker has %d", index, agreed)
		default:
			err = w.acceptsOnly(t, e, s.Addr(), index)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		agreed = index
	}
	return nil
}

// describe returns the index in w.changes of the credential that the broker at addr has, or 0 if it has none.
func (w *credentials) describe(t *task.T, e *client.Env, addr string) (index int, err error) {
	p := client.OpenAt(t, e, addr)
	defer p.Close()
	resp, err := p.Call(t, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if err != nil {
		return 0, err
	}
	for _, u := range resp.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
		switch u.User {
		case intruderUser:
			return 0, errors.New("a request without a valid session created a user")
		case rotatedUser:
			index = int(u.CredentialInfos[0].Iterations) - sasl.MinIterations
		}
	}
	return index, nil
}

// mayRemain reports whether the credential of w.changes[index] may be the final one; index 0 means no
// credential. It may if it results from the last acknowledged change or from any unacknowledged one.
func (w *credentials) mayRemain(index int) bool {
	replaced := false
	for i := len(w.changes) - 1; i >= 0; i-- {
		c := w.changes[i]
		if (i == index || (index == 0 && c.deletion)) && !(c.acknowledged && replaced) {
			return true
		}
		replaced = replaced || c.acknowledged
	}
	return false
}

// acceptsOnly checks that the broker at addr accepts the password of w.changes[current], and rejects the most
// recent other password.
func (w *credentials) acceptsOnly(t *task.T, e *client.Env, addr string, current int) error {
	other := len(w.changes) - 1
	for other > 0 && (other == current || w.changes[other].deletion) {
		other--
	}
	for _, index := range []int{current, other} {
		conn, err := client.Dial(t, client.WithoutSASL(e.Net), addr, e.Name, t.Now().Add(e.RequestTimeout))
		if err != nil {
			return err
		}
		err = w.login(t, e, conn, addr, index)
		conn.Close()
		if (err == nil) != (index == current && current > 0) {
			return fmt.Errorf("has credential %d, but a login with password %d returned %v", current, index, err)
		}
	}
	return nil
}
