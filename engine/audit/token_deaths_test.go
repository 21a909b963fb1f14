package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// replica is a Store that applies proposals directly, without Raft.
type replica struct {
	*testing.T
	mu      sync.Mutex
	machine *fsm.Machine
	// lose is the number of upcoming proposals whose result is lost. Half of them are applied.
	lose int
}

var root = token.Hash{0xff}

func newReplica(t *testing.T, devices ...table.Device) *replica {
	r := &replica{T: t, machine: fsm.New()}
	r.do(&fsm.Initialize{
		ClusterID: "c", Root: token.Record{Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
		Policies: []policy.Policy{{Name: policy.Default}},
	})
	for _, d := range devices {
		r.do(&fsm.EnableAudit{Device: d})
	}
	return r
}

func (r *replica) View(f func(m *fsm.Machine)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.machine)
}

func (r *replica) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lose > 0 {
		if r.lose--; r.lose%2 == 0 {
			return fsm.Result{}, errors.New("not applied")
		}
	}
	result, err := enginetest.Apply(r.machine, 1e18, c)
	if err == nil && r.lose > 0 {
		return fsm.Result{}, errors.New("unknown")
	}
	return result, err
}

func (r *replica) WaitIndex(context.Context, uint64) error { return nil }
func (r *replica) WaitForChange(context.Context, uint64)   {}

func (r *replica) do(c fsm.Command) {
	r.Helper()
	res, err := r.Propose(r.Context(), c)
	if err == nil {
		err = res.Err()
	}
	if err != nil {
		r.Fatalf("%T: %v", c, err)
	}
}

func (r *replica) epoch() (e uint64) {
	r.View(func(m *fsm.Machine) { e = m.Epoch() })
	return e
}

// createTree creates a token with n children and returns it. Accessors are numbered from first.
func (r *replica) createTree(first, n int) token.Hash {
	r.Helper()
	parent := root
	for i := first; i <= first+n; i++ {
		h := token.Hash{1, byte(i), byte(i >> 8)}
		r.do(&fsm.CreateToken{Caller: fsm.Caller{Token: parent, Epoch: r.epoch()}, Token: token.Record{
			Hash: h, Accessor: token.Accessor(fmt.Sprintf("accessor-%05d", i)), Type: token.Service, Parent: parent, Path: "auth/token/create",
			TTL: time.Hour, Policies: []string{policy.Default}, DisplayName: "token-ci", Meta: map[string]string{"a": "b"},
		}})
		if i == first {
			parent = h
		}
	}
	return parent
}

func (r *replica) revoke(request string, h token.Hash) {
	r.Helper()
	c, err := fsm.NewForRequest(request, &fsm.RevokeToken{Caller: fsm.Caller{Token: root, Epoch: r.epoch()}, Target: fsm.Target{Token: h}})
	if err != nil {
		r.Fatal(err)
	}
	r.do(c)
}

func (r *replica) waiting() (n int) {
	r.View(func(m *fsm.Machine) { n = len(m.Tokens().PendingDeaths(1 << 20).Dead) })
	return n
}

// startRecorder starts a DeathRecorder with its own Broker.
func (r *replica) startRecorder(c Config, leads bool, patience time.Duration) {
	broker := New(c)
	d := &DeathRecorder{Broker: broker, Store: r, Leads: func() bool { return leads }, Patience: patience}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { d.Run(ctx) })
	r.Cleanup(func() { cancel(); wg.Wait(); broker.Close() })
}

// countDeaths counts death records by accessor.
func countDeaths(t *testing.T, b []byte) map[any]int {
	t.Helper()
	out := map[any]int{}
	for _, e := range entries(t, b) {
		if e["type"] == "death" {
			out[at(e, "auth", "accessor")]++
		}
	}
	return out
}

// Each token of a revoked tree gets exactly one record, in Vault's format.
func TestDeaths(t *testing.T) {
	t.Parallel()
	d := fileAt("f/", tempFile(t))
	r := newReplica(t, d)
	r.startRecorder(Config{}, true, time.Hour)
	eventually(t, "the first purge", func() (begun bool) {
		r.View(func(m *fsm.Machine) { begun = m.Tokens().PendingDeaths(0).Begun })
		return begun
	})
	const n = 3000 // more than a batch
	r.revoke("the-request", r.createTree(0, n))
	eventually(t, "all dead tokens are purged", func() bool { return r.waiting() == 0 })
	b := read(t, d.Options["file_path"])
	got := countDeaths(t, b)
	for i := range n + 1 {
		if c := got[Hash(d.Salt, fmt.Sprintf("accessor-%05d", i))]; c != 1 {
			t.Fatalf("token %d has %d records, want 1", i, c)
		}
	}
	e := entries(t, b)[0]
	delete(e, "time")
	delete(e, "trail")
	delete(e["auth"].(map[string]any), "accessor")
	want := `map[auth:map[display_name:token-ci metadata:map[a:b] policies:[default] token_issue_time:2001-09-09T01:46:40Z token_policies:[default] token_ttl:3600 token_type:service] ` +
		`request:map[data:map[reason:revoked] id:the-request namespace:map[id:root] operation:revoke path:auth/token/create] type:death]`
	if fmt.Sprint(e) != want {
		t.Errorf("got  %v\nwant %s", e, want)
	}
}

