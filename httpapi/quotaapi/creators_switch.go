package quotaapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// CreatorsSwitch returns the row of fsm.SwitchCreators.
func CreatorsSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchCreators,
		On: "Orphans and tokens of roles that are not detached share the rate limits of their creator, " +
			"and older orphans stop with its entity too.",
		Off: "Every orphan and token of a role has rate limits of its own, and orphans from before the upgrade " +
			"keep working if the entity of their creator is disabled or deleted.",
		Affected: visitBoundTokens,
	}
}

// visitBoundTokens visits the tokens that the switch stops, or counts for another holder under one of
// the present quotas.
func visitBoundTokens(rq *request.Context, visit func(wire.SwitchEffect)) error {
	state, err := rq.Cluster().Freeze()
	if err != nil {
		return err
	}
	questions, finder := holderQuestions(rq.Cluster()), newHolderFinder(rq.Cluster())
	for rec := range state.TokensWithLogin(rq.State.Now,
		func(l token.Login) bool { return l.AwaitsSwitch() || l.Account != "" }) {
		var active bool
		rq.Cluster().View(func(v fsm.ClusterView) { active = v.Tokens().MayCreate(rec.Login) })
		effect := wire.SwitchEffect{Kind: wire.AffectedToken, ID: string(rec.Accessor), Name: rec.DisplayName}
		switch {
		case rq.Ctx.Err() != nil:
			return apierror.AsUnavailable(rq.Ctx.Err())
		case !active:
			effect.Effect = "Is refused, because the entity of its creator is disabled or deleted."
		case !rec.HasPolicy(policy.Wrapping) && slices.ContainsFunc(questions, func(q holderQuestion) bool {
			found := finder.answer(q, rec)
			return q.endsAt(&rec) && found.id != found.own
		}):
			effect.Effect = "Shares the rate limit of its creator."
		default:
			continue
		}
		visit(effect)
	}
	return nil
}

// holderQuestions returns the distinct questions of the quotas that count by token, tree or metadata.
func holderQuestions(n request.Cluster) (questions []holderQuestion) {
	for _, rate := range rateQuotas(n).All() {
		q := holderQuestion{holder: rate.GroupBy.Holder(), metaKey: rate.MetaKey}
		if q.holder != "" && q.holder != quota.ByEntity && !slices.Contains(questions, q) {
			questions = append(questions, q)
		}
	}
	return questions
}
