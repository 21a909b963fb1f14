package revoker

import (
	"context"
	"slices"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
)

// movable is an engine that keeps its address in the storage, and records the addresses that Revoke calls.
type movable struct {
	fake
	addresses []string
}

func (m *movable) Addresses(rq *engine.Request, _ *engine.Lease) string {
	address, _ := rq.Storage.Find("address")
	return string(address)
}

func (m *movable) Revoke(ctx context.Context, rq *engine.Request, l *engine.Lease) error {
	rq.Storage.Find("password")
	m.addresses = append(m.addresses, m.Addresses(rq, l))
	return m.fake.Revoke(ctx, rq, l)
}

func TestAMoveDuringAnAttemptRepeatsIt(t *testing.T) {
	for changed, want := range map[string][]string{"address": {"", "new"}, "password": {""}} {
		t.Run(changed, func(t *testing.T) {
			p, m := newTestReplica(t), &movable{}
			m.do = func(ctx context.Context, _ *engine.Lease) error {
				_, err := p.Propose(ctx, &fsm.Transact{
					Caller: p.caller(), Mount: "a/", UUID: "ua/",
					Writes: []fsm.Write{{Kind: fsm.WritePut, Key: changed, Value: []byte("new")}},
				})
				return err
			}
			p.enqueue("a/", "x", "")
			stop := p.start(m, Limits{})
			p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
			stop()
			if !slices.Equal(m.addresses, want) {
				t.Errorf("Revoke has called %q, want %q", m.addresses, want)
			}
		})
	}
}
