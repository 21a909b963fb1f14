package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
)

func to[T any](v T) *T { return &v }

func TestPutAutopilot(t *testing.T) {
	b := newFixture(t)
	if got := members.Of(b.m).Autopilot(); got != members.DefaultAutopilot() {
		t.Errorf("initial configuration is not the default: %+v", got)
	}
	b.wantRefused(core.Invalid, "min_quorum must be set", &members.PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true)})
	b.wantRefused(core.Invalid, "at least be 3", &members.PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true), MinQuorum: to(uint64(2))})
	b.wantRefused(core.Invalid, "more than nothing", &members.PutAutopilot{Caller: b.as(b.root), LastContactThreshold: to(time.Duration(0))})
	b.wantRefused(core.Invalid, "more than nothing", &members.PutAutopilot{Caller: b.as(b.root), DeadServerLastContactThreshold: to(-time.Second)})
	b.wantRefused(core.Invalid, "negative", &members.PutAutopilot{Caller: b.as(b.root), ServerStabilizationTime: to(-time.Second)})
	if got := members.Of(b.m).Autopilot(); got != members.DefaultAutopilot() {
		t.Errorf("a refusal changed something: %+v", got)
	}
	b.mustApply(&members.PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true), MinQuorum: to(uint64(3))})
	b.mustApply(&members.PutAutopilot{Caller: b.as(b.root), MaxTrailingLogs: to(uint64(7)), ServerStabilizationTime: to(time.Duration(0))})
	want := members.DefaultAutopilot()
	want.CleanupDeadServers, want.MinQuorum, want.MaxTrailingLogs, want.ServerStabilizationTime = true, 3, 7, 0
	if got := members.Of(b.m).Autopilot(); got != want {
		t.Errorf("got %+v, want %+v: omitted fields must not change", got, want)
	}
	b.wantRefused(core.Invalid, "min_quorum must be set", &members.PutAutopilot{Caller: b.as(b.root), MinQuorum: to(uint64(0))})
}

func TestAdmitNode(t *testing.T) {
	b := newFixture(t)
	admit := func(node, incarnation string) *members.AdmitNode {
		return &members.AdmitNode{Node: members.Incarnation{Node: node, ID: incarnation}}
	}
	b.wantRefused(core.Invalid, "needs a node", admit("", "1"))
	b.wantRefused(core.Invalid, "needs a node", admit("n1", ""))
	b.mustApply(admit("n2", "1"))
	b.mustApply(admit("n1", "1"))
	b.mustApply(admit("n1", "2"))
	if got := members.Of(b.m).Incarnations(); len(got) != 2 || got[0] != (members.Incarnation{"n1", "2"}) || members.Of(b.m).Incarnation("n2") != "1" || members.Of(b.m).Incarnation("n3") != "" {
		t.Errorf("incarnations: %+v", got)
	}
	if !members.Of(b.m).IncarnationReplaced("n1", "1") || members.Of(b.m).IncarnationReplaced("n1", "2") || members.Of(b.m).IncarnationReplaced("n1", "3") || members.Of(b.m).IncarnationReplaced("n2", "1") || members.Of(b.m).IncarnationReplaced("n3", "1") {
		t.Error("only incarnation 1 of n1 must count as replaced: unknown ones may be newer")
	}
	b.mustApply(&members.AnnounceMember{Member: members.Member{ID: "n1"}, Removed: true})
	if got := members.Of(b.m).Incarnation("n1"); got != "" || members.Of(b.m).IncarnationReplaced("n1", "2") {
		t.Errorf("a removed node has the incarnation %q, or counts as replaced", got)
	}
	b.mustApply(admit("n1", "3"))
	if !members.Of(b.m).IncarnationReplaced("n1", "2") || !members.Of(b.m).IncarnationReplaced("n1", "1") {
		t.Error("incarnations from before the removal do not count as replaced")
	}
	b.mustApply(admit("n1", "1"))
	if members.Of(b.m).IncarnationReplaced("n1", "1") || !members.Of(b.m).IncarnationReplaced("n1", "3") {
		t.Error("a readmitted data directory counts as replaced")
	}
	for i := range 3 * members.maxFormerIncarnations {
		b.mustApply(admit("n1", fmt.Sprint("x", i)))
	}
	if got := len(members.Of(b.m).incarnations["n1"].former); got != members.maxFormerIncarnations {
		t.Errorf("%d former incarnations are kept, want %d", got, members.maxFormerIncarnations)
	}
}

func TestSuffrageLastsUntilTheRemoval(t *testing.T) {
	b := newFixture(t)
	demote := &members.PutSuffrage{Node: "n1", Suffrage: members.NonVoter}
	b.mustApply(&members.AdmitNode{Node: members.Incarnation{Node: "n1", ID: "1"}})
	b.wantRefused(core.Invalid, "needs cluster version", demote)
	b.upgradeCluster()
	b.wantRefused(core.Invalid, "before it has reported", &members.PutSuffrage{Node: "n2", Suffrage: members.Voter})
	b.wantRefused(core.Invalid, "cannot be promoted or demoted", &members.PutSuffrage{Node: "n1", Suffrage: 3})
	b.mustApply(demote)
	b.mustApply(&members.AdmitNode{Node: members.Incarnation{Node: "n1", ID: "2"}})
	restored := members.Membership{incarnations: map[string]members.nodeHistory{}}
	if err := restored.restoreIncarnation(members.Of(b.m).incarnationRows()[0]); err != nil {
		t.Fatal(err)
	}
	if got := restored.Suffrage("n1"); got != members.NonVoter {
		t.Errorf("after a new data directory and a snapshot: got %d, want %d", got, members.NonVoter)
	}
	b.mustApply(&members.AnnounceMember{Member: members.Member{ID: "n1"}, Removed: true})
	if got := members.Of(b.m).Suffrage("n1"); got != 0 {
		t.Errorf("after the removal: got %d, want 0", got)
	}
}
