package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/acl"
)

// Budget is the reason of a request that a token budget refuses.
const Budget acl.Reason = "budget"

// fullBudgetObstacle names the budget that lacks room for a new token.
func fullBudgetObstacle(q *question) *Refusal {
	b, rt := q.subject.Status.Budgets.Full(), q.route
	if b == nil || rt == nil || q.asked.Op != acl.Update || !strings.HasPrefix(rt.Path, "auth/token/create") {
		return nil
	}
	return &Refusal{
		Kind: Budget, Name: b.ID.String(),
		Message: refusal.New(refusal.BudgetTokensFull, b.ID, b.Limits.Tokens).Error(),
	}
}
