package incident_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
)

func TestNoTeamDisplacesTheHistoryOfRootOrOfAnother(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(&core.MoveMount{From: b.EnableAuthMount("old").Path, To: "auth/new/"})

	other := fsmtest.NamespaceID(2)
	b.MustApply(fsmtest.NewNamespace(2))
	b.MustApply(b.InNamespace(other, &core.EnableMount{Mount: mount.Mount{Path: "old/", Type: "kv", UUID: "o", Accessor: "o"}}))
	b.MustApply(b.InNamespace(other, &core.MoveMount{From: "old/", To: "new/"}))
	b.SnapshotAndRestore()

	team := fsmtest.NamespaceID(1)
	from, to := strings.Repeat("a", 400)+"/", strings.Repeat("b", 400)+"/"
	b.MustApply(fsmtest.NewNamespace(1))
	b.MustApply(b.InNamespace(team, &core.EnableMount{Mount: mount.Mount{Path: from, Type: "kv", UUID: "u", Accessor: "a"}}))
	const moves = 5000
	for range moves {
		b.MustApply(b.InNamespace(team, &core.MoveMount{From: from, To: to}))
		from, to = to, from
	}
	b.SnapshotAndRestore()

	h := incident.HistoryOf(b.M)
	if kept := len(h.Vacancies(team.Key(from))) + len(h.Vacancies(team.Key(to))); kept == 0 || kept >= moves {
		t.Errorf("the history has %d of the team's %d moves, want a full list that has forgotten some", kept, moves)
	}
	if got := h.FormerPaths("auth/new"); len(got) != 1 || got[0].Path != "auth/old" {
		t.Errorf("got the former paths %v, want auth/old", got)
	}
	if got := h.FormerPaths(other.Key("new")); len(got) != 1 {
		t.Errorf("got the former paths %v in the other team, want one", got)
	}
}
