package page

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestLocalURLStaysWithinTheInterface(t *testing.T) {
	for _, target := range []string{
		"", "//other.example/ui/", "https://other.example/ui/", "/ui/../v1/sys/health", "/ui/%2e%2e/v1", `/ui/..\..\x`, "/ui/\n", "/uix",
		"/ui/#/../../\t/other.example/", `/ui/#/../../\other.example`, "/ui/#/../../v1/sys/health", "/ui/.. ", "/ui/a%2Fb/../..", "/ui/.%2E/v1", "/ui/%zz",
	} {
		if got := LocalURL(target); got != Home {
			t.Errorf("LocalURL(%q) = %q, want %q", target, got, Home)
		}
	}
	for _, target := range []string{Home, "/ui/tokens?filter=a%20..%2F", `/ui/tokens?filter=\d`, "/ui/policies/edit?name=../a#L3"} {
		if got := LocalURL(target); got != target {
			t.Errorf("LocalURL(%q) = %q, want it unchanged", target, got)
		}
	}
}

func FuzzRedirectStaysWithinTheInterface(f *testing.F) {
	for _, target := range []string{"/ui/#/../../\t/other.example/", "/ui/a/.#b", "/ui//a?b#c", "/ui/%2e./"} {
		f.Add(target)
	}
	asBrowser := strings.NewReplacer("\t", "", "\n", "", "\r", "", `\`, "/", "%2e", ".", "%2E", ".")
	f.Fuzz(func(t *testing.T, target string) {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://grove.example"+SignIn, nil)
		(&Context{Request: r, writer: w}).Redirect(target)
		location := w.Header().Get("Location")
		path, _, _ := strings.Cut(strings.Replace(location, "#", "?", 1), "?")
		reference, err := url.Parse(asBrowser.Replace(strings.TrimSpace(path)))
		if err != nil || !strings.HasPrefix(r.URL.ResolveReference(reference).String(), "http://grove.example"+Home) {
			t.Errorf("the target %q leads to %q (%v), want a page below %s", target, location, err, Home)
		}
	})
}

func TestNamesCannotChangeTheRoute(t *testing.T) {
	c := &Context{Request: httptest.NewRequest("GET", Home, nil)}
	for _, name := range []string{"a?list=true", "a#b", "a%2fb", "%2e%2e", "a b"} {
		r, err := c.apiRequest(Call{Method: "GET", Path: Path("roles", name)})
		if err != nil || r.URL.Path != "/v1/roles/"+name || r.URL.RawQuery != "" {
			t.Errorf("name %q: got %v, %v, want it as the last segment", name, r, err)
		}
	}
	roles := Path("roles")
	for _, path := range []APIPath{roles.Join(""), roles.Join("..", "a"), roles.Join("a/b"), roles.JoinNested("a/../b"), roles.JoinNested("/a")} {
		if _, err := c.apiRequest(Call{Method: "GET", Path: path}); Status(err) != 400 {
			t.Errorf("path %s: got %v, want status 400", path, err)
		}
	}
}

func TestCallsKeepTheClientButNotItsHeaders(t *testing.T) {
	c := &Context{Request: httptest.NewRequest("GET", "https://grove.example/ui/", nil)}
	for _, name := range []string{"X-Vault-Token", "Authorization", "Cookie", "X-Vault-Wrap-TTL", "User-Agent"} {
		c.Request.Header.Set(name, "x")
	}
	r, err := c.apiRequest(Call{Method: "GET", Path: Path("sys/health")})
	if err != nil || r.RemoteAddr != c.Request.RemoteAddr || r.TLS == nil || len(r.Header) != 1 || r.UserAgent() != "x" {
		t.Errorf("got %+v, %v, want the address, TLS state and User-Agent only", r, err)
	}
}

func TestCookiesAreSecureOnTLS(t *testing.T) {
	for origin, secure := range map[string]bool{"https://grove.example": true, "http://grove.example": false} {
		w := httptest.NewRecorder()
		Cookies{httptest.NewRequest("GET", origin+Home, nil), w}.Set(sessionCookie, "x", 0)
		if got := w.Result().Cookies()[0]; got.Secure != secure || !got.HttpOnly || got.SameSite != http.SameSiteLaxMode || got.Path != Home {
			t.Errorf("%s: got the cookie %s, want HttpOnly, SameSite and Secure=%v", origin, got, secure)
		}
	}
}

func TestFormats(t *testing.T) {
	for _, tc := range []struct{ got, want string }{
		{string(fullText("<b>\u202e\x00\"")), "<bdi>&lt;b&gt;[U+202E][U+0000]&#34;</bdi>"},
		{truncate("äöü", 2), "äö…"},
		{truncate("äö", 2), "äö"},
		{Number(1234567), "1,234,567"},
		{Number(-123), "-123"},
		{Count(1, "entry", "entries"), "1 entry"},
		{Duration(76*time.Hour + time.Minute), "3d 4h"},
		{Duration(1500 * time.Microsecond), "2ms"},
	} {
		if tc.got != tc.want {
			t.Errorf("got %q, want %q", tc.got, tc.want)
		}
	}
}

func TestFormRefusesADryRun(t *testing.T) {
	for _, tc := range []struct {
		query, form string
		refused     bool
	}{
		{"name=p&dry_run", "reviewed=1", true},
		{"name=p", "reviewed=1&dry_run=true", true},
		{"name=dry_run", "action=dry-run&dry_run=false", false},
	} {
		c := &Context{Request: httptest.NewRequest("POST", "/ui/policies?"+tc.query, nil)}
		c.Request.PostForm, _ = url.ParseQuery(tc.form)
		if err := c.refuseDryRun(); (err != nil) != tc.refused {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}
