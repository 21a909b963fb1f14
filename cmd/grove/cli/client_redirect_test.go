package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// newBalancer returns a server that redirects every request.
func newBalancer(t *testing.T, status int, to string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", to+r.RequestURI)
		w.WriteHeader(status)
	}))
	t.Cleanup(s.Close)
	return s
}

// TestRedirectedWrite checks that a redirect preserves the method and the body.
func TestRedirectedWrite(t *testing.T) {
	t.Parallel()
	var image bytes.Buffer
	if err := snapshot.Write(&image, fsm.New().Freeze()); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"a.snap": image.String()}), "a.snap")
	for _, status := range []int{301, 302, 307, 308} {
		for args, want := range map[string]recordedRequest{
			"policy write p -":                       {"PUT", "/v1/sys/policies/acl/p", "t", `{"policy":"x"}`},
			"auth disable ci":                        {"DELETE", "/v1/sys/auth/ci", "t", ""},
			"read a b=c":                             {"GET", "/v1/a?b=c", "t", ""},
			"operator raft snapshot restore " + file: {"POST", "/v1/sys/storage/raft/snapshot", "t", image.String()},
		} {
			f := newFakeServer(t, respondWith(200, `{}`))
			b := newBalancer(t, status, f.URL)
			r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": b.URL, "VAULT_TOKEN": "t"}, "x", strings.Fields(args)...)
			if got, n := f.requests(); r.code != 0 || got != want || n != 1 {
				t.Errorf("grove %s, redirected with %d: code %d %s, %d requests, the last %.200q\nwant %.200q", args, status, r.code, r.errOut, n, got, want)
			}
		}
	}
}

// TestRedirectedForm checks that an OIDC form survives a redirect.
func TestRedirectedForm(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, "<html>"))
	c := client.New(newBalancer(t, 301, f.URL).URL, "")
	if err := c.PostForm(t.Context(), "auth/oidc/oidc/callback", url.Values{"code": {"x"}}); err != nil {
		t.Fatal(err)
	}
	if got, _ := f.requests(); got != (recordedRequest{"POST", "/v1/auth/oidc/oidc/callback", "", "code=x"}) {
		t.Errorf("asked %+v", got)
	}
}

// TestRefusedRedirects checks that a redirect that is not followed is an error.
func TestRefusedRedirects(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{}`))
	secure := httptest.NewTLSServer(http.RedirectHandler(f.URL, http.StatusTemporaryRedirect))
	t.Cleanup(secure.Close)
	once := newBalancer(t, 307, f.URL)
	for name, c := range map[string]struct{ addr, args, want string }{
		"see other":      {newBalancer(t, 303, f.URL).URL, "", "303 See Other"},
		"no place":       {newBalancer(t, 300, "").URL, "", "300 Multiple Choices"},
		"twice":          {newBalancer(t, 307, once.URL).URL, "", "redirected again"},
		"to plain HTTP":  {secure.URL, "-tls-skip-verify", "without TLS"},
		"not to be done": {once.URL, "-disable-redirects", "307 Temporary Redirect"},
	} {
		r := runAt(t, c.addr, strings.Fields("delete a "+c.args)...)
		if r.code != 2 || !strings.Contains(r.errOut, c.want) || r.out != "" {
			t.Errorf("%s: %+v, want code 2 and %q", name, r, c.want)
		}
	}
	if _, n := f.requests(); n != 0 {
		t.Errorf("%d requests arrived", n)
	}
}
