package jwt

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestKeysComeFromTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t).withJWKS(nil).withRole(nil)
	w.mustLogin(w.jwt(nil)) // the keys are cached now
	network := enginetest.NewNoNetwork()
	w.Outside = network.Outside
	w.loginFails(fsm.Unavailable, "cannot be reached", w.jwt(nil))
	w.Refused(fsm.Invalid, "error checking jwks URL", engine.Write, "config",
		values{"jwks_url": w.issuer.url + "/keys", "jwks_ca_pem": w.issuer.ca})
	network.WantDialed(t, strings.TrimPrefix(w.issuer.url, "https://"))
	if n := w.issuer.count("/keys"); n != 1 {
		t.Errorf("the keys were fetched %d times, want once", n)
	}
}

func TestBrowserLoginUsesTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	code, state := w.issuer.login(w.authURL(nil))
	network := enginetest.NewNoNetwork()
	w.Outside = network.Outside
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "oidc/auth_url", values{"redirect_uri": redirect})
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Read, "oidc/callback", values{"code": code, "state": state})
	network.WantDialed(t, strings.TrimPrefix(w.issuer.url, "https://"))

	w.Outside = nil
	w.callback(values{"code": code, "state": state}) // the provider has not seen the code
}
