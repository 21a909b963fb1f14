package lastuse

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// fakeCluster is one machine that the collectors of several nodes share.
type fakeCluster struct {
	t       *testing.T
	mu      sync.Mutex
	machine *fsm.Machine
	leader  *Collector
	nodes   []*Collector
	tokens  []token.Hash
}

func newFakeCluster(t *testing.T, tokens int) *fakeCluster {
	c := &fakeCluster{t: t, machine: fsm.New()}
	root := token.Record{Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}}
	c.apply(&fsm.Initialize{ClusterID: "c", Root: root, Policies: []policy.Policy{{Name: policy.Default}}})
	c.apply(&fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	for i := range tokens {
		h := token.Hash{byte(i), byte(i >> 8), 5: byte(i), 6: byte(i >> 8), 7: 1}
		c.tokens = append(c.tokens, h)
		c.apply(&fsm.CreateToken{Caller: fsm.Caller{Token: root.Hash, Epoch: 1}, Token: token.Record{
			Hash: h, Accessor: token.Accessor(fmt.Sprint(i)), Type: token.Service, Path: "auth/token/create", TTL: 24 * time.Hour,
		}})
	}
	return c
}

func now() token.Instant { return token.InstantOf(time.Now()) }

func (c *fakeCluster) view(f func(*fsm.Machine)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.machine)
}

func (c *fakeCluster) apply(cmd fsm.Command) {
	kind, body, encodeErr := fsm.EncodeCommand(cmd)
	entry := fsm.AppendEntry(nil, fsm.Entry{At: now(), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}})
	c.view(func(m *fsm.Machine) {
		rs, err := m.Apply(m.Index()+1, entry)
		if err = errors.Join(encodeErr, err); err != nil || rs[0].Code != 0 {
			c.t.Fatalf("applying %T: %+v, %v", cmd, rs, err)
		}
	})
}

func (c *fakeCluster) currentLeader() (leader *Collector) {
	c.view(func(*fsm.Machine) { leader = c.leader })
	return leader
}

func (c *fakeCluster) newNode() (n *Collector) {
	n = New(Config{
		Logger: hclog.NewNullLogger(), Interval: time.Minute, View: c.view,
		Leading: func() bool { return c.currentLeader() == n },
		Propose: func(_ context.Context, cmd fsm.Command) (fsm.Result, error) { c.apply(cmd); return fsm.Result{}, nil },
		Report: func(ctx context.Context, body []byte) error {
			_, err := c.currentLeader().ServeReport(ctx, body)
			return err
		},
		Gather: func(ctx context.Context) {
			for _, other := range c.nodes {
				if other != n {
					other.ServeGather(ctx, nil)
				}
			}
		},
	})
	c.nodes = append(c.nodes, n)
	return n
}

// wantState checks the log index, and that every token has a use of the last five minutes.
func (c *fakeCluster) wantState(maxIndex uint64) {
	c.t.Helper()
	c.view(func(m *fsm.Machine) {
		if m.Index() > maxIndex {
			c.t.Fatalf("the log is at index %d, want at most %d", m.Index(), maxIndex)
		}
		for i, h := range c.tokens {
			if age := now().Sub(m.Tokens().Status(h, 0).LastUsed); age > 5*time.Minute {
				c.t.Fatalf("the last use of token %d is %s old, want at most 5m", i, age)
			}
		}
	})
}

func TestOneBatchAMinuteIsAccurateToFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 10)
		nodes, start := []*Collector{c.newNode(), c.newNode(), c.newNode()}, c.machine.Index()
		c.leader = nodes[0]
		for _, n := range nodes {
			go n.Run(t.Context())
		}
		go c.leader.WriteBatches(t.Context())
		synctest.Wait()
		for second := 1; second < 1200; second++ {
			<-time.After(time.Second)
			nodes[second%3].Record(c.tokens[second%10], now())
			if second > 120 {
				c.wantState(start + uint64(second/60))
			}
		}
	})
}

// TestUseIsInTheLogWithinAMinute uses a new token in every second at a follower, whose reports are
// out of phase with the leader's batches. The leader changes just before a batch is due.
func TestUseIsInTheLogWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 300)
		first, next, follower := c.newNode(), c.newNode(), c.newNode()
		c.leader = first
		leadership, resign := context.WithCancel(t.Context())
		defer resign()
		go first.WriteBatches(leadership)
		<-time.After(5500 * time.Millisecond)
		go follower.Run(t.Context())
		for second, h := range c.tokens {
			follower.Record(h, now())
			<-time.After(time.Second)
			if second == 170 {
				resign()
				c.view(func(*fsm.Machine) { c.leader = next })
				go next.WriteBatches(t.Context())
			}
			synctest.Wait()
			c.view(func(m *fsm.Machine) {
				if second >= 59 && m.Tokens().Status(c.tokens[second-59], 0).LastUsed == 0 {
					t.Fatalf("the use of second %d is not in the log a minute later", second-59)
				}
			})
		}
	})
}

func TestUsesOutliveTheLeaderThatReceivedThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, fsm.MaxUses+1)
		follower, next, start := c.newNode(), c.newNode(), c.machine.Index()
		c.leader = c.newNode() // never writes its batch
		go follower.Run(t.Context())
		<-time.After(time.Second) // reports and batches do not coincide
		go next.Run(t.Context())
		for _, h := range c.tokens {
			follower.Record(h, now())
		}
		<-time.After(45 * time.Second)
		c.view(func(*fsm.Machine) { c.leader = next })
		go next.WriteBatches(t.Context())
		<-time.After(4 * time.Minute)
		c.wantState(start + 2) // one batch in two parts
		synctest.Wait()
		for i := range shards {
			if n := len(follower.prune(&follower.shards[i])); n > 0 {
				t.Fatalf("%d uses remain in shard %d, want 0", n, i)
			}
		}
	})
}
