package searchapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var revokeFields = engine.Fields{"filter": engine.Text, "expect": engine.Integer, "dry_run": engine.Boolean}

// filterScope validates a revocation by filter.
func filterScope(rq *request.Context) (scope fsm.Scope, err error) {
	if err := CheckParameters(rq, revokeFields); err != nil {
		return scope, err
	}
	switch scope.Filter, err = rq.Filter(); {
	case err != nil:
		return scope, err
	case scope.Filter.Empty():
		return scope, apierror.BadRequest(`a filter is needed, such as meta.owner == "team-a"; the empty one would revoke every token`)
	}
	if _, err := ExpectedTokens(rq); err != nil {
		return scope, err
	}
	if err := checkEmptyMetadata(scope.Filter); err != nil {
		return scope, err
	}
	if slices.ContainsFunc(scope.Filter.Conditions(), func(c *filter.Condition) bool { return c.Field == filter.Type && c.Value == "batch" }) {
		rq.Warn("batch tokens are not stored, so no filter revokes them: lock them, or revoke their parent or path")
	}
	return scope, nil
}

func revokeByFilter(rq *request.Context) (*wire.Response, error) {
	scope, err := filterScope(rq)
	if err != nil {
		return nil, err
	}
	if err := requireFilterVersion(rq, "a revocation by filter"); err != nil {
		return nil, err
	}
	if err := rq.CheckWrapAfterRevocation(); err != nil {
		return nil, err
	}
	if err := checkRootIsMeant(rq, scope); err != nil {
		return nil, err
	}
	c := &fsm.RevokeByFilter{Caller: rq.CommandCaller(), Filter: scope.Filter.String(), Dialect: scope.Filter.Dialect()}
	if c.Expect, err = ExpectedTokens(rq); err != nil {
		return nil, err
	}
	return Revoke(rq, scope, c)
}

// ExpectedTokens returns the field "expect", nil if the request has none.
func ExpectedTokens(rq *request.Context) (*uint64, error) {
	switch n := rq.Fields.Integer("expect"); {
	case !rq.Fields.Has("expect"):
		return nil, nil
	case n < 0:
		return nil, apierror.BadRequest("expect cannot be negative: it is the number of tokens that the dry run reported")
	default:
		return new(uint64(n)), nil
	}
}

// Revoke proposes a command that revokes scope, and renders its report.
func Revoke(rq *request.Context, scope fsm.Scope, c fsm.Command) (*wire.Response, error) {
	before, err := searchForLeases(rq)
	if err != nil {
		return nil, err
	}
	r, err := rq.Propose(c)
	report, err := decodeReport(rq, &r, err)
	if err != nil {
		return nil, err
	}
	if report.LeasesUncounted && before != nil {
		if preview, err := before.Preview(scope, rq.Caller.Hash); err == nil {
			report.Leases, report.LeasesUncounted = preview.Leases, false
		}
	}
	return showReport(rq, &report, r.Index, r.At, false), nil
}

// searchForLeases returns the state just before a revocation if apply will not count its leases,
// and nil otherwise.
func searchForLeases(rq *request.Context) (*fsm.Search, error) {
	var needed bool
	rq.Node.Store.View(func(m *fsm.Machine) { needed = m.Leases().TooManyToReport() })
	switch {
	case !needed:
		return nil, nil
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale
	}
	return rq.Search()
}

// ShowRevocation renders the stored result of Revoke for a retry.
func ShowRevocation(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	report, err := decodeReport(rq, r, err)
	if err != nil {
		return nil, err
	}
	return showReport(rq, &report, r.Index, r.At, false), nil
}

func decodeReport(rq *request.Context, r *fsm.Result, err error) (fsm.RevocationReport, error) {
	if err != nil {
		return fsm.RevocationReport{}, err
	}
	rq.Outcome.RevokedTokens = r.Count
	return r.RevocationReport()
}

// DryRun reports the effect that revoking the scope would have.
func DryRun(rq *request.Context, scope fsm.Scope) (*wire.Response, error) {
	s, err := rq.Search()
	if err != nil {
		return nil, err
	}
	report, err := s.Preview(scope, rq.Caller.Hash)
	if err != nil {
		return nil, err
	}
	if expect := rq.Fields.Integer("expect"); rq.Fields.Has("expect") && uint64(expect) != report.Tokens {
		return nil, fsm.Errorf(fsm.Conflict, "the filter selects %d tokens with their descendants, but expect is %d", report.Tokens, expect)
	}
	if !rq.Auth.Decision.Sudo {
		report.Sample = nil // the right to revoke a token does not include reading its tree
	}
	return showReport(rq, &report, s.Index(), rq.State.Now, true), nil
}

func showReport(rq *request.Context, r *fsm.RevocationReport, index uint64, now token.Instant, dryRun bool) *wire.Response {
	var leases uint64
	for _, n := range r.Leases {
		leases += n
	}
	data := map[string]any{
		"dry_run": dryRun, "index": index, "matched": r.Matched, "tokens": r.Tokens, "by_path": r.ByPath, "by_policy": r.ByPolicy,
		"leases": leases, "leases_by_engine": r.Leases, "sample": tokenRows(r.Sample, now),
	}
	if r.IncludesCaller {
		rq.Warn("your own token is among these tokens")
	}
	warnOfRootTokens(rq, r.RootTokens)
	if r.Truncated {
		rq.Warn("by_path and by_policy show only the most frequent names")
	}
	if r.LeasesUncounted {
		data["leases"] = nil
		rq.Warn("the leases of these tokens were revoked, but not counted")
	}
	return &wire.Response{Data: data, MountType: "system"}
}

func warnOfRootTokens(rq *request.Context, n uint64) {
	if n == 1 {
		rq.Warn("a root token is among these tokens")
	} else if n > 1 {
		rq.Warn("%d root tokens are among these tokens", n)
	}
}
