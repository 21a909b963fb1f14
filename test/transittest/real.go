package transittest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// rootToken administers the service.
const rootToken = "the-root-of-the-key-service"

// startRealEngine runs a development server with the mount, the key and a token that has only the
// documented permissions. It returns a proxy to that server.
func startRealEngine(t testing.TB, binary string) http.Handler {
	t.Helper()
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	target := &url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", port)}
	cmd := exec.Command(binary, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id="+rootToken,
		"-dev-listen-address="+target.Host)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait() // reports the kill
	})
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	err = grovetest.Await(t.Context(), binary+" mounts the transit engine", func() bool {
		return postAsRoot(proxy, "sys/mounts/"+Mount, `{"type": "transit"}`).Code < 300
	})
	if err != nil {
		t.Fatal(err)
	}
	administer(t, proxy, Mount+"/keys/"+Key, "{}")
	policy := fmt.Sprintf(`path "%[1]s/encrypt/%[2]s" { capabilities = ["update"] } path "%[1]s/decrypt/%[2]s" { `+
		`capabilities = ["update"] }`, Mount, Key)
	administer(t, proxy, "sys/policies/acl/seal", fmt.Sprintf(`{"policy": %q}`, policy))
	administer(t, proxy, "auth/token/create-orphan",
		fmt.Sprintf(`{"id": %q, "policies": ["seal"], "period": "24h"}`, Token))
	return proxy
}

func postAsRoot(engine http.Handler, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodPost, "/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("X-Vault-Token", rootToken)
	engine.ServeHTTP(w, r)
	return w
}

// administer sends a request with the root token, which must succeed.
func administer(t testing.TB, engine http.Handler, path, body string) {
	t.Helper()
	if w := postAsRoot(engine, path, body); w.Code >= 300 {
		t.Fatalf("%s at the key service: got %d %s, want success", path, w.Code, w.Body)
	}
}
