package apitest

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/usagecount"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/userpass"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// Server is a handler under test, over an initialized cluster unless it is bare.
type Server struct {
	*testing.T
	Handler http.Handler
	Store   *Store
	Cluster *Cluster
	Keys    *seal.Keyring
	Clock   time.Time // real time
	Remote  string
	TLS     *tls.ConnectionState // of the client; nil: plain HTTP
	// Listener receives the requests of Call and ThroughGateway.
	Listener request.Listener
}

// RootID is the ID of the root token.
const RootID = "root"

// NewBareServer returns a server that is not initialized.
func NewBareServer(t *testing.T, change ...func(*httpapi.Config)) *Server {
	t.Helper()
	s := &Server{T: t, Clock: time.Unix(1_800_000_000, 0).UTC(), Remote: "192.0.2.1:4711"}
	s.Store = &Store{t: t, Leader: fsm.New(), Replica: fsm.New()}
	s.Store.Now = func() time.Time { return s.Clock.Add(s.Store.Calendar().Offset()) }
	s.Store.usage = usagecount.New(s.Store.Propose)
	s.Cluster = &Cluster{Store: s.Store, State: fsm.ClusterStatus{NodeID: "n1"}}
	s.Keys = seal.New(s.Store.View, func() seal.Key { return seal.Key{1} }, rand.Reader)
	s.Configure(change...)
	return s
}

// SharedUserpass hashes passwords with the lowest cost, which takes a 64th of the usual time.
var SharedUserpass = userpass.NewWithCost(4)

// AllEngines adds the engines that most tests omit, because compiling their routes takes time.
func AllEngines(c *httpapi.Config) {
	c.Engines.Methods = registry.Methods()
	c.Engines.Methods["userpass"] = SharedUserpass
	c.Engines.Secrets, c.Engines.Leaseless = registry.SecretsEngines()
}

// Configure replaces the handler with a new one over the same state.
func (s *Server) Configure(change ...func(*httpapi.Config)) {
	s.Helper()
	c := httpapi.Config{
		Operations: httpapi.Operations{Keys: s.Keys},
		Store:      s.Store, Cluster: s.Cluster, Now: s.Store.Now, Version: "1.2.3",
		Genesis: httpapi.Genesis{RootTokenID: RootID, ClusterName: "test"},
		Engines: httpapi.Engines{Methods: map[string]engine.Method{"userpass": SharedUserpass}, Sealer: s.Keys},
	}
	for _, f := range change {
		f(&c)
	}
	var err error
	if s.Handler, err = httpapi.New(c); err != nil {
		s.Fatal(err)
	}
}

// NewServer returns an initialized server at cluster version 0; see RaiseClusterVersion.
func NewServer(t *testing.T, change ...func(*httpapi.Config)) *Server {
	t.Helper()
	s := NewBareServer(t, change...)
	s.Put("", "sys/init", Obj{"secret_shares": 1, "secret_threshold": 1}).Want(200)
	s.Rotate()
	s.Store.Log = nil
	s.Cluster.State = fsm.ClusterStatus{
		NodeID: "n1", Initialized: true, IsLeader: true,
		Leader: fsm.Member{ID: "n1", APIAddr: "http://a", ClusterAddr: "b:1"},
	}
	return s
}

// Rotate adds a data key, as a leader does.
func (s *Server) Rotate() {
	s.Helper()
	k, err := s.Keys.Mint()
	if err != nil {
		s.Fatal(err)
	}
	s.Apply(&fsm.AddKey{Key: k})
}

// Apply applies a command that must succeed, without the handler.
func (s *Server) Apply(c fsm.Command) {
	s.Helper()
	if r, err := s.Store.Propose(context.Background(), c); err != nil || r.Err() != nil || r.Stale {
		s.Fatalf("applying %T: %+v, %v", c, r, err)
	}
}

// RaiseClusterVersion brings the cluster to the newest version, as a leader does.
func (s *Server) RaiseClusterVersion() {
	s.Helper()
	s.Apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
}

// SetClockBack corrects a clock that was ahead by d. Cluster time runs on, and so is d further ahead of Clock.
func (s *Server) SetClockBack(d time.Duration) {
	s.Helper()
	era := token.Era{From: token.InstantOf(s.Store.Now()), Offset: s.Store.Calendar().Offset() + d}
	s.Clock = s.Clock.Add(-d)
	s.Store.calendar.Store(new(s.Store.Calendar().With(era)))
	s.Apply(&fsm.BeginEra{Era: era})
}

// Obj is a JSON object.
type Obj = map[string]any

// Arr is a JSON array.
type Arr = []any

// Call makes a request; a body that is a string is sent as it is. headers are pairs.
func (s *Server) Call(method, id, path string, body any, headers ...string) *Response {
	s.Helper()
	var b []byte
	switch body := body.(type) {
	case nil:
	case string:
		b = []byte(body)
	default:
		var err error
		if b, err = json.Marshal(body); err != nil {
			s.Fatal(err)
		}
	}
	r := httptest.NewRequestWithContext(s.Listener.Context(), method, "/v1/"+path, bytes.NewReader(b))
	r.RemoteAddr, r.TLS = s.Remote, s.TLS
	if id != "" {
		r.Header.Set("X-Vault-Token", id)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	s.Handler.ServeHTTP(w, r)
	a := &Response{T: s.T, What: method + " " + path, Status: w.Code, Header: w.Result().Header, Raw: w.Body.String()}
	if err := json.Unmarshal(w.Body.Bytes(), &a.Body); err != nil && len(a.Raw) > 0 &&
		a.Header.Get("Content-Type") == "application/json" {
		s.Errorf("%s: the body is no JSON object: %v: %q", a.What, err, a.Raw)
	}
	return a
}

// Get sends a GET request with a token.
func (s *Server) Get(id, path string) *Response { s.Helper(); return s.Call("GET", id, path, nil) }

// List sends a LIST request.
func (s *Server) List(id, path string) *Response { s.Helper(); return s.Call("LIST", id, path, nil) }

// Put sends a PUT request.
func (s *Server) Put(id, path string, body any) *Response {
	s.Helper()
	return s.Call("PUT", id, path, body)
}

// Delete sends a DELETE request.
func (s *Server) Delete(id, path string) *Response {
	s.Helper()
	return s.Call("DELETE", id, path, nil)
}

// Post sends a POST request.
func (s *Server) Post(id, path string, body any) *Response {
	s.Helper()
	return s.Call("POST", id, path, body)
}
