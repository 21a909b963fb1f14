package revoker

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
)

// addNamespace creates a namespace with a mount at n/, and returns the function that queues a lease of it.
func (p *testReplica) addNamespace(parent, id namespace.ID) (enqueue func(name string)) {
	in := func(id namespace.ID, c fsm.Command) {
		if id != namespace.Root {
			c, _ = fsm.NewInNamespace(id, c)
		}
		p.must(c)
	}
	name := string(id)
	in(parent, &fsm.CreateNamespace{
		ID: id, Name: name, Default: policy.Policy{Name: policy.Default},
		TokenStore: mount.Mount{Path: "auth/token/", Type: "token", UUID: "t" + name, Accessor: "t" + name},
	})
	in(id, &fsm.EnableMount{Caller: p.caller(), Mount: mount.Mount{Path: "n/", Type: "fake", UUID: name, Accessor: name}})
	return func(lease string) {
		in(id, &fsm.IssueLease{
			Step:  fsm.Transact{Caller: p.caller(), Mount: "n/", UUID: name},
			Draft: fsm.LeaseDraft{ID: "n/" + lease, TTL: time.Hour, MaxTTL: time.Hour},
		})
		in(id, &fsm.RevokeLease{Caller: p.caller(), ID: "n/" + lease})
	}
}

func TestSilentServicesOfATeamDelayNoOtherTeam(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const red, dev, blue = "000000000000000a", "000000000000000b", "000000000000000c"
		p := newSerialReplica(t)
		p.must(&fsm.SetClusterVersion{Version: fsm.NamespaceVersion})
		for _, enqueue := range []func(string){p.addNamespace(namespace.Root, red), p.addNamespace(red, dev)} {
			for i := range 50 {
				enqueue(fmt.Sprintf("silent%d/x", i))
			}
		}
		enqueue := p.addNamespace(namespace.Root, blue)
		for i := range 50 {
			enqueue(fmt.Sprintf("quick%d/x", i))
		}
		var silent, quick atomic.Int64
		e := &pooled{fake: &fake{do: func(ctx context.Context, l *engine.Lease) error {
			if strings.Contains(l.ID, "quick") {
				quick.Add(1)
				return nil
			}
			silent.Add(1)
			<-ctx.Done()
			return ctx.Err()
		}}}
		runFor(t, 10*time.Second, p, e, Limits{Concurrency: 2 * teamShare})
		if silent.Load() != 2 || quick.Load() != 50 {
			t.Errorf("got %d silent calls and %d of the other team, want 2 and 50", silent.Load(), quick.Load())
		}
	})
}
