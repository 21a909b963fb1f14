package cluster_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/harness"
)

// startOutsideNode starts a node that is in no cluster.
func startOutsideNode(t *testing.T, id string, join cluster.Join) *cluster.Node {
	t.Helper()
	n, err := cluster.Open(cluster.Config{DataDir: t.TempDir(), NodeID: id, ClusterAddr: "127.0.0.1:0", Multiplier: 2, Join: join, Tune: cluster.Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// checkJoins has a node join through the API of a member.
func checkJoins(t *testing.T, n *cluster.Node, api, token string) {
	t.Helper()
	retryChange(t, n.ID()+" joins", func() error { return n.Join(ctx, api, token, false) })
}

// checkRefused checks that a join fails with Invalid and the given text.
func checkRefused(t *testing.T, what, want string, join func() error) {
	t.Helper()
	var err error
	var e *fsm.Error
	harness.Await(t, what+" gets an answer", func() bool {
		err = join()
		return !errors.As(err, &e) || e.Code != fsm.Unavailable
	})
	if !errors.As(err, &e) || e.Code != fsm.Invalid || !strings.Contains(e.Message, want) {
		t.Errorf("%s: %v, want Invalid with %q", what, err, want)
	}
}

// waitForMembership waits until n answers consistent reads.
func waitForMembership(t *testing.T, n *cluster.Node) {
	t.Helper()
	harness.Await(t, "the node that joined serves", func() bool { return n.Barrier(ctx) == nil })
}

func TestJoinTokens(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	api := c.Nodes[0].API()
	text := c.JoinToken(time.Hour)
	n := startOutsideNode(t, "a", cluster.Join{})
	checkRefused(t, "nothing", "nothing that lets it in", func() error { return n.Join(ctx, api, "", false) })
	checkRefused(t, "not a token", "malformed join token", func() error { return n.Join(ctx, api, "hvs.secret", false) })
	checkJoins(t, n, api, text)
	waitForMembership(t, n)
	checkRefused(t, "a used token", "used already", func() error { return startOutsideNode(t, "b", cluster.Join{}).Join(ctx, api, text, false) })
	text = c.JoinToken(time.Hour)
	checkRefused(t, "the ID of a member", "member already", func() error { return startOutsideNode(t, "a", cluster.Join{}).Join(ctx, api, text, false) })
	b := startOutsideNode(t, "b", cluster.Join{})
	harness.Await(t, "it has credentials, and is cut off before it is a member", func() bool { return b.Enroll(ctx, api, text) == nil })
	// The other node's refused attempt has not consumed the token.
	checkJoins(t, b, api, text)
	waitForMembership(t, b)
	unknown, _, err := c.Nodes[0].MintJoinToken()
	if err != nil {
		t.Fatal(err)
	}
	before := c.Nodes[0].Status().Applied
	checkRefused(t, "a token that the cluster does not know", "unknown, or its time is over", func() error { return startOutsideNode(t, "c", cluster.Join{}).Join(ctx, api, unknown, false) })
	if after := c.Nodes[0].Status().Applied; after > before+2 {
		t.Logf("a stranger's token: index %d to %d", before, after)
	}
	short := c.JoinToken(time.Millisecond)
	harness.Await(t, "the token's time is over", func() bool {
		err := startOutsideNode(t, "d", cluster.Join{}).Join(ctx, api, short, false)
		return err != nil && strings.Contains(err.Error(), "its time is over")
	})
}

// TestMembersDoNotJoin: a member refuses Join without contacting the address or changing its data
// directory, even with a token from a copy of its own cluster.
func TestMembersDoNotJoin(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	n := c.Nodes[0]
	var asked atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer other.Close()
	read := func() (all string) {
		for _, name := range []string{"grove.json", "credentials.json"} {
			b, err := os.ReadFile(filepath.Join(n.Dir(), name))
			if err != nil {
				t.Fatal(err)
			}
			all += string(b)
		}
		return all
	}
	before := read()
	for _, api := range []string{other.URL, n.API()} {
		err := n.Join(ctx, api, c.JoinToken(time.Hour), true)
		var e *fsm.Error
		if !errors.As(err, &e) || e.Code != fsm.Invalid || !strings.Contains(e.Message, "in a cluster already") {
			t.Errorf("joining %s: %v", api, err)
		}
	}
	if asked.Load() != 0 || read() != before {
		t.Errorf("%d questions were sent; the files changed: %v", asked.Load(), read() != before)
	}
}

// TestFailedJoinChangesNothing: a refused node stores no setting of the attempt and follows no
// redirect.
func TestFailedJoinChangesNothing(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer inner.Close()
	outer := httptest.NewServer(http.RedirectHandler(inner.URL, http.StatusFound))
	defer outer.Close()
	dir := t.TempDir()
	n, err := cluster.Open(cluster.Config{DataDir: dir, NodeID: "a", ClusterAddr: "127.0.0.1:0", Join: cluster.Join{Key: harness.Key}, Tune: cluster.Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	var e *fsm.Error
	if err := n.Join(ctx, outer.URL, "", true); !errors.As(err, &e) || e.Code != fsm.Unavailable {
		t.Errorf("joining through a redirect: %v, want Unavailable", err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "grove.json"))
	if err != nil || strings.Contains(string(b), "non_voter") {
		t.Errorf("the identity is %s, %v", b, err)
	}
	if asked.Load() != 0 {
		t.Errorf("%d redirects were followed", asked.Load())
	}
}

// TestJoinByItself: retry_join with a token in the configuration; then a restart without it.
func TestJoinByItself(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	// Reserve the address, so that it stays free while the node is down.
	free, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	cfg := cluster.Config{
		DataDir: t.TempDir(), NodeID: "a", ClusterAddr: fmt.Sprintf("127.0.0.1:%d", free), Multiplier: 2, Tune: cluster.Tuning{NoGossip: true},
		Join: cluster.Join{Addresses: []string{c.Nodes[0].API()}, Token: c.JoinToken(time.Hour)},
	}
	for range 2 {
		n, err := cluster.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		waitForMembership(t, n)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Join.Token = ""
	}
}

// TestJoinTokenOfAnother: a node refuses a cluster that its token does not name, and the token
// stays valid.
func TestJoinTokenOfAnother(t *testing.T) {
	t.Parallel()
	a := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	b := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	text := a.JoinToken(time.Hour)
	n := startOutsideNode(t, "x", cluster.Join{})
	err := n.Join(ctx, b.Nodes[0].API(), text, false)
	if err == nil || !strings.Contains(err.Error(), "does not show the authority that the join token names") {
		t.Errorf("the token of another cluster: %v", err)
	}
	checkJoins(t, n, a.Nodes[0].API(), text)
}

func TestClusterKeys(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	api := c.Nodes[0].API()
	other := startOutsideNode(t, "a", cluster.Join{Key: strings.Repeat("x", 40)})
	if err := other.Join(ctx, api, "", false); err == nil || !strings.Contains(err.Error(), "does not prove the cluster key") {
		t.Errorf("another key: %v", err)
	}
	none := harness.Start(t, harness.Options{Nodes: 1, NoKey: true})
	n := startOutsideNode(t, "a", cluster.Join{Key: harness.Key})
	if err := n.Join(ctx, none.Nodes[0].API(), "", false); err == nil || !strings.Contains(err.Error(), "does not prove the cluster key") {
		t.Errorf("a member without a key: %v", err)
	}
	checkJoins(t, n, api, "")
	waitForMembership(t, n)
	checkRefused(t, "the ID of a member", "member already", func() error {
		return startOutsideNode(t, "a", cluster.Join{Key: harness.Key}).Join(ctx, api, "", false)
	})
	if _, err := cluster.Open(cluster.Config{DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Join: cluster.Join{Key: "short"}}); err == nil || !strings.Contains(err.Error(), "at least 32") {
		t.Errorf("a short key: %v", err)
	}
	if _, err := cluster.Open(cluster.Config{DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Join: cluster.Join{Token: "bad"}}); err == nil || !strings.Contains(err.Error(), "malformed join token") {
		t.Errorf("a bad token: %v", err)
	}
}

// TestSecretsStayOnDisk: neither log nor snapshot holds a key or a join token.
func TestSecretsStayOnDisk(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NoKey: true, Tune: cluster.Tuning{SnapshotThreshold: 1, SnapshotInterval: 50 * time.Millisecond}})
	text := c.JoinToken(time.Hour)
	n := startOutsideNode(t, "a", cluster.Join{})
	checkJoins(t, n, c.Nodes[0].API(), text)
	waitForMembership(t, n)
	dir := c.Nodes[0].Dir()
	c.Nodes[0].Kill()
	own, err := cluster.Secrets(dir, text)
	if err != nil || len(own) < 3 {
		t.Fatalf("%d secrets, %v", len(own), err)
	}
	files := 0
	err = filepath.WalkDir(dir, func(name string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "credentials.json" {
			return err
		}
		b, err := os.ReadFile(name)
		files++
		for _, s := range own {
			if strings.Contains(string(b), string(s)) {
				t.Errorf("%s holds a secret", name)
			}
		}
		return err
	})
	if err != nil || files < 2 {
		t.Errorf("%d files, %v", files, err)
	}
}
