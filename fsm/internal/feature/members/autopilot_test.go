package members_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

func to[T any](v T) *T { return &v }

func TestPutAutopilot(t *testing.T) {
	b := fsmtest.NewFixture(t)
	if got := members.Of(b.M).Autopilot(); got != members.DefaultAutopilot() {
		t.Errorf("initial configuration is not the default: %+v", got)
	}
	b.WantRefused(core.Invalid, "min_quorum must be set", &members.PutAutopilot{Caller: b.As(b.Root), CleanupDeadServers: to(true)})
	b.WantRefused(core.Invalid, "at least be 3", &members.PutAutopilot{Caller: b.As(b.Root), CleanupDeadServers: to(true), MinQuorum: to(uint64(2))})
	b.WantRefused(core.Invalid, "more than nothing", &members.PutAutopilot{Caller: b.As(b.Root), LastContactThreshold: to(time.Duration(0))})
	b.WantRefused(core.Invalid, "more than nothing", &members.PutAutopilot{Caller: b.As(b.Root), DeadServerLastContactThreshold: to(-time.Second)})
	b.WantRefused(core.Invalid, "negative", &members.PutAutopilot{Caller: b.As(b.Root), ServerStabilizationTime: to(-time.Second)})
	if got := members.Of(b.M).Autopilot(); got != members.DefaultAutopilot() {
		t.Errorf("a refusal changed something: %+v", got)
	}
	b.MustApply(&members.PutAutopilot{Caller: b.As(b.Root), CleanupDeadServers: to(true), MinQuorum: to(uint64(3))})
	b.MustApply(&members.PutAutopilot{Caller: b.As(b.Root), MaxTrailingLogs: to(uint64(7)), ServerStabilizationTime: to(time.Duration(0))})
	want := members.DefaultAutopilot()
	want.CleanupDeadServers, want.MinQuorum, want.MaxTrailingLogs, want.ServerStabilizationTime = true, 3, 7, 0
	if got := members.Of(b.M).Autopilot(); got != want {
		t.Errorf("got %+v, want %+v: omitted fields must not change", got, want)
	}
	b.WantRefused(core.Invalid, "min_quorum must be set", &members.PutAutopilot{Caller: b.As(b.Root), MinQuorum: to(uint64(0))})
}

func TestAdmitNode(t *testing.T) {
	b := fsmtest.NewFixture(t)
	admit := func(node, incarnation string) *members.AdmitNode {
		return &members.AdmitNode{Node: members.Incarnation{Node: node, ID: incarnation}}
	}
	b.WantRefused(core.Invalid, "needs a node", admit("", "1"))
	b.WantRefused(core.Invalid, "needs a node", admit("n1", ""))
	b.MustApply(admit("n2", "1"))
	b.MustApply(admit("n1", "1"))
	b.MustApply(admit("n1", "2"))
	if got := members.Of(b.M).Incarnations(); len(got) != 2 || got[0] != (members.Incarnation{"n1", "2"}) || members.Of(b.M).Incarnation("n2") != "1" || members.Of(b.M).Incarnation("n3") != "" {
		t.Errorf("incarnations: %+v", got)
	}
	if !members.Of(b.M).IncarnationReplaced("n1", "1") || members.Of(b.M).IncarnationReplaced("n1", "2") || members.Of(b.M).IncarnationReplaced("n1", "3") || members.Of(b.M).IncarnationReplaced("n2", "1") || members.Of(b.M).IncarnationReplaced("n3", "1") {
		t.Error("only incarnation 1 of n1 must count as replaced: unknown ones may be newer")
	}
	b.MustApply(&members.AnnounceMember{Member: members.Member{ID: "n1"}, Removed: true})
	if got := members.Of(b.M).Incarnation("n1"); got != "" || members.Of(b.M).IncarnationReplaced("n1", "2") {
		t.Errorf("a removed node has the incarnation %q, or counts as replaced", got)
	}
	b.MustApply(admit("n1", "3"))
	if !members.Of(b.M).IncarnationReplaced("n1", "2") || !members.Of(b.M).IncarnationReplaced("n1", "1") {
		t.Error("incarnations from before the removal do not count as replaced")
	}
	b.MustApply(admit("n1", "1"))
	if members.Of(b.M).IncarnationReplaced("n1", "1") || !members.Of(b.M).IncarnationReplaced("n1", "3") {
		t.Error("a readmitted data directory counts as replaced")
	}
	for i := range 3 * members.MaxFormerIncarnations {
		b.MustApply(admit("n1", fmt.Sprint("x", i)))
	}
	if got := members.Of(b.M).CountFormerIncarnations("n1"); got != members.MaxFormerIncarnations {
		t.Errorf("%d former incarnations are kept, want %d", got, members.MaxFormerIncarnations)
	}
}

func TestSuffrageLastsUntilTheRemoval(t *testing.T) {
	b := fsmtest.NewFixture(t)
	demote := &members.PutSuffrage{Node: "n1", Suffrage: members.NonVoter}
	b.MustApply(&members.AdmitNode{Node: members.Incarnation{Node: "n1", ID: "1"}})
	b.WantRefused(core.Invalid, "needs cluster version", demote)
	b.UpgradeCluster()
	b.WantRefused(core.Invalid, "before it has reported", &members.PutSuffrage{Node: "n2", Suffrage: members.Voter})
	b.WantRefused(core.Invalid, "cannot be promoted or demoted", &members.PutSuffrage{Node: "n1", Suffrage: 3})
	b.MustApply(demote)
	b.MustApply(&members.AdmitNode{Node: members.Incarnation{Node: "n1", ID: "2"}})
	restored, err := members.Of(b.M).RestoreFirstIncarnation()
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.Suffrage("n1"); got != members.NonVoter {
		t.Errorf("after a new data directory and a snapshot: got %d, want %d", got, members.NonVoter)
	}
	b.MustApply(&members.AnnounceMember{Member: members.Member{ID: "n1"}, Removed: true})
	if got := members.Of(b.M).Suffrage("n1"); got != 0 {
		t.Errorf("after the removal: got %d, want 0", got)
	}
}
