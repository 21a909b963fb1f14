package diagnoseapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

func checkHealth(nodes []diagnosis.Node) []diagnosis.Finding {
	return checkEach(nodes, diagnosis.CheckHealth)
}

// checkCleanedUp finds the nodes that were removed as dead, and may return.
func checkCleanedUp(f *facts) []diagnosis.Finding {
	var ids []string
	for _, member := range f.cleanedUp {
		if !slices.ContainsFunc(f.nodes, func(n diagnosis.Node) bool { return n.ID == member.ID }) {
			ids = append(ids, member.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     fmt.Sprintf("The cleanup of dead servers has removed %s.", strings.Join(ids, ", ")),
		Consequence: "Such a node rejoins by itself when it reaches the cluster again, and receives all data.",
		Advice:      "Start or reconnect each node, or remove it if it is gone for good.",
		Commands:    []string{"grove operator raft remove-peer NODE_ID"},
	}}
}

func checkQuorum(nodes []diagnosis.Node) []diagnosis.Finding {
	var voters, answering, healthy, withRoom int
	for _, n := range nodes {
		if n.Voter {
			voters++
			if !n.Silent {
				answering++
			}
			if !n.Silent && n.Cause == "" {
				healthy++
				if !n.DiskFull {
					withRoom++
				}
			}
		}
	}
	needed := voters/2 + 1
	f := diagnosis.Finding{
		Severity:    diagnosis.Warning,
		Problem:     fmt.Sprintf("The quorum needs %d of %d voters, and has %d in good health.", needed, voters, healthy),
		Consequence: "The failure of one node stops the cluster.",
		Advice:      "Start or repair the other voters, and restart no healthy one meanwhile.",
		Commands:    []string{diagnosis.StartCommand},
	}
	switch {
	case healthy >= needed && withRoom < needed:
		f.Problem = fmt.Sprintf("The quorum needs %d of %d voters, and has %d with room on the disk.", needed, voters, withRoom)
		f.Severity, f.Consequence = diagnosis.Critical, "Every write and every revocation fails. Reads go on."
		f.Advice = "Free or enlarge the full disks. Delete nothing in the data directories."
		f.Commands = []string{diagnosis.DiskCommand}
	case healthy > needed || voters == 0: // only a duplicate knows no voter
		return nil
	case healthy < needed:
		if answering < needed { // the survivors are unhealthy for that very reason
			f.Problem = fmt.Sprintf("The quorum needs %d of %d voters, and this node reaches %d.", needed, voters, answering)
		}
		f.Severity, f.Consequence = diagnosis.Critical, "Without a quorum, the cluster serves no client."
	case voters < 3:
		f.Problem = "The cluster has fewer than three voters."
		f.Advice = "Start further nodes with retry_join and an empty data directory."
	}
	return []diagnosis.Finding{f}
}

// checkReplicas reports the failures of the leader's last comparison. The check of the nodes has the silent ones.
func checkReplicas(f *facts) (found []diagnosis.Finding) {
	for _, n := range f.comparison.Nodes {
		if n.State == fsm.CheckOK || n.State == fsm.CheckUnreachable {
			continue
		}
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Critical, Nodes: []string{n.ID},
			Problem:     fmt.Sprintf("The last comparison of the replicas has failed: %s.", n.Error),
			Consequence: "The nodes do not all hold the same data. A node that differs from the majority stops.",
			Advice: "Keep a copy of the node's data directory, and start the node anew " +
				"(docs/cluster.md, \"Checking that the nodes agree\"). Then compare again.",
			Commands: []string{"grove operator check"},
		})
	}
	return found
}

func checkReleases(nodes []diagnosis.Node) []diagnosis.Finding {
	var releases []string
	for _, n := range nodes {
		if !n.Silent && !slices.Contains(releases, n.Release) {
			releases = append(releases, n.Release)
		}
	}
	if len(releases) < 2 {
		return nil
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     "The nodes run different releases: " + strings.Join(releases, ", ") + ".",
		Consequence: "New features and protections start only when all nodes are upgraded.",
		Advice:      "Find the older nodes, and upgrade one after the other.",
		Commands:    []string{"grove operator members"},
	}}
}
