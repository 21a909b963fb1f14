package awslogin

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
)

type obj = map[string]any

// The accounts. Grove's own key belongs to home.
const (
	home    = "111122223333"
	foreign = "444455556666"
)

// mount is an aws mount whose config/client names a new fake. That fake has the role web.
type mount struct {
	*testing.T
	*testservices.AWS
	web                *testservices.AWSPrincipal
	server, root, path string
	isPeer             bool
}

// runCases runs each case against the built-in method, and against the peer if there is one.
func runCases(t *testing.T, cases map[string]func(*mount)) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.Limits.LoginRate = -1 })
	s.RaiseClusterVersion()
	own := httptest.NewServer(s.Handler)
	t.Cleanup(own.Close)
	for name, run := range cases {
		t.Run("built-in/"+name, func(t *testing.T) { run(newMount(t, own.URL, apitest.RootID, false)) })
		if peer := os.Getenv("GROVE_AWS_PEER"); peer != "" {
			t.Run("peer/"+name, func(t *testing.T) { run(newMount(t, peer, os.Getenv("GROVE_AWS_PEER_TOKEN"), true)) })
		}
	}
}

func newMount(t *testing.T, server, root string, isPeer bool) *mount {
	m := &mount{T: t, AWS: testservices.NewAWS(t), server: server, root: root, isPeer: isPeer}
	m.path, m.web = "auth/aws-"+strings.ToLower(rand.Text()[:8]), m.Create(home, "role/shop/web")
	m.call("POST", root, "sys/"+m.path, obj{"type": "aws"}).want(204)
	t.Cleanup(func() { m.call("DELETE", root, "sys/"+m.path, nil).want(204) })
	config := m.Client(home)
	config["max_retries"] = 0
	m.write("config/client", config).want(204)
	return m
}

// differs returns the status that the server is expected to have, where Grove differs on purpose.
func (m *mount) differs(builtIn, peer int) int {
	if m.isPeer {
		return peer
	}
	return builtIn
}

// client does not use the default transport, whose connections the end of any httptest.Server closes.
var client = &http.Client{Transport: &http.Transport{}}

type response struct {
	*testing.T
	request, raw string
	status       int
	Data, Auth   obj
}

func (m *mount) call(method, token, path string, body obj) *response {
	m.Helper()
	text, _ := json.Marshal(body)
	if body == nil {
		text = nil
	}
	rq, _ := http.NewRequest(method, m.server+"/v1/"+path, bytes.NewReader(text))
	if token != "" {
		rq.Header.Set("X-Vault-Token", token)
	}
	rs, err := client.Do(rq)
	if err != nil {
		m.Fatal(err)
	}
	defer rs.Body.Close()
	raw, _ := io.ReadAll(rs.Body)
	r := &response{T: m.T, request: method + " " + path, raw: string(raw), status: rs.StatusCode}
	_ = json.Unmarshal(raw, r) // a 204 has no body
	return r
}

func (m *mount) write(path string, body obj) *response {
	return m.call("POST", m.root, m.path+"/"+path, body)
}
func (m *mount) read(path string) *response   { return m.call("GET", m.root, m.path+"/"+path, nil) }
func (m *mount) list(path string) *response   { return m.read(path + "?list=true") }
func (m *mount) delete(path string) *response { return m.call("DELETE", m.root, m.path+"/"+path, nil) }
func (m *mount) login(body obj) *response     { return m.call("POST", "", m.path+"/login", body) }

// bind writes the role "r" with an ARN and further fields.
func (m *mount) bind(arn string, more ...obj) *response {
	body := obj{"bound_iam_principal_arn": arn}
	for _, fields := range more {
		maps.Copy(body, fields)
	}
	return m.write("role/r", body)
}

// loginAs logs in with the role "r".
func (m *mount) loginAs(p *testservices.AWSPrincipal) *response {
	return m.login(testservices.NewAWSLogin().Sign(m.Keys(p)).Fields("r"))
}

// send binds the role "r" to web, and logs in with a request that is already signed.
func (m *mount) send(l *testservices.AWSLogin) *response {
	m.Helper()
	m.bind(m.web.ARN).want(204)
	m.Requests()
	return m.login(l.Fields("r"))
}

// signed returns a request of web. change runs before the signature.
func (m *mount) signed(change ...func(*testservices.AWSLogin)) *testservices.AWSLogin {
	l := testservices.NewAWSLogin()
	for _, f := range change {
		f(l)
	}
	return l.Sign(m.Keys(m.web))
}

// wantUnsent asserts that AWS has received nothing since send has written the role.
func (m *mount) wantUnsent() {
	m.Helper()
	if got := m.Requests(); len(got) > 0 {
		m.Errorf("AWS has received %v, want nothing", got)
	}
}

func (m *mount) renew(login *response) *response {
	return m.call("POST", login.Auth["client_token"].(string), "auth/token/renew-self", nil)
}

// aliasOf returns the alias of a login's entity.
func (m *mount) aliasOf(login *response) obj {
	m.Helper()
	entity := m.call("GET", m.root, "identity/entity/id/"+login.want(200).Auth["entity_id"].(string), nil).want(200)
	return entity.Data["aliases"].([]any)[0].(obj)
}

// want asserts the status, and that the body has each of the texts.
func (r *response) want(status int, texts ...string) *response {
	r.Helper()
	if r.status != status {
		r.Fatalf("%s: got %d %s, want %d", r.request, r.status, r.raw, status)
	}
	for _, text := range texts {
		if !strings.Contains(r.raw, text) {
			r.Errorf("%s: got %s, want %q in it", r.request, r.raw, text)
		}
	}
	return r
}

// has asserts that got has each field of want, with the same JSON.
func (m *mount) has(got, want obj) {
	m.Helper()
	for name, value := range want {
		a, _ := json.Marshal(got[name])
		if b, _ := json.Marshal(value); !bytes.Equal(a, b) {
			m.Errorf("%s is %s, want %s", name, a, b)
		}
	}
}
