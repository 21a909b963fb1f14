package kvapi

import (
	"context"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

// emptyStore has no secrets.
type emptyStore struct {
	request.Store
	machine *fsm.Machine
}

func (s emptyStore) View(f func(*fsm.Machine))             { f(s.machine) }
func (emptyStore) WaitIndex(context.Context, uint64) error { return nil }

func TestScanWakesOnlyTheWaitsOfChangedSecrets(t *testing.T) {
	l, erased := newWatchList(), watchedVersion{name: "erased", number: 1}
	missing, first, second := l.add(watchedVersion{name: "missing"}), l.add(erased), l.add(erased)
	scope := request.NewCluster(emptyStore{machine: fsm.New()}, nil).Root()
	if !l.awaitReplacement(t.Context(), scope, first) || !second.isReplaced() {
		t.Error("a wait for the erased secret goes on")
	}
	if missing.isReplaced() {
		t.Error("the wait for an unchanged secret was woken")
	}
	for _, w := range []*watch{missing, first, second} {
		l.remove(w)
	}
	if len(l.watches) != 0 || l.countWaits() != 0 {
		t.Errorf("without waits: %d watches and %d waits", len(l.watches), l.countWaits())
	}
}
