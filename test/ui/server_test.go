package ui

import (
	"context"
	"crypto/rand"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	groveserver "github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

type obj = map[string]any

// hostileText has HTML, quotes, a right-to-left override and 4,000 characters without a space.
var hostileText = `<img src=x onerror="alert('x')">` + "\u202eשלום" + strings.Repeat("W", 4000)

// server is a cluster that runs until its test ends.
type server struct {
	t    *testing.T
	URL  string // of the last node, which starts as a follower
	URLs []string
	Root string
	log  *cmdtest.Buffer
	stop func()
}

func startServer(t *testing.T) *server {
	return runServer(t, 1, "--dev", "--dev-listen-address=127.0.0.1:0").waitForFeatures()
}

func startCluster(t *testing.T) *server {
	return runServer(t, 4, "--dev", "--dev-listen-address=127.0.0.1:0", "--dev-nodes=3").waitForFeatures()
}

// startProcesses builds the binary and runs a cluster of three processes.
func startProcesses(t *testing.T) (c *grovetest.Cluster, bin string) {
	t.Helper()
	bin, err := grovetest.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c, err = grovetest.New(bin, t.TempDir(), 3, grovetest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c, bin
}

// waitForFeatures waits until a new cluster has raised its version, which locks and filters need.
func (s *server) waitForFeatures() *server {
	s.t.Helper()
	poll.Until(s.t, "the cluster version is raised", func() bool {
		r, _ := (&grovetest.Node{URL: s.URL}).Call(s.t.Context(), "POST", "sys/grove/tokens/revoke", s.Root, obj{"filter": `role == "none"`})
		return r.Status == http.StatusOK
	})
	return s
}

// runServer runs `grove server`. multiplier scales the timeouts of a development cluster.
func runServer(t *testing.T, multiplier float64, args ...string) *server {
	t.Helper()
	s, ready, ended := &server{t: t, log: new(cmdtest.Buffer)}, make(chan struct{}), make(chan error, 1)
	env := cmdtest.Env(nil)
	env.Version, env.DevMultiplier, env.Stderr = "1.0.0", multiplier, s.log
	env.OnReady = func(urls []string, root string) {
		s.URL, s.URLs, s.Root = urls[len(urls)-1], urls, root
		close(ready)
	}
	command := groveserver.NewCommand(env)
	command.SetArgs(args)
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = sync.OnceFunc(func() { cancel(); <-ended })
	go func() { ended <- command.ExecuteContext(ctx) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatalf("starting the server: %v", err)
	}
	t.TempDir() // schedules the removal of all folders of the test, which thus follows the server's end
	t.Cleanup(func() {
		if s.stop(); t.Failed() {
			t.Logf("log of the server:\n%s", env.Stderr)
		}
	})
	return s
}

// api sends a request with the root token, which must succeed.
func (s *server) api(method, path string, body any) (r grovetest.Response) {
	s.t.Helper()
	var err error
	poll.Until(s.t, "the cluster is available", func() bool {
		r, err = (&grovetest.Node{URL: s.URL}).Call(s.t.Context(), method, path, s.Root, body)
		return r.Status != http.StatusServiceUnavailable
	})
	if err != nil || r.Status >= 300 {
		s.t.Fatalf("%s %.200s: %d %.500s %v", method, path, r.Status, r.Raw, err)
	}
	return r
}

// tokenWithPolicy returns a token that has the given rules and the default policy.
func (s *server) tokenWithPolicy(rules string) string {
	s.t.Helper()
	name := "test-" + strings.ToLower(rand.Text()[:6])
	s.api("PUT", "sys/policies/acl/"+name, obj{"policy": rules + "\n# for a test"})
	return s.api("POST", "auth/token/create", obj{"policies": []string{name}}).Text("auth", "client_token")
}

// user requests pages like a browser without scripts.
type user struct {
	t         *testing.T
	url       string
	client    *http.Client
	header    http.Header // sent with every request
	formToken string      // of the last page
}

// visit returns a new user at the sign-in page.
func (s *server) visit() *user {
	s.t.Helper()
	jar, _ := cookiejar.New(nil)
	u := &user{t: s.t, url: s.URL, client: &http.Client{Jar: jar}, header: http.Header{}}
	u.get("/ui/sign-in")
	return u
}

func (s *server) signIn(token string) *user {
	s.t.Helper()
	u := s.visit()
	u.post("/ui/sign-in", url.Values{"token": {token}}).want(200, "Sign out")
	return u
}

func (u *user) get(path string) response {
	u.t.Helper()
	return u.send("GET", path, "")
}

// post submits a form with the form token of the last page.
func (u *user) post(path string, form url.Values) response {
	u.t.Helper()
	return u.send("POST", path, form.Encode()+"&csrf="+u.formToken)
}

var formTokenField = regexp.MustCompile(`name="csrf" value="([^"]+)"`)

func (u *user) send(method, path, form string) response {
	u.t.Helper()
	rq, err := http.NewRequest(method, u.url+path, strings.NewReader(form))
	if err != nil {
		u.t.Fatal(err)
	}
	rq.Header = u.header.Clone()
	rq.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	rs, err := u.client.Do(rq)
	if err != nil {
		u.t.Fatal(err)
	}
	defer rs.Body.Close()
	body, err := io.ReadAll(rs.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	if m := formTokenField.FindSubmatch(body); m != nil {
		u.formToken = string(m[1])
	}
	return response{u.t, rs.StatusCode, rs.Header, rs.Request.URL.RequestURI(), string(body)}
}

// response is the page at the end of all redirects.
type response struct {
	t          *testing.T
	Status     int
	Header     http.Header
	Path, Body string
}

// want checks the status, and that the unescaped HTML has all the texts.
func (r response) want(status int, texts ...string) response {
	r.t.Helper()
	if r.Status != status {
		r.t.Fatalf("%.200s: got status %d, want %d\n%s", r.Path, r.Status, status, r.excerpt())
	}
	for _, text := range texts {
		if !strings.Contains(html.UnescapeString(r.Body), text) {
			r.t.Errorf("%.200s lacks %.200q\n%s", r.Path, text, r.excerpt())
		}
	}
	return r
}

func (r response) wantNo(texts ...string) response {
	r.t.Helper()
	for _, text := range texts {
		if strings.Contains(html.UnescapeString(r.Body), text) {
			r.t.Errorf("%.200s must not have %.200q\n%s", r.Path, text, r.excerpt())
		}
	}
	return r
}

func (r response) excerpt() string {
	text := strings.Join(strings.Fields(r.Body[max(0, strings.Index(r.Body, "<main")):]), " ")
	return text[:min(len(text), 2000)]
}
