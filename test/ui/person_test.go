package ui

import (
	"net/url"
	"testing"
)

func TestFormAddsAPerson(t *testing.T) {
	t.Parallel()
	const form = "/ui/entities/add-person"
	s := startServer(t)
	root := s.signIn(s.Root)
	root.get(form).want(200, "No login method for people")
	s.api("POST", "sys/auth/staff", obj{"type": "userpass"})
	s.api("POST", "identity/group", obj{"name": "team"})
	s.api("POST", "identity/mfa/method/totp", obj{"method_name": "app", "issuer": "Example"})
	root.get(form).want(200, `value="staff"`, `value="team"`, `value="app" selected`)

	zoe := url.Values{"name": {"Zoë Adams"}, "method": {"staff"}, "group": {"team"}, "passcodes": {"app"}}
	root.post(form, zoe).want(400, "cannot be the name of an account", "Zoë Adams", `value="team" checked`)
	zoe.Set("account", "zoe")

	// This user may do all steps but the last.
	partial := s.signIn(s.tokenWithPolicy(`path "identity/*" { capabilities = ["read", "update", "list"] }
		path "sys/auth" { capabilities = ["read"] }
		path "auth/staff/users/*" { capabilities = ["read"] }`))
	partial.post(form, zoe).want(200, "The account was not created", "QR code of the key").wantNo("Password")
	root.post(form, zoe).want(200, "Credentials of", "Password", "has a key for an authenticator app already", "no enforcement").
		wantNo("QR code", "Warning: no enforcement")
	root.post(form, zoe).want(200, "keeps its password", "team")
}
