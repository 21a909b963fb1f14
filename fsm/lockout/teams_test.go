package lockout

import (
	"fmt"
	"testing"
	"time"
)

func TestFloodOfATeamUnlocksNoUserOfAnother(t *testing.T) {
	table, rule, victim := New(), Rule{Threshold: 1, Duration: time.Hour, Reset: time.Hour}, User{"other", "amy"}
	table.FailIn("other", victim, rule, 1)
	for i := range 20 {
		table.Trim(10 * userBytes)
		table.FailIn("team", User{"team", fmt.Sprint(i)}, rule, 2)
	}
	if !table.Locked(victim, rule, 3) || table.Len() > 11 {
		t.Errorf("got the users %v, want a few, with the one of the other team", table.All())
	}
}
