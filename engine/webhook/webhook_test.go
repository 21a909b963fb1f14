package webhook

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

// testMount is a mount of the webhook engine.
type testMount struct {
	*enginetest.TestMount
	backend *backend
}

func newTestMount(t *testing.T) *testMount {
	b := New().(*backend)
	return &testMount{enginetest.New(t, b), b}
}

// register creates a lease.
func (w *testMount) register(v engine.Values) *engine.Response {
	w.Helper()
	rs, err := w.Do(engine.Write, "leases", v)
	if err != nil {
		w.Fatal(err)
	}
	return rs
}

// leaseOf returns the lease for the response to a registration.
func (w *testMount) leaseOf(rs *engine.Response) *engine.Lease {
	w.Helper()
	internal, err := json.Marshal(rs.Secret.Internal)
	if err != nil {
		w.Fatal(err)
	}
	return &engine.Lease{ID: "hook/leases/x1", Path: "leases", Attempt: 3, Internal: internal, Issued: w.Now}
}

func (w *testMount) revoke(rs *engine.Response) error {
	w.Helper()
	return w.backend.Revoke(context.Background(), w.Request(engine.Write, "", engine.Values{}), w.leaseOf(rs))
}

// received is a call that a receiver got.
type received struct {
	*http.Request
	body []byte
}

// receiver starts a server that responds with status and sends each call to the channel.
func receiver(t *testing.T, start func(http.Handler) *httptest.Server, status int) (*httptest.Server, chan received) {
	calls := make(chan received, 16)
	s := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		calls <- received{r, body}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
	}))
	t.Cleanup(s.Close)
	return s, calls
}

const secret = "a secret of twenty-odd bytes"

func TestCallIsSigned(t *testing.T) {
	w := newTestMount(t)
	s, calls := receiver(t, httptest.NewServer, 204)
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL + "/hooks"}, "secret": secret, "timeout": maxTimeout})
	rs := w.register(engine.Values{
		"url": s.URL + "/hooks/ci?x=1", "ttl": time.Minute, "resource": "db", "method": "put", "data": map[string]any{"n": json.Number("12345678901234567890")},
	})
	if rs.Secret.Resource != "db" || rs.Secret.TTL != time.Minute || rs.Secret.Make != nil || rs.Data["method"] != "PUT" {
		t.Errorf("registered as %+v with %v", rs.Secret, rs.Data)
	}
	if err := w.revoke(rs); err != nil {
		t.Fatal(err)
	}
	got := <-calls
	if got.Method != "PUT" || got.URL.String() != "/hooks/ci?x=1" || got.Header.Get("X-Grove-Id") != "hook/leases/x1" || got.Header.Get("Content-Type") != "application/json" {
		t.Errorf("called with %s %s %v", got.Method, got.URL, got.Header)
	}
	stamp := got.Header.Get("X-Grove-Timestamp")
	if sig := got.Header.Get("X-Grove-Signature"); sig != Sign([]byte(secret), stamp, got.body) || sig == Sign([]byte("another secret"), stamp, got.body) || stamp == "" {
		t.Errorf("signature %q of %q at %q", sig, got.body, stamp)
	}
	const want = `{"id":"hook/leases/x1","event":"lease.revoked","resource":"db","data":{"n":12345678901234567890},"issue_time":"2027-01-15T08:00:00Z","attempt":3}`
	if string(got.body) != want {
		t.Errorf("body %s\nwant %s", got.body, want)
	}
	if r, err := w.backend.Renew(context.Background(), w.Request(engine.Write, "", nil), w.leaseOf(rs)); err != nil || r.TTL != time.Minute || r.Make != nil {
		t.Errorf("renewed by %+v, %v", r, err)
	}
}

// Any result other than a 2xx from the registered URL is an error.
func TestFailedCalls(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		text   string
	}{"refused": {500, "answered 500"}, "gone": {404, "answered 404"}, "redirected": {307, "answered 307"}} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t)
			s, calls := receiver(t, httptest.NewServer, c.status)
			w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": secret, "timeout": maxTimeout})
			rs := w.register(engine.Values{"url": s.URL + "/a"})
			if err := w.revoke(rs); err == nil || !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %v, want %q", err, c.text)
			}
			if len(calls) != 1 {
				t.Errorf("%d calls, want one: no redirect is followed", len(calls))
			}
		})
	}
	w := newTestMount(t)
	down := "http://" + enginetest.ClosedPort(t)
	w.Write("config", engine.Values{"allowed_urls": []string{down}, "secret": secret})
	rs := w.register(engine.Values{"url": down + "/a?key=hidden"})
	if err := w.revoke(rs); err == nil || strings.Contains(err.Error(), "hidden") {
		t.Errorf("a receiver that is down: %v, want an error without the query", err)
	}
}

