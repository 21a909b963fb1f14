package cluster

import (
	"testing"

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
