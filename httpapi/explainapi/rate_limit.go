package explainapi

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// RateLimit is the reason of a request that a rate limit quota refuses.
const RateLimit acl.Reason = "rate_limit"

// CountRate implements request.RateCounter, but only reads the counts of this node. A quota by address
// is judged for the address that asks for the explanation. The refusal of another gate lasts longer
// than that of a quota, so the explanation names it.
func (q *question) CountRate(_ request.Party, refused bool) error {
	if refused {
		return nil
	}
	name, isPlan, wait := q.rq.Node.RateLimits.Exhausted(q.asked, q.route)
	if name == "" {
		return nil
	}
	source := "rate limit quota"
	if isPlan {
		source = "rate of the plan"
	}
	q.rateWait = wait
	q.refusal = &Refusal{
		Kind: RateLimit, Name: name,
		Message: fmt.Sprintf("the %s %q admits no further request for %s", source, name, wait),
	}
	return errors.New(q.refusal.Message)
}
