package diagnoseapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/internal/zone"
)

// checkZones finds the redundancy zones that the quorum cannot lose.
func checkZones(nodes []diagnosis.Node) []diagnosis.Finding {
	var members []zone.Member
	for _, n := range nodes {
		members = append(members, zone.Member{ID: n.ID, Zone: n.Zone, Voter: n.Voter, Healthy: !n.Silent && n.Cause == ""})
	}
	critical := zone.Critical(members)
	if len(critical) == 0 {
		return nil
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     fmt.Sprintf("The quorum does not survive the loss of the zone %s.", strings.Join(critical, " or ")),
		Consequence: "The cluster then serves no client. Spares do not help, because their promotion needs a quorum.",
		Advice: "Start or repair the voters that are down. Run nodes that may vote in at least three zones, " +
			"and enough of them that no zone has half of the voters. To accept the risk, run diagnose with -skip=zones.",
		Commands: []string{"grove operator raft autopilot state"},
	}}
}

// listMembers returns the members for the report, sorted by ID.
func listMembers(nodes []diagnosis.Node) (members []diagnosis.Member) {
	for _, n := range nodes {
		m := diagnosis.Member{ID: n.ID, Zone: n.Zone, Voter: n.Voter}
		if n.RoundTrip > 0 {
			m.RoundTrip = n.RoundTrip.Round(time.Microsecond).String()
		}
		members = append(members, m)
	}
	slices.SortFunc(members, func(a, b diagnosis.Member) int { return strings.Compare(a.ID, b.ID) })
	return members
}
