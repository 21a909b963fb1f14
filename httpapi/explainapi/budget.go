package explainapi

import (
	"regexp"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/acl"
)

// Budget is the reason of a request that a token budget refuses.
const Budget acl.Reason = "budget"

// freeRoutes matches the patterns of the routes whose commands cost nothing; see fsm.CostOf.
var freeRoutes = regexp.MustCompile(`/revoke|/offboard|^auth/token/renew-self$`)

// budgetObstacle names the budget that lacks a request, or room for a new token.
func budgetObstacle(q *question) *Refusal {
	chain, rt := q.subject.Status.Budgets, q.route
	if len(chain) == 0 || q.public && !rt.ChecksOwnRights || rt != nil && (rt.Ops[q.asked.Op].Free || freeRoutes.MatchString(rt.Path)) {
		return nil
	}
	if b := chain.Short(1); b != nil {
		return &Refusal{Kind: Budget, Name: b.ID.String(), Message: fsm.RefuseSpending(b, 1, q.rq.State.Now).Refusal.Error()}
	}
	if b := chain.Full(); b != nil && rt != nil && q.asked.Op == acl.Update && strings.HasPrefix(rt.Path, "auth/token/create") {
		return &Refusal{Kind: Budget, Name: b.ID.String(), Message: refusal.New(refusal.BudgetTokensFull, b.ID, b.Limits.Tokens).Error()}
	}
	return nil
}
