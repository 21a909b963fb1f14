package cluster_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/harness"
)

// startOutsideNode starts a node that is in no cluster.
func startOutsideNode(t *testing.T, id string, join cluster.Join) *cluster.Node {
	t.Helper()
	return openNode(t, cluster.Config{NodeID: id, Join: join})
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
	harness.Await(t, what+" gets an answer", func() bool {
		err = join()
		return !isRefusal(err, fsm.Unavailable, "")
	})
	if !isRefusal(err, fsm.Invalid, want) {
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
	c := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	api := c.Nodes[0].API()
	text := c.JoinToken(time.Hour)
	n := startOutsideNode(t, "a", cluster.Join{})
	checkRefused(t, "nothing", "no credentials to join", func() error { return n.Join(ctx, api, "", false) })
	checkRefused(t, "not a token", "malformed join token", func() error { return n.Join(ctx, api, "hvs.secret", false) })
	checkJoins(t, n, api, text)
	waitForMembership(t, n)
	checkRefused(t, "a used token", "used already", func() error { return startOutsideNode(t, "b", cluster.Join{}).Join(ctx, api, text, false) })
	text = c.JoinToken(time.Hour)
	checkRefused(t, "the ID of a member", "already a member", func() error { return startOutsideNode(t, "a", cluster.Join{}).Join(ctx, api, text, false) })
	b := startOutsideNode(t, "b", cluster.Join{})
	harness.Await(t, "it has credentials, and is cut off before it is a member", func() bool { return b.Enroll(ctx, api, text) == nil })
	// The other node's refused attempt has not consumed the token.
	checkJoins(t, b, api, text)
	waitForMembership(t, b)
	unknown, _, err := c.Nodes[0].MintJoinToken()
	if err != nil {
		t.Fatal(err)
	}
	checkRefused(t, "a token that the cluster does not know", "unknown or has expired", func() error { return startOutsideNode(t, "c", cluster.Join{}).Join(ctx, api, unknown, false) })
	short := c.JoinToken(time.Millisecond)
	harness.Await(t, "the token's time is over", func() bool {
		err := startOutsideNode(t, "d", cluster.Join{}).Join(ctx, api, short, false)
		return err != nil && strings.Contains(err.Error(), "has expired")
	})
}

// TestMembersDoNotJoin: a member refuses Join without contacting the address or changing its data
// directory, even with a token from a copy of its own cluster.
func TestMembersDoNotJoin(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	n := c.Nodes[0]
	var asked atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer other.Close()
	read := func() string { return readFile(t, n.Dir(), "grove.json") + readFile(t, n.Dir(), "credentials.json") }
	before := read()
	for _, api := range []string{other.URL, n.API()} {
		err := n.Join(ctx, api, c.JoinToken(time.Hour), true)
		if !isRefusal(err, fsm.Invalid, "already in a cluster") {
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
	n := openNode(t, cluster.Config{DataDir: dir, NodeID: "a", Join: cluster.Join{Key: harness.Key}})
	if err := n.Join(ctx, outer.URL, "", true); !isRefusal(err, fsm.Unavailable, "") {
		t.Errorf("joining through a redirect: %v, want Unavailable", err)
	}
	if b := readFile(t, dir, "grove.json"); strings.Contains(b, "non_voter") {
		t.Errorf("the identity is %s", b)
	}
	if asked.Load() != 0 {
		t.Errorf("%d redirects were followed", asked.Load())
	}
}

// TestJoinByItself: retry_join with a token in the configuration; then a restart without it.
func TestJoinByItself(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	// Reserve the address, so that it stays free while the node is down.
	free, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	cfg := cluster.Config{
		DataDir: t.TempDir(), NodeID: "a", ClusterAddr: fmt.Sprintf("127.0.0.1:%d", free),
		Join: cluster.Join{Addresses: []string{c.Nodes[0].API()}, Token: c.JoinToken(time.Hour)},
	}
	for range 2 {
		n := openNode(t, cfg)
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
	a := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	b := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	text := a.JoinToken(time.Hour)
	n := startOutsideNode(t, "x", cluster.Join{})
	checkError(t, n.Join(ctx, b.Nodes[0].API(), text, false), "does not present the CA that the join token names")
	checkJoins(t, n, a.Nodes[0].API(), text)
}

func TestClusterKeys(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	api := c.Nodes[0].API()
	other := startOutsideNode(t, "a", cluster.Join{Key: strings.Repeat("x", 40)})
	checkError(t, other.Join(ctx, api, "", false), "failed to authenticate with the cluster key")
	none := startWith(t, harness.Options{Nodes: 1, NoKey: true})
	n := startOutsideNode(t, "a", cluster.Join{Key: harness.Key})
	checkError(t, n.Join(ctx, none.Nodes[0].API(), "", false), "failed to authenticate with the cluster key")
	checkJoins(t, n, api, "")
	waitForMembership(t, n)
	checkRefused(t, "the ID of a member", "already a member", func() error {
		return startOutsideNode(t, "a", cluster.Join{Key: harness.Key}).Join(ctx, api, "", false)
	})
	checkOpenFails(t, cluster.Config{Join: cluster.Join{Key: "short"}}, "at least 32")
	checkOpenFails(t, cluster.Config{Join: cluster.Join{Token: "bad"}}, "malformed join token")
}

// TestSecretsStayOnDisk: neither log nor snapshot holds a key or a join token.
func TestSecretsStayOnDisk(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 1, NoKey: true, Tune: cluster.Tuning{SnapshotThreshold: 1, SnapshotInterval: 50 * time.Millisecond}})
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
	files, err := damage.Files(dir)
	if err != nil || len(files) < 3 {
		t.Errorf("files %q, %v", files, err)
	}
	for _, name := range files {
		content := readFile(t, name)
		for _, s := range own {
			if filepath.Base(name) != "credentials.json" && strings.Contains(content, string(s)) {
				t.Errorf("%s holds a secret", name)
			}
		}
	}
}
