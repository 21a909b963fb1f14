package fsm

import (
	"fmt"
	"testing"
	"time"
)

func to[T any](v T) *T { return &v }

func TestPutAutopilot(t *testing.T) {
	b := newFixture(t)
	if got := b.m.Membership().Autopilot(); got != DefaultAutopilot() {
		t.Errorf("initial configuration is not the default: %+v", got)
	}
	b.wantRefused(Invalid, "min_quorum must be set", &PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true)})
	b.wantRefused(Invalid, "at least be 3", &PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true), MinQuorum: to(uint64(2))})
	b.wantRefused(Invalid, "more than nothing", &PutAutopilot{Caller: b.as(b.root), LastContactThreshold: to(time.Duration(0))})
	b.wantRefused(Invalid, "more than nothing", &PutAutopilot{Caller: b.as(b.root), DeadServerLastContactThreshold: to(-time.Second)})
	b.wantRefused(Invalid, "negative", &PutAutopilot{Caller: b.as(b.root), ServerStabilizationTime: to(-time.Second)})
	if got := b.m.Membership().Autopilot(); got != DefaultAutopilot() {
		t.Errorf("a refusal changed something: %+v", got)
	}
	b.mustApply(&PutAutopilot{Caller: b.as(b.root), CleanupDeadServers: to(true), MinQuorum: to(uint64(3))})
	b.mustApply(&PutAutopilot{Caller: b.as(b.root), MaxTrailingLogs: to(uint64(7)), ServerStabilizationTime: to(time.Duration(0))})
	want := DefaultAutopilot()
	want.CleanupDeadServers, want.MinQuorum, want.MaxTrailingLogs, want.ServerStabilizationTime = true, 3, 7, 0
	if got := b.m.Membership().Autopilot(); got != want {
		t.Errorf("got %+v, want %+v: omitted fields must not change", got, want)
	}
	b.wantRefused(Invalid, "min_quorum must be set", &PutAutopilot{Caller: b.as(b.root), MinQuorum: to(uint64(0))})
}

func TestAdmitNode(t *testing.T) {
	b := newFixture(t)
	admit := func(node, incarnation string) *AdmitNode {
		return &AdmitNode{Node: Incarnation{Node: node, ID: incarnation}}
	}
	b.wantRefused(Invalid, "needs a node", admit("", "1"))
	b.wantRefused(Invalid, "needs a node", admit("n1", ""))
	b.mustApply(admit("n2", "1"))
	b.mustApply(admit("n1", "1"))
	b.mustApply(admit("n1", "2"))
	if got := b.m.Membership().Incarnations(); len(got) != 2 || got[0] != (Incarnation{"n1", "2"}) || b.m.Membership().Incarnation("n2") != "1" || b.m.Membership().Incarnation("n3") != "" {
		t.Errorf("incarnations: %+v", got)
	}
	if !b.m.Membership().IncarnationReplaced("n1", "1") || b.m.Membership().IncarnationReplaced("n1", "2") || b.m.Membership().IncarnationReplaced("n1", "3") || b.m.Membership().IncarnationReplaced("n2", "1") || b.m.Membership().IncarnationReplaced("n3", "1") {
		t.Error("only incarnation 1 of n1 must count as replaced: unknown ones may be newer")
	}
	b.mustApply(&AnnounceMember{Member: Member{ID: "n1"}, Removed: true})
	if got := b.m.Membership().Incarnation("n1"); got != "" || b.m.Membership().IncarnationReplaced("n1", "2") {
		t.Errorf("a removed node has the incarnation %q, or counts as replaced", got)
	}
	b.mustApply(admit("n1", "3"))
	if !b.m.Membership().IncarnationReplaced("n1", "2") || !b.m.Membership().IncarnationReplaced("n1", "1") {
		t.Error("incarnations from before the removal do not count as replaced")
	}
	b.mustApply(admit("n1", "1"))
	if b.m.Membership().IncarnationReplaced("n1", "1") || !b.m.Membership().IncarnationReplaced("n1", "3") {
		t.Error("a readmitted data directory counts as replaced")
	}
	for i := range 3 * maxFormerIncarnations {
		b.mustApply(admit("n1", fmt.Sprint("x", i)))
	}
	if got := len(b.m.membership.incarnations["n1"].former); got != maxFormerIncarnations {
		t.Errorf("%d former incarnations are kept, want %d", got, maxFormerIncarnations)
	}
}

func TestSuffrageLastsUntilTheRemoval(t *testing.T) {
	b := newFixture(t)
	demote := &PutSuffrage{Node: "n1", Suffrage: NonVoter}
	b.mustApply(&AdmitNode{Node: Incarnation{Node: "n1", ID: "1"}})
	b.wantRefused(Invalid, "needs cluster version", demote)
	b.upgradeCluster()
	b.wantRefused(Invalid, "before it has reported", &PutSuffrage{Node: "n2", Suffrage: Voter})
	b.wantRefused(Invalid, "cannot be promoted or demoted", &PutSuffrage{Node: "n1", Suffrage: 3})
	b.mustApply(demote)
	b.mustApply(&AdmitNode{Node: Incarnation{Node: "n1", ID: "2"}})
	restored := Membership{incarnations: map[string]nodeHistory{}}
	if err := restored.restoreIncarnation(b.m.membership.incarnationRows()[0]); err != nil {
		t.Fatal(err)
	}
	if got := restored.Suffrage("n1"); got != NonVoter {
		t.Errorf("after a new data directory and a snapshot: got %d, want %d", got, NonVoter)
	}
	b.mustApply(&AnnounceMember{Member: Member{ID: "n1"}, Removed: true})
	if got := b.m.Membership().Suffrage("n1"); got != 0 {
		t.Errorf("after the removal: got %d, want 0", got)
	}
}
