package httpapi

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/userpass"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// fakeStore is a cluster in memory: a leader's machine and the replica of the node under test.
type fakeStore struct {
	t         *testing.T
	mu        sync.Mutex
	leader    *fsm.Machine
	replica   *fsm.Machine
	entries   [][]byte // the whole log
	unapplied [][]byte // entries that the replica has not applied
	index     uint64
	now       func() time.Time

	// lagging makes the replica apply entries only in Barrier and WaitIndex.
	lagging bool
	// propose and barrier, if set, inject errors into these calls.
	propose, barrier func() error
	// beforePropose runs once, before the next command is applied.
	beforePropose func()
	// log holds the applied commands.
	log      []fsm.Command
	barriers int
	events   *event.Buffer // receives the events of the replica; may be nil
}

func (s *fakeStore) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	if f := s.beforePropose; f != nil {
		s.beforePropose = nil
		f()
	}
	if s.propose != nil {
		if err := s.propose(); err != nil {
			return fsm.Result{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	s.index++
	entry := fsm.AppendEntry(nil, fsm.Entry{At: token.InstantOf(s.now()), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}})
	rs, err := s.leader.Apply(s.index, entry)
	if err != nil {
		s.t.Errorf("apply %T: %v", c, err)
		return fsm.Result{}, err
	}
	s.log = append(s.log, c)
	s.entries = append(s.entries, entry)
	s.unapplied = append(s.unapplied, entry)
	if !s.lagging {
		s.catchUp()
	}
	return rs[0], nil
}

// failNext makes the next proposal fail with err.
func (s *fakeStore) failNext(err error) {
	s.propose = func() error {
		s.propose = nil
		return err
	}
}

// restart empties the replica, as a restart of the node does, and makes it lag.
func (s *fakeStore) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica, s.unapplied, s.lagging = fsm.New(), slices.Clone(s.entries), true
}

// truncate returns the leader and the replica to their state at index.
func (s *fakeStore) truncate(index uint64) {
	s.index, s.entries = index, s.entries[:index]
	for range 2 { // the first rebuilt machine becomes the leader
		s.leader, s.replica, s.unapplied = s.replica, fsm.New(), s.entries
		s.catchUp()
	}
}

// catchUp applies the outstanding entries to the replica. The caller holds the lock.
func (s *fakeStore) catchUp() {
	for i, entry := range s.unapplied {
		if _, err := s.replica.Apply(s.index-uint64(len(s.unapplied)-1-i), entry); err != nil {
			s.t.Errorf("apply on the replica: %v", err)
		}
		if s.events != nil {
			s.events.Append(s.replica.Index(), s.replica.Now(0), s.replica.Events())
		}
	}
	s.unapplied = nil
}

func (s *fakeStore) Barrier(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.barriers++
	if s.barrier != nil {
		if err := s.barrier(); err != nil {
			return err
		}
	}
	s.catchUp()
	return nil
}

func (s *fakeStore) WaitIndex(ctx context.Context, index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index > s.index {
		return fsm.Errorf(fsm.Unavailable, "index %d is not applied on this node yet", index)
	}
	s.catchUp()
	return ctx.Err()
}

func (s *fakeStore) View(f func(m *fsm.Machine)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.replica)
}

func (s *fakeStore) Freeze() (*fsm.Frozen, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replica.Freeze(), nil
}

// fakeCluster is the node's side of the sys/ routes.
type fakeCluster struct {
	store  *fakeStore
	status fsm.ClusterStatus
	asked  []string
	err    error
}

func (c *fakeCluster) Status() fsm.ClusterStatus { return c.status }

func (c *fakeCluster) Init(ctx context.Context, init fsm.Initialize) error {
	if c.status.Initialized {
		return fsm.Errorf(fsm.Invalid, "Vault is already initialized")
	}
	r, err := c.store.Propose(ctx, &init)
	c.status.Initialized = err == nil
	if err == nil {
		err = r.Err()
	}
	return err
}

func (c *fakeCluster) Join(_ context.Context, addr, token string, nonVoter bool) error {
	if c.status.Initialized {
		return fsm.Errorf(fsm.Invalid, "this node is already in a cluster")
	}
	if nonVoter {
		token += " without a vote"
	}
	c.asked = append(c.asked, strings.TrimSpace("join "+addr+" "+token))
	return c.err
}

