package failure

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/plugintest"
)

// testAbandonedRequests lets clients hang up after their user exists, and before the plugin answers.
func testAbandonedRequests(t *testing.T, c *pluginCluster) {
	outside, requests := c.mountEngine("abandoned"), repeats(6, 50)
	for _, revokeFirst := range []bool{false, true} {
		token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": "abandoned"})
		ctx, hangUp := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for i := range requests {
			clients.Go(func() { c.node(i).Call(ctx, "GET", fmt.Sprintf("abandoned/creds/r%d?fault=hold", i), token, nil) })
		}
		c.awaitHeld(outside, requests)
		hangUp()
		clients.Wait()
		if got := len(outside.Users()); got != requests {
			t.Fatalf("got %d users, want %d", got, requests)
		}
		c.AwaitVoters(len(c.Nodes)) // its requests give each node the time to notice
		if !revokeFirst {
			outside.Release()
			c.Await("each user has a lease", func() bool { return len(c.leasedRoles("abandoned")) == requests })
		}
		c.Write("auth/token/revoke", map[string]any{"token": token})
		outside.Release()
		c.Await("the users are gone", func() bool { return len(outside.Users()) == 0 })
	}
	if listed := c.listedRequests("abandoned"); len(listed) > 0 {
		t.Errorf("got the unanswered intents %v, want none", listed)
	}
	t.Logf("%d abandoned requests", 2*requests)
}

// testRestoreOfARunningRequest restores a state in which a request had only its intent. Its lease is a later one, so
// the restore must revoke it.
func testRestoreOfARunningRequest(t *testing.T, c *pluginCluster) {
	outside, nd, dir := c.mountEngine("restored"), c.Nodes[0], t.TempDir()
	backup := filepath.Join(dir, "backup")
	c.Write("sys/storage/raft/archive/config", map[string]any{"storage_type": "local", "path_prefix": c.archive})
	for _, source := range []string{"backup", "moment"} {
		request := c.callInBackground(nd, "GET", "restored/creds/"+source+"?fault=hold", nil)
		c.awaitHeld(outside, 1)
		c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", backup)
		moment := c.Write("sys/grove/check", nil).Body["data"].(map[string]any)["index"]
		outside.Release()
		if r := request(); r.Status != 200 {
			t.Fatalf("got %d %s, want credentials", r.Status, r.Raw)
		}
		if source == "backup" {
			c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "restore", backup)
		} else {
			c.Write("sys/storage/raft/archive/restore", map[string]any{"index": moment})
		}
		c.Await("the user is gone after the restore of the "+source, func() bool { return len(outside.Users()) == 0 })
	}
}

// leasedRoles returns the roles of a mount that have a live lease.
func (c *pluginCluster) leasedRoles(mount string) map[string]bool {
	r, _ := e2etest.Call(c.Nodes[0], "LIST", "sys/leases/lookup/"+mount+"/creds", c.Root, nil) // empty after an error
	data, _ := r.Body["data"].(map[string]any)
	keys, _ := data["keys"].([]any)
	roles := map[string]bool{}
	for _, key := range keys {
		roles[strings.TrimSuffix(key.(string), "/")] = true
	}
	return roles
}

