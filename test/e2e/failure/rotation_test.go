package failure

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// keyRequests are a read, a gateway's check and a write.
var keyRequests = []struct{ method, path string }{
	{"GET", "auth/token/lookup-self"},
	{"GET", "sys/grove/authorize?path=app/shop/orders&capability=read"},
	{"POST", "auth/token/renew-self"},
}

// keyClients send requests to all nodes, each with the key that it has been given.
type keyClients struct {
	*cluster
	keys   []atomic.Pointer[string]
	served []atomic.Int64
	dying  atomic.Pointer[grovetest.Node] // may fail to answer
	stop   atomic.Bool
}

func (k *keyClients) run(client int) {
	for i := client; !k.stop.Load(); i++ {
		nd, r := k.Nodes[i%len(k.Nodes)], keyRequests[i/len(k.Nodes)%len(keyRequests)]
		if nd == k.dying.Load() {
			continue
		}
		switch a, err := e2etest.Call(nd, r.method, r.path, *k.keys[client].Load(), nil); {
		case a.Status == http.StatusOK:
			k.served[client].Add(1)
		case err == nil || nd != k.dying.Load():
			k.T.Errorf("client %d: %s %s on %s: %d %s, error %v", client, r.method, r.path, nd.Name, a.Status, a.Raw, err)
			return
		}
	}
}

// awaitRound waits until every client has sent each kind of request to each node.
func (k *keyClients) awaitRound() {
	for client := range k.served {
		want := k.served[client].Load() + int64(len(k.Nodes)*len(keyRequests)) + 1
		k.Await("the clients get on", func() bool { return k.served[client].Load() >= want || k.T.Failed() })
	}
}

// switchTo hands a key to the clients one after the other, so that both keys are in use meanwhile.
func (k *keyClients) switchTo(key string) {
	for client := range k.keys {
		k.awaitRound()
		k.keys[client].Store(&key)
	}
	k.awaitRound()
}

// TestRotationThroughLeaderKills rotates a key while clients use it, and kills the leader during each
// rotation. No request may be refused, and each rotation must happen once.
func TestRotationThroughLeaderKills(t *testing.T) {
	t.Parallel()
	const clients, rotations = 3, 3
	c := start(t, 3)
	c.Write("sys/policies/acl/shop", map[string]any{"policy": `
path "app/shop/*" { capabilities = ["read"] }
path "sys/grove/keys/rotate-self" { capabilities = ["update"] }`})
	c.AwaitStatus(204, c.Nodes[0], "POST", "auth/token/roles/key", c.Root, map[string]any{"key_prefix": "acme_live_", "allowed_policies": "shop"})
	key := c.Write("auth/token/create/key", nil).Text("auth", "client_token")

	k := &keyClients{cluster: c, keys: make([]atomic.Pointer[string], clients), served: make([]atomic.Int64, clients)}
	var running sync.WaitGroup
	defer running.Wait()
	defer k.stop.Store(true)
	for client := range clients {
		k.keys[client].Store(new(key))
		running.Go(func() { k.run(client) })
	}
	for i := range rotations {
		k.awaitRound()
		leader := c.AwaitLeader()
		k.dying.Store(leader)
		var killing sync.WaitGroup
		killing.Go(func() { leader.Kill() })
		a := c.sendAndReplay(i, key, "POST", "sys/grove/keys/rotate-self", `{"overlap":"1h"}`, fmt.Sprint("rotation-", i))
		if killing.Wait(); a.Status != http.StatusOK {
			t.Fatalf("rotation %d: %d %s", i, a.Status, a.Raw)
		}
		previous := key
		key = a.Text("auth", "client_token")
		k.switchTo(key)
		c.Restart(leader)
		c.AwaitStatus(200, leader, "GET", "auth/token/lookup-self", previous, nil)
		c.Expect(204, leader, "POST", "auth/token/revoke-self", previous, nil)
		for _, nd := range c.Nodes {
			c.Expect(403, nd, "GET", "auth/token/lookup-self", previous, nil)
		}
	}
	k.stop.Store(true)
	running.Wait()
	c.expectOverlapEndsOnTime(key)
}

// expectOverlapEndsOnTime rotates a key and kills the leader. The nodes share the clock of the test,
// so the previous key must work for each request that is answered before the end of the overlap, and
// for none that is sent after it.
func (c *cluster) expectOverlapEndsOnTime(previous string) {
	leader := c.AwaitLeader()
	a := c.Expect(200, leader, "POST", "sys/grove/keys/rotate-self", previous, map[string]any{"overlap": "2s"})
	end, err := time.Parse(time.RFC3339Nano, a.Text("data", "previous_key_expire_time"))
	if err != nil {
		c.T.Fatal(err)
	}
	leader.Kill()
	var accepted, refused int
	for i := 0; refused < len(c.Nodes)*len(keyRequests); i++ {
		nd, r, sent := c.Nodes[i%len(c.Nodes)], keyRequests[i/len(c.Nodes)%len(keyRequests)], time.Now()
		if nd == leader {
			continue
		}
		switch got, err := e2etest.Call(nd, r.method, r.path, previous, nil); {
		case got.Status == http.StatusOK && sent.Before(end):
			accepted++
		case (got.Status == http.StatusUnauthorized || got.Status == http.StatusForbidden) && !time.Now().Before(end):
			refused++
			c.Expect(200, nd, r.method, r.path, a.Text("auth", "client_token"), nil)
		default:
			c.T.Fatalf("%s %s, sent %s after the end of the overlap: %d %s, error %v", r.method, r.path, sent.Sub(end), got.Status, got.Raw, err)
		}
	}
	c.T.Logf("the previous key was accepted %d times before its end, and refused %d times after it", accepted, refused)
}
