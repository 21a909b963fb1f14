// Package revocation proposes the revocation of many tokens and reports its effect, or the effect
// that it would have.
//
// Contract: the route decides which tokens the caller may revoke. A dry run and a revocation have the
// same report.
package revocation

import (
	"slices"
	"strings"

	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ExpectedTokens returns the field "expect", nil if the request has none.
func ExpectedTokens(rq *request.Context) (*uint64, error) {
	switch n := rq.Fields.Integer("expect"); {
	case !rq.Fields.Has("expect"):
		return nil, nil
	case n < 0:
		return nil, apierror.BadRequest(
			"expect cannot be negative: it is the number of tokens that the dry run reported")
	default:
		return new(uint64(n)), nil
	}
}

// Propose proposes a command that revokes targets, and renders its report.
func Propose(rq *request.Context, targets fsm.RevocationTargets, c fsm.Command) (*wire.Response, error) {
	before, err := stateBefore(rq)
	if err != nil {
		return nil, err
	}
	r, err := rq.Propose(c)
	report, err := decodeReport(rq, &r, err)
	if err != nil {
		return nil, err
	}
	// The notices go into a header, so that a replay has the same body as this response.
	tell(rq.Advise, survivorsOf(rq, targets).notice(rq, before))
	tell(rq.Advise, identityPolicyNotice(rq, targets.Filter))
	if report.LeasesUncounted && rq.State.BarrierPassed {
		if preview, err := before.Search(rq.State.Now).Preview(targets, rq.Caller.Hash); err == nil {
			report.Leases = preview.Leases
			report.Certificates = preview.Certificates
			report.LeasesUncounted = false
		}
	}
	return wire.System(reportData(rq, &report, r.Index, false)), nil
}

// stateBefore returns the state just before a revocation. If there are too many leases for apply to
// count, Propose counts them in this state, so the request must have passed a read barrier.
func stateBefore(rq *request.Context) (fsm.FrozenScope, error) {
	var countsLeases bool
	rq.Scope().View(func(v fsm.ScopeView) { countsLeases = v.Leases().TooManyToReport() })
	if countsLeases && !rq.State.BarrierPassed {
		return fsm.FrozenScope{}, apierror.ErrStale
	}
	return rq.Scope().Freeze()
}

// Replay renders the stored result of Propose for a retry.
func Replay(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	report, err := decodeReport(rq, r, err)
	if err != nil {
		return nil, err
	}
	return wire.System(reportData(rq, &report, r.Index, false)), nil
}

func decodeReport(rq *request.Context, r *fsm.Result, err error) (fsm.RevocationReport, error) {
	if err != nil {
		return fsm.RevocationReport{}, err
	}
	rq.Outcome.RevokedTokens = r.Count
	return r.RevocationReport()
}

// DryRun reports the effect that revoking the targets would have.
func DryRun(rq *request.Context, targets fsm.RevocationTargets) (*wire.Response, error) {
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	s := state.Search(rq.State.Now)
	report, err := s.Preview(targets, rq.Caller.Hash)
	if err != nil {
		return nil, err
	}
	if expect := rq.Fields.Integer("expect"); rq.Fields.Has("expect") && uint64(expect) != report.Tokens {
		return nil, fsm.Errorf(fsm.Conflict, "the filter selects %d tokens with their descendants, but expect is %d",
			report.Tokens, expect)
	}
	if !rq.Auth.Decision.Sudo {
		report.Sample = nil // the right to revoke a token does not include reading its tree
	}
	ofLogins := func(prefix string) bool { return strings.HasPrefix(prefix+"/", "auth/") }
	if targets.Filter != nil || slices.ContainsFunc(targets.Prefixes, ofLogins) {
		WarnOfUnadoptedTokens(rq)
	}
	if report.Tokens == 0 && endsBatchTokens(rq, targets.Filter) {
		rq.Warn(OnlyBatchTokensWarning)
	}
	data := reportData(rq, &report, s.Index(), true)
	tell(rq.Warn, survivorsOf(rq, targets).notice(rq, state))
	WarnOfIdentityPolicies(rq, targets.Filter)
	if targets.Detached != nil {
		detached, err := s.Preview(fsm.RevocationTargets{Filter: targets.Detached, KeepChildren: true}, rq.Caller.Hash)
		if err != nil {
			return nil, err
		}
		if detached.Tokens > 0 {
			data["detached"] = detachedTokens{
				detached.Tokens, tokenrow.ListWithOwners(rq, detached.Sample), targets.Detached.String(),
			}
		}
	}
	return wire.System(data), nil
}

// MergedFiltersWarning tells of fsm.RevocationReport.FiltersMerged.
const MergedFiltersWarning = "this request has also ended old batch tokens that do not match: Grove remembers too many " +
	`filters, and has merged the oldest. Add 'and type == "service"' to filters that need not end batch tokens, ` +
	`or select by one value that few filters share, such as meta.user == "amy"`

// OnlyBatchTokensWarning tells that a dry run without matches may still have an effect. The command line reads it.
const OnlyBatchTokensWarning = "no service token matches, but matching batch tokens would end, which are not stored and not counted"

// endsBatchTokens reports whether a revocation by f, which may be nil, can end batch tokens.
func endsBatchTokens(rq *request.Context, f *filter.Filter) bool {
	return f != nil && rq.Node.SupportsVersion(fsm.BatchFilterVersion) &&
		fsm.MayMatchBatchTokens(f, rq.Clock().Calendar(), rq.State.Now)
}

// WarnOfUnadoptedTokens warns, in a dry run during a migration, that the tokens of the old server
// are not counted, and says what the revocation would do to them.
func WarnOfUnadoptedTokens(rq *request.Context) {
	const uncounted = "tokens of the old server that are not adopted yet are not counted: " +
		"even if this revocation selects nothing here, it bars its matches among them"
	var state fsm.Adoptions
	rq.Scope().View(func(v fsm.ScopeView) { state = v.Adoptions() })
	if state.Active(rq.State.Now) {
		rq.Warn(uncounted + ", and it may revoke them at the old server, with their children and leases")
	} else if state.Config.Address == fsm.NoAdoptionAddress {
		rq.Warn(uncounted + "; before the adoption, it revokes nothing at the old server")
	}
}

// detachedTokens describes fsm.RevocationTargets.Detached.
type detachedTokens struct {
	Tokens uint64         `json:"tokens"`
	Sample []tokenrow.Row `json:"sample"`
	Filter string         `json:"filter"`
}

func reportData(rq *request.Context, r *fsm.RevocationReport, index uint64, dryRun bool) map[string]any {
	listRows := tokenrow.List
	if dryRun {
		listRows = tokenrow.ListWithOwners
	}
	var leases uint64
	for _, n := range r.Leases {
		leases += n
	}
	data := map[string]any{
		"dry_run": dryRun, "index": rq.Names().ShownIndex(index), "matched": r.Matched, "tokens": r.Tokens,
		"by_path": rq.Names().Shown(r.ByPath), "by_policy": rq.Names().Shown(r.ByPolicy), "leases": leases,
		"leases_by_engine": rq.Names().Shown(r.Leases), "sample": listRows(rq, r.Sample),
	}
	if r.Certificates > 0 {
		data["certificates"] = r.Certificates
	}
	if r.IncludesCaller {
		rq.Warn("your own token is among these tokens")
	}
	WarnOfRootTokens(rq, r.RootTokens)
	if r.FiltersMerged {
		rq.Warn(MergedFiltersWarning)
	}
	if r.Truncated {
		rq.Warn("by_path and by_policy show only the most frequent names")
	}
	if r.LeasesUncounted {
		data["leases"] = nil
		rq.Warn("the leases of these tokens were revoked, but not counted")
	}
	return data
}

// WarnOfRootTokens adds a warning if n, a number of root tokens, is positive.
func WarnOfRootTokens(rq *request.Context, n uint64) {
	if n == 1 {
		rq.Warn("a root token is among these tokens")
	} else if n > 1 {
		rq.Warn("%d root tokens are among these tokens", n)
	}
}

// Tidy does nothing and exists for compatibility. Tokens and their indexes are updated together, so
// there is nothing to clean up.
func Tidy(*request.Context) (*wire.Response, error) {
	return &wire.Response{
		Status: http.StatusAccepted,
		Warnings: []string{
			"Tidy operation successfully started. " +
				"Any information from the operation will be printed to Vault's server logs.",
		},
	}, nil
}
