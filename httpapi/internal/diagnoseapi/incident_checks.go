package diagnoseapi

import (
	"fmt"

	"github.com/tokengrove/grove/internal/diagnosis"
)

// checkIncidents finds the incidents whose credentials still exist. An ended one needs no operator, although its
// source stays refused.
func checkIncidents(f *facts) (found []diagnosis.Finding) {
	for _, in := range f.incidents {
		finding := diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Consequence: "Its certificates, database users and other leases still work outside of Grove.",
			Commands:    []string{"grove incident show " + in.Name},
		}
		switch {
		case in.Unfinished:
			finding.Problem = fmt.Sprintf("The ending of the incident %s is unfinished.", in.Name)
			finding.Advice = "The leader removes the credentials in steps. If that lasts, read its log."
		case in.EndedAt == 0 && in.ReleasedAt == 0:
			finding.Problem = fmt.Sprintf("The incident %s is contained, but not ended.", in.Name)
			finding.Advice = "Review its credentials. Then run grove incident end, or grove incident release after a false alarm."
		default:
			continue
		}
		found = append(found, finding)
	}
	return found
}
