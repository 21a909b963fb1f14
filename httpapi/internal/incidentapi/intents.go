package incidentapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// unansweredIntents returns the IDs of the requests to plugins whose leases would have descended from the source.
func unansweredIntents(rq *request.Context, s *token.Source) (ids []string) {
	for in := range rq.Scope().UnansweredIntents() {
		path := in.ID[:strings.LastIndexByte(in.ID, '/')]
		if s.Covers(in.Origin.Unpack().Then(token.NewStep(token.LeaseStep, 0, in.At, path))) {
			ids = append(ids, rq.Names().Show(in.ID))
		}
	}
	return ids
}

// describeIntents completes a sentence about the result of unansweredIntents.
func describeIntents(ids []string) string {
	return fmt.Sprintf("requests that a plugin has not answered, and that may have made accounts without a lease (remove "+
		"those, and dismiss the intents at sys/grove/plugin-intents): %s",
		strings.Join(ids[:min(len(ids), maxListedNames)], ", "))
}
