package searchapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ownSelection holds the tokens that a holder's revocation or lock concerns. It never contains the
// caller.
type ownSelection struct {
	set     *ownSet
	matched int
	// batches is the filter of the request if it stops batch tokens too, which the other fields do not count.
	batches   *filter.Filter
	tops, all []*ownToken // see ownSet.treesOf
}

// selectOwnTokens evaluates the fields "filter" and "below", "accessor" or "token", and "expect".
func selectOwnTokens(rq *request.Context) (sel ownSelection, err error) {
	expect, err := revocation.ExpectedTokens(rq)
	if err != nil {
		return sel, err
	}
	var matches []*ownToken
	switch given := slices.DeleteFunc([]string{"filter", "accessor", "token"}, func(name string) bool {
		return !rq.Fields.Has(name)
	}); {
	case len(given) != 1 || rq.Fields.Text(given[0]) == "":
		return sel, apierror.BadRequest(`want either a filter, such as meta.job == "a", ` +
			`or one token by its accessor; none may be empty`)
	case given[0] == "filter":
		sel.set, matches, err = matchOwnTokens(rq)
	case rq.Fields.Has("below"):
		return sel, apierror.BadRequest("below needs a filter")
	default:
		sel.set, matches, err = nameOwnToken(rq)
	}
	if err != nil {
		return sel, err
	}
	if rq.Fields.Has("filter") {
		if sel.batches, err = filterForBatchTokens(rq); err != nil {
			return sel, err
		}
	}
	sel.matched = len(matches)
	sel.tops, sel.all = sel.set.treesOf(matches)
	if expect != nil && (*expect != uint64(len(sel.all)) || !sel.set.complete) {
		return sel, fsm.Errorf(fsm.Conflict,
			"the request selects %d tokens with their descendants, but expect is %d: nothing was changed",
			len(sel.all), *expect)
	}
	return sel, nil
}

// filterForBatchTokens returns the value of ownSelection.batches.
func filterForBatchTokens(rq *request.Context) (*filter.Filter, error) {
	f, err := parseOwnFilter(rq, filter.Parse)
	if err != nil || !fsm.MayMatchBatchTokens(f, rq.Clock().Calendar(), rq.State.Now) {
		return nil, err
	}
	if rq.Node.SupportsVersion(fsm.BatchFilterVersion) {
		if f.Uses(filter.Locked) || f.Uses(filter.Group) {
			return nil, apierror.BadRequest("a holder's filter cannot select batch tokens by locked or group, so " +
				`nothing was changed: add type == "service"`)
		}
		if _, err := filter.ParseCheap(f.String()); err != nil {
			return nil, apierror.BadRequest(`%v; or add type == "service", which spares batch tokens and allows it`, err)
		}
		return f, nil
	}
	if asksForBatchTokens(f) {
		return nil, apierror.BadRequest("a holder's filter selects no batch tokens until the cluster has version %d: "+
			"revoke or lock their parent, or ask an administrator", fsm.BatchFilterVersion)
	}
	if !rq.Fields.Boolean("require_match") {
		rq.Advise("Matching batch tokens keep working until the cluster has version %d: revoke or lock their parent.",
			fsm.BatchFilterVersion)
	}
	return nil, nil
}

// asksForBatchTokens reports whether f, which may be nil, has a condition such as type == "batch".
func asksForBatchTokens(f *filter.Filter) bool {
	return slices.ContainsFunc(f.Conditions(), func(c *filter.Condition) bool {
		return c.Field == filter.Type && (c.Value == "batch") != f.Negates(c)
	})
}

func matchOwnTokens(rq *request.Context) (*ownSet, []*ownToken, error) {
	f, err := parseOwnFilter(rq, filter.Parse)
	if err != nil {
		return nil, nil, err
	}
	if err := checkOwnWriteFilter(f); err != nil {
		return nil, nil, err
	}
	below := token.Accessor(rq.Fields.Text("below"))
	s := loadOwnSet(rq, below)
	switch {
	case rq.Fields.Has("below") && (below == "" || len(s.tokens) == 0):
		return nil, nil, errUnknownAccessor
	case !s.complete:
		return nil, nil, apierror.BadRequest("you have more tokens than a filter may read (at most %d), "+
			"so nothing was changed: limit it to one tree with below, or name a token by its accessor",
			fsm.MaxOwnTokens)
	}
	matches, err := s.matching(f)
	return s, slices.DeleteFunc(matches, func(t *ownToken) bool { return t.Hash == rq.Caller.Hash }), err
}

// checkOwnWriteFilter refuses the filters with which a mistake selects every token.
func checkOwnWriteFilter(f *filter.Filter) error {
	if f.Empty() {
		return apierror.BadRequest(`a filter is needed, such as meta.job == "a"; ` +
			`the empty one would select all your tokens`)
	}
	for _, c := range f.Conditions() {
		if c.ReadsOwners() && c.Value != "" && f.Negates(c) {
			return apierror.BadRequest("invalid filter: a holder cannot negate %s, "+
				"because a misspelled name would select all tokens", c.Name)
		}
	}
	return checkEmptyMetadata(f)
}

// nameOwnToken returns the tree of the token that the request names. It works at any size, so a
// child cannot protect itself with many descendants.
func nameOwnToken(rq *request.Context) (*ownSet, []*ownToken, error) {
	accessor := token.Accessor(rq.Fields.Text("accessor"))
	if id := token.ID(rq.Fields.Text("token")); request.IsBatchToken(id) {
		return nil, nil, apierror.BadRequest("a batch token cannot be revoked alone: revoke its parent")
	} else if rq.KeyResolver().IsMistyped(id) {
		return nil, nil, apierror.BadRequest("field token: %s", request.MistypedKey)
	} else if id != "" {
		rec, _ := rq.Tokens().FindBelow(fsm.Target{Token: rq.KeyResolver().FindRevoked(id).Token})
		accessor = rec.Accessor
	}
	if accessor == rq.Caller.Accessor {
		return nil, nil, apierror.BadRequest("this is the token of the request, " +
			"which cannot lock itself and revokes itself at auth/token/revoke-self")
	}
	s := &ownSet{rq: rq, holder: rq.Holder(), complete: true}
	if accessor != "" {
		s = loadOwnSet(rq, accessor)
	}
	if len(s.tokens) == 0 {
		rq.Warn("No token of yours was found")
	} else if !s.complete {
		rq.Warn("The tree has more tokens than one request counts, so the numbers are lower bounds.")
	}
	return s, s.tokens[:min(1, len(s.tokens))], nil
}

// commitOwn proposes c unless the request is a dry run, and returns rs.
func commitOwn(rq *request.Context, rs *wire.Response, c fsm.Command) (*wire.Response, fsm.Result, error) {
	if rq.Fields.Boolean("dry_run") {
		if rq.Idempotency == nil {
			return rs, fsm.Result{}, nil
		}
		c = &fsm.UseToken{Caller: rq.CommandCaller()} // only stores the response for a retry
	}
	// A full quota has no room for a wrapping token. That may fail the response, but not the effect.
	if rq.Idempotency != nil || rq.Meter().CheckLeaseQuotas() == nil {
		var err error
		if rs, err = rq.Responder().Prerender(rs); err != nil {
			return nil, fsm.Result{}, err
		}
	}
	r, err := rq.Propose(c)
	if report, failure := r.RevocationReport(); failure == nil && report.FiltersMerged {
		rq.Advise(revocation.MergedFiltersWarning)
	}
	return rs, r, err
}
