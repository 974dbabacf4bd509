package workload

import (
	"context"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/security/sasl"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// tokens creates, renews and removes delegation tokens in half of the runs that have SASL, and logs in with
// them. It checks that a session authenticated with a token has a limited lifetime and cannot create more
// tokens.
type tokens struct {
	r      *harness.Run
	issued []*kmsg.CreateDelegationTokenResponse
}

func (w *tokens) configure(r *harness.Run) {
	rng := r.Rand("tokens")
	if rng.IntN(2) > 0 {
		return
	}
	w.r = r
	r.Set("delegation.token.secret.key", "secret")
	r.Set("delegation.token.expiry.time.ms", fmt.Sprint(harness.LogUniform[int64](rng, 2000, 200_000)))
	r.Set("delegation.token.expiry.check.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 500, 60_000)))
}

func (w *tokens) setup(r *harness.Run, c *Clients) {
	if w.r != nil {
		repeat(r, c, "token-manager", 8, w.manage)
		repeat(r, c, "token-logins", 8, w.use)
	}
}

func (w *tokens) manage(t *task.T, e *client.Env, addr string) {
	n := e.Rand.IntN(4)
	if n == 0 || len(w.issued) == 0 {
		req := &kmsg.CreateDelegationTokenRequest{Version: 1 + int16(e.Rand.IntN(3)), MaxLifetimeMillis: -1}
		if resp, ok := e.Ask(t, addr, req); ok && resp.ErrorCode == 0 {
			w.issued = append(w.issued, resp)
		}
		return
	}
	hmac := w.issued[e.Rand.IntN(len(w.issued))].HMAC
	if n == 1 {
		e.Once(t, addr, &kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: hmac, RenewTimeMillis: e.Rand.Int64N(60_000)})
	} else {
		e.Once(t, addr, &kmsg.ExpireDelegationTokenRequest{Version: 2, HMAC: hmac, ExpiryPeriodMillis: e.Rand.Int64N(10_000) - 5000})
	}
}

// use logs in with a token and tries to create another token, which the broker must refuse.
func (w *tokens) use(t *task.T, e *client.Env, addr string) {
	if len(w.issued) == 0 {
		return
	}
	token := w.issued[e.Rand.IntN(len(w.issued))]
	until := t.Now().Add(e.RequestTimeout)
	conn, err := client.Dial(t, client.WithoutSASL(e.Net), addr, e.Name, until)
	if err != nil {
		return
	}
	defer conn.Close()
	lifetimeMs, err := conn.Login(t, sasl.ScramSHA256, tokenLogin(token), until)
	if err != nil {
		return
	}
	w.r.Count(checker.Authentication, 1)
	if lifetimeMs <= 0 {
		w.r.Failf(checker.CredentialsEnforced, addr, "the session of a delegation token has no expiry")
	}
	if resp, err := conn.Call(t, &kmsg.CreateDelegationTokenRequest{Version: 3}, until); err == nil {
		if got := kerr.ErrorForCode(resp.(*kmsg.CreateDelegationTokenResponse).ErrorCode); got != kerr.DelegationTokenRequestNotAllowed {
			w.r.Failf(checker.CredentialsEnforced, addr, "a session that used a delegation token requested another token, and got the unexpected code %v", got)
		}
	}
}

// tokenLogin logs in with a delegation token. It uses franz-go's SCRAM client, because Seedlog's cannot send
// the extension "tokenauth".
func tokenLogin(token *kmsg.CreateDelegationTokenResponse) sasl.Client {
	auth := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true, Nonce: []byte("nonce")}
	session, first, err := auth.AsSha256Mechanism().Authenticate(context.Background(), "")
	return func(response []byte) ([]byte, error) {
		if response == nil {
			return first, err
		}
		_, next, err := session.Challenge(response)
		return next, err
	}
}
