package searchapi

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The bounds of the report of a holder's revocation.
const (
	maxOwnReportNames  = 100
	maxOwnReportSample = 10
	maxOwnReportLeases = 10_000
)

func revokeOwnTokens(rq *request.Context) (*wire.Response, error) {
	sel, err := selectOwnTokens(rq)
	if err != nil {
		return nil, err
	}
	if len(sel.tops) > fsm.MaxOwnTargets {
		return nil, apierror.BadRequest("the filter selects %d trees, and one request revokes at most %d: "+
			"narrow the filter, or revoke their parent", len(sel.tops), fsm.MaxOwnTargets)
	}
	usedUp, err := selectOwnUsedUp(rq, sel.set.holder)
	if err != nil {
		return nil, err
	}
	var c fsm.Command = &fsm.RevokeOwn{
		Caller: rq.CommandCaller(), Entity: sel.set.holder.Entity, Targets: accessorsOf(sel.tops), UsedUp: usedUp,
		Unadopted: filterForUnadopted(rq, sel.set.holder), Selection: selectionOf(rq, &sel),
	}
	if sel.matched == 0 && rq.Fields.Boolean("require_match") {
		c = &fsm.RevokeOwn{Caller: rq.CommandCaller()}
	} else if sel.matched == 0 && sel.batches != nil && rq.Fields.Boolean("dry_run") {
		rq.Warn(revocation.OnlyBatchTokensWarning)
	}
	if id := token.ID(rq.Fields.Text("token")); sel.matched == 1 && rq.KeyResolver().WarnIfTokenSurvives(id) {
		c, sel.all = rq.KeyResolver().RevocationOf(id), nil
	}
	rs, r, err := commitOwn(rq, showOwnRevocation(rq, &sel), c)
	rq.Outcome.RevokedTokens = r.Count
	return rs, err
}

// selectionOf returns the value of fsm.RevokeOwn.Selection, which batch tokens and the archive need.
func selectionOf(rq *request.Context, sel *ownSelection) *fsm.OwnSelection {
	archives := rq.Node.Archives() && rq.Node.SupportsVersion(fsm.RecoveryVersion)
	if !archives && sel.batches == nil {
		return nil
	}
	s := &fsm.OwnSelection{Below: token.Accessor(rq.Fields.Text("below"))}
	if rq.Fields.Has("filter") {
		f, _ := parseOwnFilter(rq, filter.Parse) // selectOwnTokens has accepted it
		s.Filter = f.String()
	} else if id := token.ID(rq.Fields.Text("token")); id != "" {
		s.Target = rq.KeyResolver().FindRevoked(id).Target()
	} else if a := rq.Fields.Text("accessor"); len(a) <= request.MaxNameBytes {
		s.Target.Accessor = token.Accessor(a)
	}
	return s
}

// filterForUnadopted returns the value of fsm.RevokeOwn.Unadopted, and warns a dry run of its effect.
func filterForUnadopted(rq *request.Context, holder fsm.OwnTrees) string {
	if !rq.Fields.Has("filter") || rq.Fields.Has("below") || !rq.InRoot() || !rq.Tokens().InMigration() {
		return ""
	}
	var holdsEntity, adopted bool
	rq.Scope().View(func(v fsm.ScopeView) {
		rec, alive := v.Lookup(holder.Token, rq.State.Now)
		holdsEntity, adopted = v.Tokens().HoldsEntity(holder), alive && v.Adoptions().Has(rec.Accessor)
	})
	if !holdsEntity {
		if adopted {
			rq.Warn("An adopted token holds only the tokens that it has created in Grove, so this revocation reaches " +
				"no token of the old server. Log in at Grove to revoke those of your entity.")
		}
		return ""
	}
	if rq.Fields.Boolean("dry_run") {
		revocation.WarnOfUnadoptedTokens(rq)
	}
	return rq.Fields.Text("filter")
}

// selectOwnUsedUp returns the used-up tokens whose remembered answers the revocation ends. It holds the
// lock of the state only for short steps.
func selectOwnUsedUp(rq *request.Context, holder fsm.OwnTrees) (selected []token.Accessor, _ error) {
	if !rq.Fields.Has("filter") {
		target := fsm.Target{Accessor: token.Accessor(rq.Fields.Text("accessor"))}
		if id := token.ID(rq.Fields.Text("token")); id != "" {
			target.Token = rq.KeyResolver().FindRevoked(id).Token
		}
		rq.Scope().View(func(v fsm.ScopeView) {
			if a := v.Deduplication().UsedUpAccessor(target); a != "" {
				selected = append(selected, a)
			}
		})
		return selected, nil
	}
	f, err := parseOwnFilter(rq, filter.Parse)
	if err != nil {
		return nil, err
	}
	bounded, below := f.Bounded(), token.Accessor(rq.Fields.Text("below"))
	for from, more := "", true; more; more = from != "" {
		var page []token.Accessor
		rq.Scope().View(func(v fsm.ScopeView) {
			page, from = v.Deduplication().OwnUsedUp(holder, below, bounded, from, rq.State.Now)
		})
		if selected = append(selected, page...); len(selected) > fsm.MaxOwnTargets {
			rq.Warn("More than %d used-up tokens can still repeat their last request: revoke again to end the rest.",
				fsm.MaxOwnTargets)
			return selected[:fsm.MaxOwnTargets], nil
		}
	}
	return selected, nil
}

// showOwnRevocation describes the tokens as they were just before the revocation.
func showOwnRevocation(rq *request.Context, sel *ownSelection) *wire.Response {
	byPath, byPolicy := map[string]uint64{}, map[string]uint64{}
	for _, t := range sel.all {
		byPath[rq.Names().Show(t.record.Path)]++
		for _, name := range t.record.Policies {
			byPolicy[name]++
		}
	}
	if max(len(byPath), len(byPolicy)) > maxOwnReportNames {
		rq.Warn("by_path and by_policy show only the most frequent names")
	}
	byEngine, leases := countOwnLeases(rq, sel.all)
	sample := sel.set.rows(sel.all[:min(len(sel.all), maxOwnReportSample)])
	return wire.System(map[string]any{
		"dry_run": rq.Fields.Boolean("dry_run"), "matched": sel.matched, "tokens": len(sel.all),
		"by_path": mostFrequent(byPath), "by_policy": mostFrequent(byPolicy),
		"leases": leases, "leases_by_engine": byEngine, "sample": sample,
	})
}

func mostFrequent(counts map[string]uint64) map[string]uint64 {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	for _, name := range names[min(len(names), maxOwnReportNames):] {
		delete(counts, name)
	}
	return counts
}

// countOwnLeases counts the leases of the tokens by the path of their mount.
func countOwnLeases(rq *request.Context, tokens []*ownToken) (byEngine map[string]uint64, total int) {
	byEngine = map[string]uint64{}
	for _, t := range tokens {
		if total == maxOwnReportLeases {
			rq.Warn("only the first %d leases are counted", total)
			break
		}
		rq.Scope().View(func(v fsm.ScopeView) {
			for _, l := range v.Leases().OwnedBy(t.Hash, 0, maxOwnReportLeases-total, rq.State.Now) {
				byEngine[rq.Names().Show(v.MountKeyOf(l.ID))]++
				total++
			}
		})
	}
	return byEngine, total
}