func TestConfigDecidesAtEveryCall(t *testing.T) {
	w := newTestMount(t)
	s, calls := receiver(t, httptest.NewServer, 200)
	w.Refused(fsm.Invalid, "not configured", engine.Write, "leases", engine.Values{"url": s.URL})
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": secret, "timeout": maxTimeout})
	rs := w.register(engine.Values{"url": s.URL + "/a"})
	w.Write("config", engine.Values{"allowed_urls": []string{"https://other.example"}})
	if err := w.revoke(rs); err == nil || !strings.Contains(err.Error(), "may not be called") {
		t.Errorf("a URL that is allowed no more: %v", err)
	}
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": "the next secret of a mount"})
	if err := w.revoke(rs); err != nil {
		t.Fatal(err)
	}
	if got := <-calls; got.Header.Get("X-Grove-Signature") != Sign([]byte("the next secret of a mount"), got.Header.Get("X-Grove-Timestamp"), got.body) {
		t.Error("not signed with the new secret")
	}
	w.Must(engine.Delete, "config", nil)
	w.Refused(fsm.Invalid, "not configured", engine.Write, "leases", engine.Values{"url": s.URL})
	if err := w.revoke(rs); err != nil || len(calls) != 1 {
		t.Errorf("a lease of before the configuration was deleted: %v, %d calls", err, len(calls))
	}
	w.Write("config", engine.Values{"allowed_urls": []string{"https://other.example"}})
	if err := w.revoke(rs); err == nil || !strings.Contains(err.Error(), "may not be called") {
		t.Errorf("a URL that the next configuration does not allow: %v", err)
	}
}

// The receiver's certificate is verified against the mount's CA.
func TestOnlyEarlierLeasesUseTheConfigFromBeforeARestore(t *testing.T) {
	s, calls := receiver(t, httptest.NewServer, http.StatusOK)
	w := newTestMount(t)
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL + "/old"}})
	restored := w.Store
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL + "/new"}})
	rs, replaced := w.register(engine.Values{"url": s.URL + "/new/1"}), w.Store.Find(configKey)
	replaced.Value = fmt.Appendf(nil, `{"until":%d,%s`, w.Now, replaced.Value[1:])
	w.Store = restored.Put(replacedPrefix+"0-7", replaced)
	if err := w.revoke(rs); err != nil || len(calls) != 1 {
		t.Errorf("got %v and %d calls, want one", err, len(calls))
	}
	if w.Now++; w.revoke(rs) == nil {
		t.Error("a lease from after the restore has reached a receiver that is not allowed")
	}
}

func TestHTTPS(t *testing.T) {
	w := newTestMount(t)
	s, calls := receiver(t, httptest.NewTLSServer, 200)
	host := strings.TrimPrefix(s.URL, "https://")
	w.Write("config", engine.Values{"allowed_hosts": []string{host}, "secret": secret, "timeout": maxTimeout})
	rs := w.register(engine.Values{"url": s.URL + "/a"})
	if err := w.revoke(rs); err == nil || !strings.Contains(err.Error(), "certificate") || len(calls) > 0 {
		t.Errorf("an unknown authority: %v, %d calls", err, len(calls))
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	w.Write("config", engine.Values{"ca_pem": string(ca)})
	if err := w.revoke(rs); err != nil || len(calls) != 1 {
		t.Errorf("%v, %d calls", err, len(calls))
	}
	w.Write("config", engine.Values{"allowed_hosts": []string{}})
	if err := w.revoke(rs); err == nil || !strings.Contains(err.Error(), "not a public address") || len(calls) != 1 {
		t.Errorf("an unlisted loopback address: %v, %d calls", err, len(calls))
	}
}

func TestAllowed(t *testing.T) {
	w := newTestMount(t)
	listed := &config{AllowedURLs: []string{"http://in.example:8080/hooks/", "https://ci.example"}, AllowedHosts: []string{"Hooks.example", "[2001:db8::1]", "h.example:8443"}}
	for text, want := range map[string]bool{
		"http://in.example:8080/hooks": true, "http://in.example:8080/hooks/a/b": true, "http://IN.example:8080/hooks/a": true, "http://in.example:8080/hooksx": false,
		"http://in.example:8080/": false, "http://in.example/hooks": false, "https://in.example:8080/hooks": false, "http://in.example:8080/hooks/../x": false,
		"http://in.example:8080/hooks/%2e%2e/x": false, "http://in.example:8080//hooks": false, "https://ci.example": true, "https://ci.example:443/x": true, "https://ci.example./x": true,
		"https://ci.example.evil.example": false, "https://ci.example@evil.example": false, "https://hooks.example/x": true, "http://hooks.example/x": false,
		"https://hooks.example:8443": false, "https://h.example:8443": true, "https://h.example": false, "https://[2001:db8::1]/x": true, "https://127.0.0.1": false,
		"ftp://ci.example": false, "https:ci.example": false, "/x": false, "": false, "https://ci.example/#x": false, `https://ci.example/a\b`: false,
	} {
		if _, err := listed.allowed(text); (err == nil) != want {
			w.Errorf("%q: %v, want it allowed: %v", text, err, want)
		}
	}
	open := &config{}
	if to, err := open.allowed("https://anything.example"); err != nil || !to.public {
		w.Errorf("an https URL without any list: %+v, %v", to, err)
	}
	if _, err := open.allowed("http://anything.example"); err == nil {
		w.Error("an http URL without any list is allowed")
	}
}

func TestIsPublic(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"93.184.216.34": true, "2606:4700::1": true, "127.0.0.1": false, "10.1.2.3": false, "172.16.0.1": false, "192.168.1.1": false, "169.254.169.254": false,
		"100.64.0.1": false, "0.0.0.0": false, "224.0.0.1": false, "255.255.255.255": false, "::1": false, "fe80::1": false, "fc00::1": false, "64:ff9b::7f00:1": false, "::": false,
	} {
		if got := isPublic(netip.MustParseAddr(text)); got != want {
			t.Errorf("%s public %v, want %v", text, got, want)
		}
	}
	if err := onlyPublic("tcp", "[::ffff:127.0.0.1]:80", nil); err == nil {
		t.Error("a loopback address in the form of IPv6 counts as public")
	}
}

