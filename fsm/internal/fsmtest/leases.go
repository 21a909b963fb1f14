package fsmtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// EnableLeaseMount enables a mount of a lease engine.
func (b *Fixture) EnableLeaseMount(path string) mount.Mount {
	b.Helper()
	b.Next++
	mt := mount.Mount{Path: path, Type: "webhook", Accessor: fmt.Sprintf("webhook_%d", b.Next), UUID: fmt.Sprintf("uuid-%d", b.Next)}
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: mt})
	return mt
}

func (b *Fixture) Draft(mt mount.Mount, owner token.Hash, name, resource string) (core.Transact, leases.LeaseDraft) {
	step := core.Transact{Caller: b.As(owner), Mount: mt.Path, UUID: mt.UUID}
	return step, leases.LeaseDraft{ID: mt.Path + name, TTL: time.Hour, MaxTTL: 2 * time.Hour, Renewable: true, Resource: resource, Data: []byte("sealed")}
}

// IssueLease issues a lease in one step and returns its ID.
func (b *Fixture) IssueLease(mt mount.Mount, owner token.Hash, name, resource string) string {
	b.Helper()
	step, d := b.Draft(mt, owner, name, resource)
	b.MustApply(&leases.IssueLease{Step: step, Draft: d})
	return d.ID
}

// IssueLeases issues leases in one entry.
func (b *Fixture) IssueLeases(mt mount.Mount, owner token.Hash, names ...string) (ids []string) {
	b.Helper()
	var commands []core.Command
	for _, name := range names {
		step, d := b.Draft(mt, owner, name, "")
		commands, ids = append(commands, &leases.IssueLease{Step: step, Draft: d}), append(ids, d.ID)
	}
	b.ApplyEntry(commands...)
	b.WantLeasesAlive(true, ids...)
	return ids
}

// BeginLease creates an intent and returns its ID.
func (b *Fixture) BeginLease(mt mount.Mount, owner token.Hash, name string) string {
	b.Helper()
	step, d := b.Draft(mt, owner, name, "")
	b.MustApply(&leases.BeginLease{Step: step, Draft: d})
	return d.ID
}

func (b *Fixture) WantLeasesAlive(alive bool, ids ...string) {
	b.Helper()
	for _, id := range ids {
		if _, ok := leases.Of(b.M).Get(id, b.At); ok != alive {
			b.Errorf("lease %s alive %v, want %v", id, ok, alive)
		}
	}
}

// WantDue expects exactly these revocations to be due, in this order.
func (b *Fixture) WantDue(want ...string) {
	b.Helper()
	if got := b.DueRevocations(); !slices.Equal(got, want) {
		b.Errorf("due are %q, want %q", got, want)
	}
}

// DueRevocations returns the IDs of the due revocations, in order.
func (b *Fixture) DueRevocations() (ids []string) {
	leases.Of(b.M).DueRevocations(b.At, func(r leases.LeaseRevocation) bool {
		ids = append(ids, r.ID)
		return true
	})
	return ids
}

func (b *Fixture) FinishRevocation(id string) {
	b.Helper()
	r, ok := leases.Of(b.M).Revocation(id)
	if !ok {
		b.Fatalf("no revocation of %s", id)
	}
	b.MustApply(&leases.FinishRevocation{ID: id, Turn: r.Revocation.Turn})
}

// Numbered returns n names with a common prefix, in sorted order.
func Numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s%04d", prefix, i))
	}
	return names
}
