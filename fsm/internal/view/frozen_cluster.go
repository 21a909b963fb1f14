package view

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// FrozenCluster is Cluster for an immutable copy of the state. Any goroutine may use and keep it.
type FrozenCluster struct{ frozenRoot }

type frozenRoot = FrozenScope

// OfFrozen returns the view of f.
func OfFrozen(f *core.Frozen) FrozenCluster { return FrozenCluster{FrozenScope{f, namespace.All}} }

// Root returns the view of the root scope.
func (v FrozenCluster) Root() FrozenScope { return v.In(namespace.Root) }

// Header returns the first snapshot row.
func (v FrozenCluster) Header() core.HeaderRow { return v.f.Header() }

// RootTokens returns the live tokens with the policy root.
func (v FrozenCluster) RootTokens(now token.Instant) (roots []token.Record) {
	return site.RootTokens(v.f, now)
}

// CountLocksOf returns the number of locks in force that a source has set as a holder.
func (v FrozenCluster) CountLocksOf(s *token.Source) uint64 { return incident.CountLocks(v.f, s) }

// PlanEnding returns the next steps that remove the credentials of an ended incident, none if it is finished.
func (v FrozenCluster) PlanEnding(name string, layouts storage.Layouts) []*incident.EndCredentials {
	return incident.PlanEnding(v.f, name, layouts)
}