func (c *fakeCluster) RemovePeer(_ context.Context, id string) error {
	c.asked = append(c.asked, "remove "+id)
	return c.err
}

func (c *fakeCluster) StepDown(context.Context) error {
	c.asked = append(c.asked, "step down")
	return c.err
}

// server is a handler under test, over an initialized cluster unless it is bare.
type server struct {
	*testing.T
	handler http.Handler
	store   *fakeStore
	cluster *fakeCluster
	keys    *seal.Keyring
	clock   time.Time
	remote  string
	tls     *tls.ConnectionState // of the client; nil: plain HTTP
}

const rootID = "root"

// newBareServer returns a server that is not initialized.
func newBareServer(t *testing.T, change ...func(*Config)) *server {
	t.Helper()
	s := &server{T: t, clock: time.Unix(1_800_000_000, 0).UTC(), remote: "192.0.2.1:4711"}
	s.store = &fakeStore{t: t, leader: fsm.New(), replica: fsm.New(), now: func() time.Time { return s.clock }}
	s.cluster = &fakeCluster{store: s.store, status: fsm.ClusterStatus{NodeID: "n1"}}
	s.keys = seal.New(s.store.View, func() seal.Key { return seal.Key{1} }, rand.Reader)
	s.configure(change...)
	return s
}

// sharedUserpass serves all tests, because each instance computes a slow hash at its first login.
var sharedUserpass = userpass.New()

// allEngines adds the engines that most tests omit, because compiling their routes takes time.
func allEngines(c *Config) {
	c.Engines.Methods, c.Engines.Secrets = registry.Methods(), registry.LeaseEngines()
}

// configure replaces the handler with a new one over the same state.
func (s *server) configure(change ...func(*Config)) {
	s.Helper()
	c := Config{
		Operations: Operations{Keys: s.keys},
		Store:      s.store, Cluster: s.cluster, Now: s.store.now, Version: "1.2.3", Genesis: Genesis{RootTokenID: rootID, ClusterName: "test"},
		Engines: Engines{Methods: map[string]engine.Method{"userpass": sharedUserpass}, Sealer: s.keys},
	}
	for _, f := range change {
		f(&c)
	}
	var err error
	if s.handler, err = New(c); err != nil {
		s.Fatal(err)
	}
}

func newServer(t *testing.T, change ...func(*Config)) *server {
	t.Helper()
	s := newBareServer(t, change...)
	s.put("", "sys/init", obj{"secret_shares": 1, "secret_threshold": 1}).want(200)
	s.rotate()
	s.store.log = nil
	s.cluster.status = fsm.ClusterStatus{NodeID: "n1", Initialized: true, IsLeader: true, Leader: fsm.Member{ID: "n1", APIAddr: "http://a", ClusterAddr: "b:1"}}
	return s
}

// rotate adds a data key, as a leader does.
func (s *server) rotate() {
	s.Helper()
	k, err := s.keys.Mint()
	if err != nil {
		s.Fatal(err)
	}
	s.apply(&fsm.AddKey{Key: k})
}

// apply applies a command that must succeed, without the handler.
func (s *server) apply(c fsm.Command) {
	s.Helper()
	if r, err := s.store.Propose(context.Background(), c); err != nil || r.Err() != nil || r.Stale {
		s.Fatalf("applying %T: %+v, %v", c, r, err)
	}
}

// raiseClusterVersion brings the cluster to the newest version, as a leader does.
func (s *server) raiseClusterVersion() {
	s.Helper()
	s.apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
}

type (
	obj = map[string]any
	arr = []any
)

// answer is a recorded response with assertion methods.
type answer struct {
	*testing.T
	what   string
	status int
	header http.Header
	raw    string
	body   obj
}

