package migrationapi

import (
	"context"
	"errors"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// The warnings of a revocation of many tokens.
const (
	prefixFollows = "The tokens of this path are also revoked at the old server. Their children that Grove has " +
		"already adopted work until the next check"
	matchesWait = "The matching tokens of the old server are barred, and Grove adopts no token that has a parent " +
		"there and may descend from them until they have ended there, too: see `grove migrate status`"
	matchesEnd = "Grove also revokes the matching tokens at the old server, with their children and leases, even " +
		"if it has not adopted them. " + matchesWait + ". Adopted ones are suspended if that fails"
	ownMatchesEnd = "Grove also revokes your matching tokens at the old server, with their children and leases, " +
		"even if it has not adopted them"
	ownAdoptedEnd = "Grove also revokes the adopted ones among these tokens at the old server, with their children " +
		"and leases"
	matchesSurvive = "This revocation does not reach the old server. Children that the matching tokens have there " +
		"may work in Grove until you revoke these tokens there, too"
)

// prepareForPrefix passes on only the paths of logins. The other leases of the old server are not Grove's.
func (a *API) prepareForPrefix(rq *request.Context, prefix string) (passOn func()) {
	if prefix = strings.TrimRight(prefix, "/"); !strings.HasPrefix(prefix+"/", "auth/") {
		return nil
	}
	if path.Clean(prefix) != prefix {
		prefix = ""
	}
	return a.prepareForMatches(rq, allAdopted(rq), prefix, matchesWait)
}

// prepareForMount leaves the old server's login method to the clients that still use it there.
func (a *API) prepareForMount(rq *request.Context, mount string) (passOn func()) {
	if !strings.HasPrefix(mount, "auth/") {
		return nil
	}
	return a.prepareForMatches(rq, allAdopted(rq), "", matchesWait)
}

func allAdopted(rq *request.Context) iter.Seq[token.Accessor] {
	return func(yield func(token.Accessor) bool) {
		state, _ := readState(rq.Scope())
		state.All(func(e fsm.Adoption) bool { return yield(e.Accessor) })
	}
}

// prepareForMatches returns a function that revokes at the old server the prefix, if there is one, and
// those adopted tokens among the candidates that have ended by then. warning describes the fate of the
// other matches during the adoption, and is empty if there are none.
func (a *API) prepareForMatches(
	rq *request.Context, candidates iter.Seq[token.Accessor], prefix, warning string,
) func() {
	state, now := readState(rq.Scope())
	phase := phaseOf(state, now)
	switch {
	case phase == engine.NeverAdopted || fromAdoption(rq):
		return nil
	case phase == engine.AdoptionAhead:
		if warning != "" {
			warning = matchesWait
		}
		return func() { adviseUnswept(rq, warning) }
	}
	isAlive := func(o fsm.OwedRevocation) (alive bool) {
		rq.Scope().View(func(v fsm.ScopeView) { _, alive = v.LookupAccessor(o.Key, now) })
		return alive
	}
	var living []fsm.OwedRevocation
	for accessor := range candidates {
		a.cluster.View(func(v fsm.ClusterView) {
			if rec, alive := v.LookupAccessor(accessor, now); alive && state.Has(accessor) {
				living = append(living, fsm.OwedRevocation{Key: accessor, Suspects: v.SuspectsOf(&rec)})
			}
		})
	}
	return func() {
		err := rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index)
		state, now := readState(rq.Scope()) // the adoption may have ended just before the revocation
		if state.Active(now) && prefix != "" && a.revokePrefix(rq, prefix) == nil {
			rq.Advise(prefixFollows)
			return
		}
		ended := slices.DeleteFunc(living, isAlive)
		if !state.Active(now) {
			if err = errors.Join(err, a.oweAll(rq, ended)); err != nil {
				a.report(err)
				rq.Advise(matchesSurvive)
			} else if len(ended) > 0 {
				adviseEnded(rq)
			}
			if warning != "" && leftChildren(state, now) {
				rq.Advise(parentsUnknown)
			}
			return
		}
		if err = errors.Join(err, a.revokeAll(rq, ended)); err != nil {
			a.report(err)
		}
		if warning == "" && len(ended) > 0 {
			warning = ownAdoptedEnd
		}
		adviseUnswept(rq, warning)
	}
}

// adviseUnswept warns of the matches at the old server. Only later cluster versions hold their children.
func adviseUnswept(rq *request.Context, warning string) {
	if holdFeature.Missing(rq.Node) {
		rq.Advise(matchesSurvive)
	} else if warning != "" {
		rq.Advise("%s", warning)
	}
}

func ownWarning(c *fsm.RevokeOwn) string {
	if c.Unadopted == "" {
		return ""
	}
	return ownMatchesEnd
}

// revokePrefix is never repeated, because a later attempt would also end later logins.
func (a *API) revokePrefix(rq *request.Context, prefix string) error {
	ctx, cancel := context.WithTimeout(rq.Ctx, revocationWait)
	defer cancel()
	old, err := a.oldServer()
	if err != nil {
		return err
	}
	return old.RevokePrefix(ctx, prefix)
}

// revokeAll revokes tokens at the old server for a short time, and owes the others.
func (a *API) revokeAll(rq *request.Context, revocations []fsm.OwedRevocation) error {
	ctx, cancel := context.WithTimeout(rq.Ctx, revocationWait)
	defer cancel()
	old, err := a.oldServer()
	if err != nil {
		return err
	}
	var sent []adoption.Revocation
	for _, o := range revocations {
		r := adoption.Revocation{Accessor: o.Key}
		if err := old.Revoke(ctx, r); err != nil && !errors.Is(err, adoption.ErrUnknownToken) {
			break
		}
		sent = append(sent, r)
	}
	a.settle(rq, sent...)
	return a.oweAll(rq, revocations[len(sent):])
}

func (a *API) oweAll(rq *request.Context, revocations []fsm.OwedRevocation) error {
	if holdFeature.Missing(rq.Node) {
		return nil
	}
	for batch := range slices.Chunk(revocations, fsm.MaxAdoptionChanges) {
		err := adoption.Propose(context.WithoutCancel(rq.Ctx), a.cluster, &fsm.UpdateAdopted{Owed: batch})
		if err != nil {
			return err
		}
	}
	return nil
}
