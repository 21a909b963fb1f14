package leader

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

func TestOrderOfSuccessors(t *testing.T) {
	var usual, longerLog, behind successor
	longerLog.info.LastIndex = 1
	behind.info.Problem = fsm.HealthProblem{Cause: fsm.CauseBehind, Reason: "it replays its log"}
	slow := successor{info: longerLog.info, delay: delayStep}
	for name, c := range map[string]struct{ better, worse successor }{
		"health before speed":  {slow, behind},
		"speed before the log": {usual, slow},
		"the longer log":       {longerLog, usual},
	} {
		if compareSuccessors(c.better, c.worse) >= 0 || compareSuccessors(c.worse, c.better) <= 0 {
			t.Errorf("%s: the better successor does not come first", name)
		}
	}
}

func TestEqualVotersTakeTurns(t *testing.T) {
	for _, c := range []struct{ self, first, second, want raft.ServerID }{
		{"n1", "n3", "n2", "n2"}, {"n2", "n1", "n3", "n3"}, {"n3", "n2", "n1", "n1"},
	} {
		if got := inTurn([]raft.Server{{ID: c.first}, {ID: c.second}}, c.self); len(got) != 2 || got[0].ID != c.want {
			t.Errorf("after %s: got %v, want two voters, and %s first", c.self, got, c.want)
		}
	}
}