// call makes a request; a body that is a string is sent as it is. headers are pairs.
func (s *server) call(method, id, path string, body any, headers ...string) *answer {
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
	r := httptest.NewRequest(method, "/v1/"+path, bytes.NewReader(b))
	r.RemoteAddr, r.TLS = s.remote, s.tls
	if id != "" {
		r.Header.Set("X-Vault-Token", id)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	a := &answer{T: s.T, what: method + " " + path, status: w.Code, header: w.Result().Header, raw: w.Body.String()}
	if err := json.Unmarshal(w.Body.Bytes(), &a.body); err != nil && len(a.raw) > 0 && a.header.Get("Content-Type") == "application/json" {
		s.Errorf("%s: the body is no JSON object: %v: %q", a.what, err, a.raw)
	}
	return a
}

func (s *server) get(id, path string) *answer  { s.Helper(); return s.call("GET", id, path, nil) }
func (s *server) list(id, path string) *answer { s.Helper(); return s.call("LIST", id, path, nil) }
func (s *server) put(id, path string, body any) *answer {
	s.Helper()
	return s.call("PUT", id, path, body)
}
func (s *server) delete(id, path string) *answer { s.Helper(); return s.call("DELETE", id, path, nil) }
func (s *server) post(id, path string, body any) *answer {
	s.Helper()
	return s.call("POST", id, path, body)
}

// token makes a child of root and returns its ID.
func (s *server) token(body obj) string {
	s.Helper()
	return s.post(rootID, "auth/token/create", body).want(200).text("auth.client_token")
}

// tokenWithPolicy makes a token that has one policy with the given text.
func (s *server) tokenWithPolicy(text string, more ...obj) string {
	s.Helper()
	name := fmt.Sprintf("p%d", len(s.store.log))
	s.put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).want(204)
	return s.token(merged(obj{"policies": arr{name}, "no_default_policy": true}, more...))
}

// merged sets the fields of more in body, and returns body.
func merged(body obj, more ...obj) obj {
	for _, m := range more {
		maps.Copy(body, m)
	}
	return body
}

func (a *answer) want(status int) *answer {
	a.Helper()
	if a.status != status {
		a.Fatalf("%s: status %d %s, want %d", a.what, a.status, a.raw, status)
	}
	return a
}

// refused checks status and the one error text, which must hold the given part.
func (a *answer) refused(status int, part string) *answer {
	a.Helper()
	errs, _ := a.body["errors"].([]any)
	got := ""
	if len(errs) > 0 {
		got = fmt.Sprint(errs[0])
	}
	if a.status != status || len(errs) > 1 || !strings.Contains(got, part) || (part == "" && got != "") {
		a.Errorf("%s: %d %q, want %d with %q", a.what, a.status, a.raw, status, part)
	}
	return a
}

// at finds a value by its path with dots.
func (a *answer) at(path string) any {
	var v any = a.body
	for _, k := range strings.Split(path, ".") {
		m, _ := v.(obj)
		v = m[k]
	}
	return v
}

func (a *answer) text(path string) string {
	a.Helper()
	s, ok := a.at(path).(string)
	if !ok {
		a.Fatalf("%s: %s is %v, want a string", a.what, path, a.at(path))
	}
	return s
}

// is checks that the value at path equals want when both are encoded as JSON.
func (a *answer) is(path string, want any) *answer {
	a.Helper()
	b, err := json.Marshal(want)
	if err != nil {
		a.Fatal(err)
	}
	var norm any
	if err := json.Unmarshal(b, &norm); err != nil {
		a.Fatal(err)
	}
	if got := a.at(path); !reflect.DeepEqual(got, norm) {
		a.Errorf("%s: %s is %v, want %v", a.what, path, got, want)
	}
	return a
}

func (a *answer) warns(texts ...string) *answer {
	a.Helper()
	if len(texts) == 0 {
		return a.is("warnings", nil)
	}
	return a.is("warnings", texts)
}

// usesLeft returns the remaining uses of a token, or -1 if it is dead.
func (s *server) usesLeft(id string) int {
	s.Helper()
	a := s.post(rootID, "auth/token/lookup", obj{"token": id})
	if a.status != 200 {
		return -1
	}
	n, _ := a.at("data.num_uses").(float64)
	return int(n)
}

// wantUses checks the remaining uses of a token. -1 means that it is dead.
func (s *server) wantUses(id string, want int) {
	s.Helper()
	if got := s.usesLeft(id); got != want {
		s.Errorf("%d uses left, want %d", got, want)
	}
}

// wantNotInLog checks that no entry of the Raft log contains one of the secrets.
func (s *server) wantNotInLog(secrets ...string) {
	s.Helper()
	for i, entry := range s.store.entries {
		for _, secret := range secrets {
			if bytes.Contains(entry, []byte(secret)) {
				s.Errorf("entry %d of the log contains %q", i+1, secret)
			}
		}
	}
}
