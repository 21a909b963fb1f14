package explainapi

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// rateLimitObstacle names the rate limit quota whose count is used up on this node. A quota by
// address is judged for the address that asks for the explanation.
func rateLimitObstacle(q *question) *Refusal {
	asked := *q.asked
	asked.Caller, asked.Input.Token = q.subject.Record, q.rq.Input.Token
	if q.rq.Fields.Has("token") {
		asked.Input.Token = token.ID(q.rq.Fields.Text("token"))
	}
	name, wait := q.rq.Node.RateLimits.Exhausted(&asked, q.route)
	if name == "" {
		return nil
	}
	return &Refusal{Kind: "rate_limit", Name: name, Message: fmt.Sprintf("the rate limit quota %q admits no further request for %s", name, wait)}
}