func TestConfigRefusals(t *testing.T) {
	w := newTestMount(t)
	for text, v := range map[string]engine.Values{
		"invalid URL":    {"allowed_urls": []string{"ftp://x"}},
		"is not a host":  {"allowed_hosts": []string{"*.example"}},
		"no certificate": {"ca_pem": "nothing"},
		"is too long":    {"timeout": time.Hour},
		"at least 16":    {"secret": "short"},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "config", v)
	}
	sealer := w.Sealer
	w.Sealer = nil
	w.Refused(fsm.Unavailable, "no key for encrypting", engine.Write, "config", engine.Values{"secret": secret})
	w.Sealer = sealer
	w.Refused(fsm.NotFound, "", engine.Read, "config", nil)
	generated, _ := w.Write("config", engine.Values{"allowed_hosts": []string{"a.example"}})["secret"].(string)
	if len(generated) < 40 {
		t.Errorf("minted the secret %q", generated)
	}
	if rs, err := w.Do(engine.Write, "config", engine.Values{"timeout": 5 * time.Second}); rs != nil || err != nil {
		t.Errorf("a second write answers %v, %v, want nothing", rs, err)
	}
	read := w.Must(engine.Read, "config", nil)
	if _, shown := read["secret"]; shown || read["timeout"] != int64(5) || strings.Contains(string(w.Store.Find("config").Value), generated) {
		t.Errorf("the configuration shows %v", read)
	}
	w.Refused(fsm.Invalid, "method", engine.Write, "leases", engine.Values{"url": "https://a.example", "method": "GET"})
	w.Refused(fsm.Invalid, "may not be called", engine.Write, "leases", engine.Values{"url": "https://b.example"})
	w.Refused(fsm.Invalid, "at most", engine.Write, "leases", engine.Values{"url": "https://a.example", "resource": strings.Repeat("x", maxResource+1)})
	w.Refused(fsm.Invalid, "user or password", engine.Write, "leases", engine.Values{"url": "https://u:p@a.example"})
}

// Errors omit the path and query of a refused URL, because they appear in logs and in the queue.
func TestErrorsOmitURLSecrets(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"http://a.example/k3y?t=k3y", "https://a.example/k3y/../x?t=k3y", "ftp://a.example/k3y", "https://a.example/%zz?t=k3y"} {
		if _, err := new(config).allowed(text); err == nil || strings.Contains(err.Error(), "k3y") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// A call to a hanging receiver ends at the mount's timeout.
func TestReceiverThatHangs(t *testing.T) {
	w := newTestMount(t)
	stop := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-stop:
		case <-r.Context().Done():
		}
	}))
	defer s.Close()
	defer close(stop)
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": secret, "timeout": time.Second})
	rs := w.register(engine.Values{"url": s.URL})
	if err := w.revoke(rs); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the time-out", err)
	}
}

// A Retry-After header becomes an engine.RetryLater error.
func TestRetryAfter(t *testing.T) {
	w := newTestMount(t)
	header := ""
	s := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("Retry-After", header)
		rw.WriteHeader(http.StatusTooManyRequests)
	}))
	defer s.Close()
	now := time.Unix(1_800_000_000, 0)
	w.backend.now = func() time.Time { return now }
	w.Write("config", engine.Values{"allowed_urls": []string{s.URL}, "secret": secret})
	rs := w.register(engine.Values{"url": s.URL})
	for text, want := range map[string]time.Duration{
		"120": 2 * time.Minute, now.Add(time.Hour).UTC().Format(http.TimeFormat): time.Hour, now.Add(-time.Hour).UTC().Format(http.TimeFormat): 0, "soon": 0, "-5": 0, "": 0,
	} {
		header = text
		err, later := w.revoke(rs), new(engine.RetryLater)
		if errors.As(err, &later); later.Wait != want || err == nil || !strings.Contains(err.Error(), "answered 429") {
			t.Errorf("Retry-After %q: %v, to wait %s, want %s", text, err, later.Wait, want)
		}
	}
}
