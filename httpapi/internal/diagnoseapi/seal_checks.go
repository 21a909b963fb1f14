package diagnoseapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// checkSealsAgree finds the nodes whose seal differs or has changed, and snapshots that only their seal opens.
func checkSealsAgree(f *facts) (found []diagnosis.Finding) {
	st := fsm.SealStatus{WrappedBy: f.snapshotKeys.Seal}
	var changed, left []string
	for _, n := range f.nodes {
		if d := n.Details; d != nil {
			switch {
			case d.FormerSeals == "":
			case d.Seal == "" || d.Seal == fsm.ShamirSeal:
				left = append(left, n.ID)
			default:
				changed = append(changed, n.ID)
			}
			st.Members = append(st.Members,
				fsm.MemberSeal{ID: n.ID, Reachable: true, Seal: fsm.NodeSeal{Configured: d.Seal}, OtherKey: d.SealOtherKey})
		}
	}
	differing, lockedOut := st.Differing()
	if len(differing) > 0 {
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Critical, Nodes: differing,
			Problem:     "The seal differs from that of the other members.",
			Consequence: "The keys of the cluster depend on a second seal, which others may hold or delete.",
			Advice: "Finish the change of the seal, or put the former configuration back. A node that has never had " +
				"the seal of the others needs their block, and its own with disabled = true for one start.",
			Commands: []string{"grove operator seal-status"},
		})
	}
	if len(differing) == 0 && len(changed) > 0 {
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Warning, Nodes: changed,
			Problem:     "The seal has changed, and a former one still opens the node.",
			Consequence: "The holder of that seal can read the node's disk. Earlier backups may open only with it.",
			Advice: "If the present seal is a mistake, put the former configuration back first. Then rotate the seal " +
				"key, which ends the way back, and save a new snapshot unless a schedule does.",
			Commands: []string{"grove operator rotate-seal-key"},
		})
	}
	if len(differing) == 0 && len(left) > 0 {
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Warning, Nodes: left,
			Problem:     "The seal has changed, and a former key service has encrypted the present seal key.",
			Consequence: "With a disk copy or a backup of that time, the holder of that seal can read later secrets too.",
			Advice:      "Rotate the seal key, and save a new snapshot.",
			Commands:    []string{"grove operator rotate-seal-key"},
		})
	}
	if lockedOut {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Critical,
			Problem:     "The seal of most members does not open new snapshots.",
			Consequence: "A new cluster with that seal cannot decrypt the secrets in these backups without further keys.",
			Advice:      "Give all members one seal. When the status shows no difference, save a new snapshot.",
			Commands:    []string{"grove operator seal-status"},
		})
	}
	return found
}
