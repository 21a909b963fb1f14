// Package nodestatus renders sys/health, sys/seal-status and sys/metrics, which a sealed node serves
// as well as a running one.
//
// Contract: the package reads no replica, because a sealed node has none.
package nodestatus

import "github.com/tokengrove/grove/fsm"

// Sealed reports whether a running node counts as sealed. As in Vault, it does until it belongs to a cluster.
func Sealed(st fsm.ClusterStatus) bool { return !st.Initialized }

// SealBody returns the body of sys/seal-status.
func SealBody(version string, st fsm.ClusterStatus) map[string]any {
	return map[string]any{
		"type": "shamir", "initialized": st.Initialized, "sealed": Sealed(st), "t": 1, "n": 1, "progress": 0,
		"nonce":   "",
		"version": version, "build_date": BuildDate, "migration": false, "recovery_seal": false, "storage_type": "raft",
		"removed_from_cluster": st.IsRemoved(),
	}
}

// BuildDate is constant so that builds are reproducible.
const BuildDate = "1970-01-01T00:00:00Z"

// ClockSkewMillis returns the offset of a node's clock from real time.
func ClockSkewMillis(st fsm.ClusterStatus, id string) int64 {
	for _, s := range st.Servers {
		if s.ID == id {
			return s.Skew.Milliseconds()
		}
	}
	return 0
}
