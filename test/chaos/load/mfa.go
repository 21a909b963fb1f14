package load

import (
	"context"
	"net/http"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	mfaMount   = "auth/guarded"
	totpMethod = "identity/mfa/method/totp"
	// passcodePeriod is longer than any shift of a clock, so that all nodes accept the same passcode.
	passcodePeriod = time.Hour
)

// mfaUser is the only user of the login method that requires a passcode.
type mfaUser struct{ method, entity string }

// login returns a login of the user, with a passcode unless it is "".
func (u mfaUser) login(passcode string) request {
	a := post(mfaMount+"/login", map[string]any{"role_id": "guarded"})
	a.interpret = requireToken
	if passcode != "" {
		a.header = http.Header{"X-Vault-Mfa": {u.method + ":" + passcode}}
	}
	return a
}

// validate returns the second step of a login.
func (u mfaUser) validate(requestID, passcode string) request {
	body := map[string]any{"mfa_request_id": requestID, "mfa_payload": map[string][]string{u.method: {passcode}}}
	return request{method: "POST", path: "sys/mfa/validate", body: body, interpret: requireToken}
}

func requireToken(r *response) { r.refuseUnless(r.token() != "", "the answer has no token") }

// prepareMFA creates the user, and requires a passcode for its login method.
func (l *Load) prepareMFA(ctx context.Context) error {
	role := map[string]any{"role_id": "guarded", "bind_secret_id": false, "secret_id_bound_cidrs": "0.0.0.0/0,::/0"}
	login, err := l.prepare(ctx, l.enableLogin(mfaMount, "approle"), post(mfaMount+"/role/guarded", role),
		l.mfa.login(""))
	if err != nil {
		return err
	}
	method, err := l.prepare(ctx, request{method: "POST", path: totpMethod, body: map[string]any{
		"method_name": "chaos", "issuer": "chaos", "period": passcodePeriod.String(), "digits": 8, "qr_size": 0,
	}})
	if err != nil {
		return err
	}
	l.mfa = mfaUser{method.body.Data.MethodID, login.answer.Entity}
	mount, err := l.prepare(ctx, request{method: "GET", path: "sys/" + mfaMount})
	if err != nil {
		return err
	}
	_, err = l.prepare(ctx, post("identity/mfa/login-enforcement/guarded", map[string]any{
		"mfa_method_ids": l.mfa.method, "auth_method_accessors": mount.body.Data.Accessor,
	}))
	return err
}

// showPasscode gives the user a new secret, and logs in without a passcode and with a wrong one. It
// then shows the right one to all nodes at once, in one step or in two, and repeats that for a while.
func (c *client) showPasscode(ctx context.Context) func() {
	const repeats = 4
	it := c.newItem(history.Passcode)
	it.Uses = 1
	passcode := it.newPasscode()
	if passcode == "" {
		return nil
	}
	pending := it.try(history.MisuseItem, c.mfa.login(""))
	it.tryOnce(history.MisuseItem, c.mfa.login(string(passcode[0]^1)+passcode[1:]))
	for i := 0; i <= repeats && ctx.Err() == nil; i++ {
		it.tryEach(history.UseItem, func() request {
			if auth := pending[it.anyNode()].body.Auth; auth != nil && it.rand.IntN(2) == 0 {
				return c.mfa.validate(auth.MFA.RequestID, passcode)
			}
			return c.mfa.login(passcode)
		})
		task.Sleep(ctx, 2*itemPause)
	}
	return nil
}

// newPasscode replaces the secret of the user, and returns its present passcode or "".
func (it *item) newPasscode() string {
	secret := map[string]any{"method_id": it.mfa.method, "entity_id": it.mfa.entity}
	it.administer(history.ManageItem, "POST", totpMethod+"/admin-destroy", secret)
	generated := it.administer(history.ManageItem, "POST", totpMethod+"/admin-generate", secret)
	key, err := otp.NewKeyFromURL(generated.body.Data.URL)
	if err != nil || key.Secret() == "" {
		return ""
	}
	options := totp.ValidateOpts{Period: uint(key.Period()), Digits: key.Digits()}
	passcode, _ := totp.GenerateCodeCustom(key.Secret(), time.Now(), options) // "" after an error
	return passcode
}
