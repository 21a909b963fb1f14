package carotation

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
)

func TestOnlyAMajorityOfClocksRenewsTheAuthority(t *testing.T) {
	t.Parallel()
	newYear := func(year int) time.Time { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC) }
	const silent, notDue = 0, 0
	for name, c := range map[string]struct {
		voters []int // the years on their clocks
		want   int
	}{
		"all within":              {[]int{2027, 2027, 2027}, notDue},
		"one ahead":               {[]int{2027, 2027, 2090}, notDue},
		"one behind":              {[]int{1970, 2027, 2027}, notDue},
		"one ahead, one behind":   {[]int{1970, 2027, 2090}, notDue},
		"one ahead, one silent":   {[]int{2090, 2027, silent}, notDue},
		"one ahead, two silent":   {[]int{2090, silent, silent}, notDue},
		"one of two ahead":        {[]int{2090, 2027}, notDue},
		"two of five ahead":       {[]int{2090, 2090, 2027, silent, silent}, notDue},
		"a sole voter":            {[]int{2040}, 2040},
		"two after the end":       {[]int{2040, 2090, 1970}, 2040},
		"two before the start":    {[]int{1970, 2000, 2027}, 2000},
		"two after, a silent one": {[]int{2040, 2040, silent}, 2040},
	} {
		servers := []raft.Server{{ID: "guest", Suffrage: raft.Nonvoter}}
		seen := map[raft.ServerID]nodeinfo.Info{"guest": {Clock: newYear(2090).UnixNano()}}
		for i, year := range c.voters {
			id := raft.ServerID(fmt.Sprint(i))
			if servers = append(servers, raft.Server{ID: id}); year != silent {
				seen[id] = nodeinfo.Info{Clock: newYear(year).UnixNano()}
			}
		}
		at, due := renewalTime(newYear(2025), newYear(2035), servers, seen)
		if due != (c.want != notDue) || due && !at.Equal(newYear(c.want)) {
			t.Errorf("%s: got %v, %v, want the year %d", name, at, due, c.want)
		}
	}
}
