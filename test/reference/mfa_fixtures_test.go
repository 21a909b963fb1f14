package reference

import (
	"crypto/rand"
	"time"

	"github.com/tokengrove/grove/test/totptest"
)

func prepareMFA(l *lab) {
	l.mount("auth/people", "userpass")
	password := rand.Text()
	login := func(name string) response {
		l.asRoot("POST auth/people/users/"+name, object{"password": password, "token_policies": "example"})
		return l.call(l.T, "", "POST auth/people/login/"+name, object{"password": password})
	}
	other := login("bob").at("auth", "entity_id")
	l.caller = login("amy").at("auth", "client_token")
	l.values["<entity ID>"] = func() string { return other }
	l.values["<method ID>"] = func() string { return l.last["POST identity/mfa/method/totp"].at("data", "method_id") }

	const selfEnroll = "POST identity/mfa/method/totp/self-enroll"
	l.before[selfEnroll] = func() {
		id := login("bob").at("auth", "mfa_requirement", "mfa_request_id")
		l.values["<MFA request ID>"] = func() string { return id }
	}
	l.values["<passcode>"] = func() string { return totptest.Scan(l.T, l.last[selfEnroll].at("data", "url")).Code(time.Now()) }
}
