package ui

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/totptest"
)

const passcodeInput = `input[autocomplete="one-time-code"]`

// scanKey types the key of the open page into an authenticator app.
func (b *browser) scanKey(t *testing.T) totptest.App {
	t.Helper()
	b.waitFor(`document.querySelector(".totp-key") !== null`)
	key := evaluate[string](b, `document.querySelector(".totp-key").textContent`)
	return totptest.Scan(t, "otpauth://totp/a:b?secret="+strings.ReplaceAll(key, " ", ""))
}

func (b *browser) enterPasscode(code string) {
	b.fill(passcodeInput, code)
	b.follow("main button")
}

func TestMFASettingsAndSignIn(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.enablePublicMethod("userpass", "userpass", "")
	s.api("POST", "auth/userpass/users/amy", obj{"password": "right-secret"})
	entity := s.api("POST", "auth/userpass/login/amy", obj{"password": "right-secret"}).Text("auth", "entity_id")
	s.api("POST", "identity/entity/id/"+entity, obj{"name": "amy"})

	admin := s.browse(s.Root)
	admin.open("/ui/mfa")
	admin.follow("#create-method")
	admin.fill("#method_name", "<b>app</b>")
	admin.fill("#digits", "7")
	admin.follow("#save")
	admin.waitText("digits must be one of 6, 8")
	admin.audit("mfa-method")
	admin.fill("#digits", "6")
	admin.follow("#save")
	admin.follow("#create-enforcement")
	admin.fill("#name", "staff")
	admin.click(`input[name="mfa_method_ids"]`)
	admin.click(`input[name="auth_method_accessors"]`)
	admin.audit("mfa-enforcement")
	admin.follow("#save")
	admin.waitText("<b>app</b>")
	admin.audit("mfa")

	amy := url.Values{"username": {"amy"}, "password": {"right-secret"}}
	s.visit().post("/ui/sign-in?with=userpass", amy).want(403, "you have no authenticator")
	admin.follow(`#methods a.button.small`)
	admin.fill("#entity", "amy")
	admin.follow("#generate")
	app := admin.scanKey(t)
	admin.audit("mfa-key")
	admin.follow("#continue")
	admin.waitText(entity)
	admin.audit("mfa-secrets")

	admin.follow("#sign-out")
	b := admin
	b.open("/ui/sign-in?with=userpass&next=/ui/mfa")
	b.fill("#username", "amy")
	b.fill("#password", "right-secret")
	b.follow("main button")
	b.enterPasscode(app.WrongCode(time.Now()))
	b.waitText("passcode is wrong")
	b.audit("sign-in-passcode")
	b.enterPasscode(app.Code(time.Now()))
	b.waitText("Your token needs read on identity/mfa/self")

	u := s.signIn(s.Root)
	method := s.api("GET", "identity/mfa/login-enforcement/staff", nil).Body["data"].(obj)["mfa_method_ids"].([]any)[0].(string)
	u.post("/ui/mfa/secrets/unlock?id="+method+"&entity="+entity, nil).want(200, "lockout has ended")
	u.get("/ui/mfa/secrets/destroy?id="+method+"&entity="+entity).want(200, "stop working")
	u.post("/ui/mfa/secrets/destroy?id="+method+"&entity="+entity, nil).want(200, "Nobody has an authenticator")

	s.api("PUT", "sys/policies/acl/default", obj{"policy": `
		path "auth/token/lookup-self" { capabilities = ["read"] }
		path "sys/capabilities-self" { capabilities = ["update"] }
		path "identity/mfa/self" { capabilities = ["read"] }
		path "identity/mfa/method/totp/generate" { capabilities = ["update"] }`})
	b.open("/ui/mfa")
	b.follow("#own button")
	b.scanKey(t)

	_, form := u.get("/ui/mfa/enforcement?name=staff").form()
	form.Del("auth_method_accessors")
	form.Set("identity_entity_ids", entity+"\r\n")
	u.post("/ui/mfa/enforcement?name=staff", form).want(200, "1 entity").wantNo("1 login method")
	u.post("/ui/mfa/method/delete?id="+method, nil).want(400, "uses this method")
	u.post("/ui/mfa/enforcement/delete?name=staff", nil).want(200, "No login needs a passcode")
	u.post("/ui/mfa/method/delete?id="+method, nil).want(200, "There is no method yet")
}

func TestSelfEnrollmentAfterOIDC(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	callback := s.URL + "/ui/sign-in/callback/sso"
	provider := oidctest.New(t, "grove", "secret", callback)
	s.enablePublicMethod("sso", "oidc", "")
	s.api("POST", "auth/sso/role/web", obj{"user_claim": "email", "oidc_scopes": "email", "allowed_redirect_uris": callback})
	s.api("POST", "auth/sso/config", obj{
		"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "oidc_client_id": "grove", "oidc_client_secret": "secret", "default_role": "web",
	})
	method := s.api("POST", "identity/mfa/method/totp", obj{"issuer": "Example", "enable_self_enrollment": true}).Text("data", "method_id")
	s.api("POST", "identity/mfa/login-enforcement/sso", obj{"mfa_method_ids": method, "auth_method_types": "oidc"})

	b := s.browse("")
	b.open("/")
	b.click("main button")
	b.fill("#username", oidctest.Username)
	b.fill("#password", oidctest.Password)
	b.click("button[type=submit]")
	app := b.scanKey(t)
	b.audit("sign-in-enroll")
	b.enterPasscode(app.WrongCode(time.Now()))
	b.waitText("passcode is wrong")
	b.enterPasscode(app.Code(time.Now()))
	b.waitText("sso:" + oidctest.Username)
}