// TestPluginUsersThroughKills kills plugins, owners and leaders under load. Each request has a role of its own, which
// is part of the names of its user and its lease.
func TestPluginUsersThroughKills(t *testing.T) {
	t.Parallel()
	c := startWithPlugin(t)
	outside, databaseUsers := c.mountEngine("killed"), c.mountDatabase("sql")
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"killed", "sql"}})
	var roles, issued atomic.Int64
	nextCredentials := func(fault string) string { return fmt.Sprintf("killed/creds/r%d?fault=%s", roles.Add(1), fault) }

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	issueForEver := func(nd *grovetest.Node, path func() string) {
		for ; ctx.Err() == nil; task.Sleep(ctx, 20*time.Millisecond) {
			if r, _ := e2etest.Call(nd, "GET", path(), token, nil); r.Status == 200 { // the status is 0 after an error
				issued.Add(1)
			}
		}
	}
	for _, nd := range c.Nodes {
		clients.Go(func() { issueForEver(nd, func() string { return nextCredentials("20ms") }) })
		if *pluginsFull { // the user of an interrupted request stays for two minutes
			clients.Go(func() { issueForEver(nd, func() string { return "sql/creds/app" }) })
		}
	}

	kills, longest := repeats(3, 50), time.Duration(0)
	for i := range kills {
		p, before := c.processOf("killed"), issued.Load()
		c.Await("the clients get on", func() bool { return issued.Load() > before+10 })
		// At least this request has made its user when the kill comes. It enters at the owner or beside it in turn.
		entrance := c.node(slices.Index(c.Nodes, p.owner) + i/3%2)
		clients.Go(func() { e2etest.Call(entrance, "GET", nextCredentials("hold"), token, nil) })
		c.awaitHeld(outside, 1)
		switch i % 3 {
		case 0:
			syscall.Kill(p.pid, syscall.SIGKILL)
			c.Await("the plugin ends", func() bool { return hasEnded(p.pid) })
		case 1:
			syscall.Kill(p.pid, syscall.SIGSTOP) // it cannot end by itself
			longest = max(longest, c.killWithPlugins(p.owner, i/6%2 == 1))
		case 2:
			longest = max(longest, c.killWithPlugins(c.AwaitLeader(), false))
		}
		outside.Release()
		c.AwaitVoters(len(c.Nodes))
	}
	stop()
	clients.Wait()
	wantWithin(t, "the longest life of a plugin after its server's", longest, 2*time.Second)

	made := len(outside.Users())
	c.wantUsersExplained(outside, "killed")
	c.Write("auth/token/revoke", map[string]any{"token": token})
	c.wantUsersExplained(outside, "killed") // no lease is left, so only those with an intent may stay
	c.Await("the users of the database are gone", func() bool { return len(databaseUsers.Users()) == 0 })
	left := len(outside.Users())
	if left == 0 {
		t.Error("no user is left, want those of the requests that their plugin has not answered")
	}
	t.Logf("%d kills, %d answered requests, %d users of the engine, %d of them with one of %d intents",
		kills, issued.Load(), made, left, len(c.listedRequests("killed")))
	if err := c.compareStates(); err != nil {
		t.Error(err)
	}
}

// killWithPlugins kills and restarts a node, and returns for how long its plugins have lived on. With takeover, the
// node stays away until another one serves the mount.
func (c *pluginCluster) killWithPlugins(nd *grovetest.Node, takeover bool) time.Duration {
	c.T.Helper()
	plugins, begin := childrenOf(nd), time.Now()
	nd.Kill()
	for _, pid := range plugins {
		c.Await(fmt.Sprintf("the plugin %d ends with %s", pid, nd.Name), func() bool { return hasEnded(pid) })
	}
	took := time.Since(begin)
	if takeover {
		c.AwaitStatus(200, c.node(slices.Index(c.Nodes, nd)+1), "GET", "killed/process", c.Root, nil)
	}
	c.Restart(nd)
	return took
}

// wantUsersExplained waits until each user has a live lease or a listed intent. No request may have made two users.
func (c *pluginCluster) wantUsersExplained(outside plugintest.Outside, mount string) {
	c.T.Helper()
	var unexplained []string
	err := grovetest.Await(c.T.Context(), "each user has a lease or an intent", func() bool {
		leased, listed, seen := c.leasedRoles(mount), c.listedRequests(mount), map[string]bool{}
		unexplained = nil
		for _, name := range outside.Users() {
			role, _, _ := strings.Cut(name, "-")
			if seen[role] {
				c.T.Fatalf("the request for the role %s has made two users", role)
			}
			seen[role] = true
			if u, err := outside.User(name); err == nil && !leased[role] && !listed[u.RequestID] {
				unexplained = append(unexplained, name)
			}
		}
		return unexplained == nil
	})
	if err != nil {
		c.T.Fatalf("%v; %d have neither, such as %s", err, len(unexplained), unexplained[0])
	}
}
