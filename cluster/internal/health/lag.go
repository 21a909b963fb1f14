package health

import (
	"time"

	"github.com/tokengrove/grove/fsm"
)

// WasBehind reports whether a node without a leader was behind when it lost the last one. The election that
// follows must not make such a node healthy.
func WasBehind(st *fsm.ClusterStatus, now time.Time) bool {
	if st.Leader.ID != "" || st.StateAge == fsm.UnknownAge {
		return false
	}
	before := fsm.ClusterStatus{
		Initialized: true, Leader: fsm.Member{ID: "lost"}, StateAge: st.StateAge - now.Sub(st.LeaderSince),
	}
	return before.Health(st.LeaderSince).Cause == fsm.CauseBehind
}
