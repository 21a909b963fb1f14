package e2e

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/totptest"
)

// oathtool computes passcodes as the program of that name does. Its arguments are the key, and
// optionally --now '30 seconds'.
const oathtool = `
import base64, hmac, sys, time
step = int(time.time()) // 30 + (len(sys.argv) > 2)
mac = hmac.digest(base64.b32decode(sys.argv[1]), step.to_bytes(8, "big"), "sha1")
print("%06d" % (int.from_bytes(mac[mac[-1] & 15:][:4], "big") % 2**31 % 10**6))
`

func TestMFAGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl", "jq", "python3")
	p := start(t, 1).OpenPage("docs/mfa.md", "oathtool --totp --base32", "python3 oathtool.py")
	p.WriteFile("oathtool.py", oathtool)
	p.Follow()
}

// TestMFAOnThreeNodes sends the passcodes of one user to all nodes at once.
func TestMFAOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	post := func(node int, token, path string, body map[string]any) grovetest.Response {
		r, err := c.Nodes[node%3].Call(t.Context(), http.MethodPost, path, token, body)
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
		return r
	}
	login := func(node int) grovetest.Response {
		return post(node, "", "auth/userpass/login/amy", map[string]any{"password": "pw"})
	}
	post(0, c.Root, "sys/auth/userpass", map[string]any{"type": "userpass"})
	post(0, c.Root, "auth/userpass/users/amy", map[string]any{"password_hash": enginetest.CheapHash("pw")})
	// The period is long, so that no lockout ends during the test.
	method := post(0, c.Root, "identity/mfa/method/totp", map[string]any{"issuer": "test", "period": "1h"}).Text("data", "method_id")
	secret := map[string]any{"method_id": method, "entity_id": login(1).Text("auth", "entity_id")}
	app := totptest.Scan(t, post(2, c.Root, "identity/mfa/method/totp/admin-generate", secret).Text("data", "url"))
	post(0, c.Root, "identity/mfa/login-enforcement/all", map[string]any{"mfa_method_ids": method, "auth_method_types": "userpass"})

	const clients = 30
	race := func(code string) (bodies []string) {
		var ids [clients]string
		for i := range ids {
			ids[i] = login(i+1).Text("auth", "mfa_requirement", "mfa_request_id")
		}
		bodies = make([]string, clients)
		var all sync.WaitGroup
		for i, id := range ids {
			all.Go(func() {
				bodies[i] = post(i, "", "sys/mfa/validate", map[string]any{"mfa_request_id": id, "mfa_payload": map[string]any{method: []string{code}}}).Raw
			})
		}
		all.Wait()
		return bodies
	}
	want := func(bodies []string, n int, text string) {
		t.Helper()
		if got := len(slices.DeleteFunc(slices.Clone(bodies), func(b string) bool { return !strings.Contains(b, text) })); got != n {
			t.Errorf("got %d responses with %q, want %d: %q", got, text, n, bodies)
		}
	}

	same := race(app.Code(time.Now()))
	want(same, 1, "client_token")
	want(same, clients-1, "already used")

	guesses := race(app.WrongCode(time.Now()))
	want(guesses, 5, "is wrong")
	want(guesses, clients-5, "attempts were exceeded")
	want(race(app.Code(time.Now().Add(time.Hour))), clients, "attempts were exceeded")
}