// idleStore is a replica that gets no further entry.
type idleStore struct {
	*replica
	views int
}

func (s *idleStore) View(f func(m *fsm.Machine)) {
	s.views++
	s.replica.View(f)
}

func (*idleStore) WaitForChange(ctx context.Context, _ uint64) { <-ctx.Done() }

func TestIdleRecorderDoesNotPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &idleStore{replica: newReplica(t, fileAt("f/", "stdout"))}
		s.do(&fsm.PurgeDead{})
		ctx, cancel := context.WithTimeout(t.Context(), maxIdleWait)
		defer cancel()
		(&DeathRecorder{Store: s}).Run(ctx)
		if s.views > 2 {
			t.Errorf("the recorder read the state %d times in %v without an entry, want at most 2", s.views, maxIdleWait)
		}
	})
}

// Records are not written again when the outcome of a purge is unknown.
func TestDeathsAfterLostPurgeResult(t *testing.T) {
	t.Parallel()
	d := fileAt("f/", tempFile(t))
	r := newReplica(t, d)
	r.do(&fsm.PurgeDead{})
	r.revoke("r", r.createTree(0, 50))
	r.lose = 6
	r.startRecorder(Config{}, true, time.Hour)
	eventually(t, "all dead tokens are purged", func() bool { return r.waiting() == 0 })
	for a, n := range countDeaths(t, read(t, d.Options["file_path"])) {
		if n != 1 {
			t.Errorf("%v has %d records", a, n)
		}
	}
}

// Dead tokens are not purged while no device works, and all are recorded once one recovers.
func TestDeathsWaitForADevice(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "not there yet")
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // a file, where a folder is needed
		t.Fatal(err)
	}
	d := fileAt("f/", filepath.Join(dir, "audit.log"))
	r := newReplica(t, d)
	r.do(&fsm.PurgeDead{})
	failed := make(chan string, 100)
	r.startRecorder(Config{Report: func(path string, err error) {
		if err != nil {
			failed <- path
		}
	}}, true, 200*time.Millisecond)
	r.revoke("r", r.createTree(0, 20))
	<-failed
	if n := r.waiting(); n != 21 {
		t.Fatalf("%d deaths wait, want 21: none has been recorded", n)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all dead tokens are purged", func() bool { return r.waiting() == 0 })
	if got := countDeaths(t, read(t, d.Options["file_path"])); len(got) != 21 {
		t.Errorf("%d records, want 21", len(got))
	}
}

// A follower takes over from a leader whose devices fail. Each node has its own standard output.
func TestFollowerTakesOverRecording(t *testing.T) {
	t.Parallel()
	r := newReplica(t, fileAt("f/", "stdout"))
	r.do(&fsm.PurgeDead{})
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("no /dev/full")
	}
	t.Cleanup(func() { full.Close() })
	good, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { good.Close() })
	r.startRecorder(Config{Stdout: full}, true, time.Hour)
	r.startRecorder(Config{Stdout: good}, false, 300*time.Millisecond)
	r.revoke("r", r.createTree(0, 2500))
	eventually(t, "all dead tokens are purged", func() bool { return r.waiting() == 0 })
	if got := countDeaths(t, read(t, good.Name())); len(got) != 2501 {
		t.Errorf("%d records, want 2501", len(got))
	}
}

func TestWriteAllNeedsADevice(t *testing.T) {
	if New(Config{}).WriteAll([]*Record{sample("request")}) == nil {
		t.Error("WriteAll succeeded without devices")
	}
}

// Each record has its own datagram. One that is too large is shortened, so that it does not block
// later ones.
func TestDatagrams(t *testing.T) {
	t.Parallel()
	c := listenPacket(t, "udp", "127.0.0.1:0")
	d := socketAt("s/", "udp", c.LocalAddr().String())
	failed := make(chan error, 8)
	broker := newBroker(t, Config{Report: func(_ string, err error) { failed <- err }}, d)
	long := map[string]string{"a": strings.Repeat("<", 20_000)} // JSON escapes "<" to six bytes
	answer := sample("response")
	answer.Response.Auth.Locks = []string{long["a"]} // the server limits their names
	mustWrite(t, broker, answer)
	if err := broker.WriteAll([]*Record{deathRecord(token.Calendar{}, &fsm.TokenDeath{Token: token.Record{Accessor: "new-accessor", Meta: long}}), sample("request")}); err != nil {
		t.Fatal(err)
	}
	if len(failed) > 0 {
		t.Errorf("reported as a device that fails: %v", <-failed)
	}
	for _, path := range [][]string{{"response", "auth"}, {"auth"}, nil} {
		es := entries(t, nextDatagram(t, c))
		if len(es) != 1 {
			t.Fatalf("%d records in a datagram, want 1", len(es))
		}
		if path != nil {
			auth := at(es[0], path...).(map[string]any)
			if auth["accessor"] != Hash(d.Salt, "new-accessor") || !strings.Contains(fmt.Sprint(auth["metadata"]), "left") {
				t.Errorf("got %v", auth)
			}
		}
	}
}
