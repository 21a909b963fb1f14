package sysapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// revokeLease revokes a secret's lease, or a token with its descendants. An unknown lease is not an
// error, but counts as unknown only after a read barrier.
func revokeLease(rq *request.Context, id string) (*wire.Response, error) {
	if rec, ok := findLeaseToken(rq, id); ok {
		return nil, rq.Commit(&fsm.RevokeToken{Caller: rq.CommandCaller(), Target: fsm.Target{Token: rec.Hash}})
	}
	_, alive := findLease(rq, id)
	_, queued := findRevocation(rq.Scope(), id)
	_, _, ofToken := fsm.ParseLeaseID(id)
	switch {
	case alive || queued:
		r, err := rq.Propose(&fsm.RevokeLease{Caller: rq.CommandCaller(), ID: id})
		if err != nil {
			return nil, err
		}
		return nil, awaitRevoked(rq, id, &r)
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale
	case rq.Caller.UseLimited(), ofToken && rq.Node.Archives():
		// The command has no effect, but takes a use and no unit of a budget.
		return nil, rq.Commit(&fsm.RevokeLease{Caller: rq.CommandCaller(), ID: id})
	}
	rq.Outcome.Free = true
	return nil, nil
}

// revokePrefix revokes all tokens and leases issued at or below a prefix.
func revokePrefix(rq *request.Context, prefix string) (*wire.Response, error) {
	before := uint64(0)
	// Stored tokens may have a creation path that is not canonical, so revoke both spellings.
	if used, _ := canonicalPrefix(rq, prefix); used != prefix {
		r, err := rq.ProposeFirstStep(&fsm.RevokePrefix{Caller: rq.CommandCaller(), Prefix: prefix})
		if err != nil {
			return nil, err
		}
		before, prefix = r.Count, used
	}
	r, err := rq.Propose(&fsm.RevokePrefix{Caller: rq.CommandCaller(), Prefix: prefix})
	if err != nil {
		return nil, err
	}
	if r.Count += before; r.Count == 0 {
		warnNothingRevoked(rq, prefix)
	}
	rq.Outcome.RevokedTokens = r.Count
	revocation.AdviseOfPrefixSurvivors(rq, prefix)
	retryFailedBelow(rq, prefix, &r)
	return nil, awaitRevoked(rq, prefix, &r)
}

// showRevokedPrefix renders the result of a revocation by prefix.
func showRevokedPrefix(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err == nil && r.Count == 0 {
		warnNothingRevoked(rq, strings.TrimRight(rq.Fields.Text("prefix"), "/"))
	}
	rq.Outcome.RevokedTokens = r.Count
	return nil, err
}

// warnNothingRevoked warns that the prefix may be misspelled. It stays silent if the prefix
// overlaps a mount, where it may have revoked leases or batch tokens, which are not counted.
func warnNothingRevoked(rq *request.Context, prefix string) {
	mounted := false
	for _, mt := range rq.Scope().Mounts() {
		mounted = mounted || mt.Path != request.TokenMount &&
			(strings.HasPrefix(mt.Path, prefix+"/") || strings.HasPrefix(prefix+"/", mt.Path))
	}
	if !mounted {
		rq.Warn("no live service token was issued at %q or below it: is the path right?", prefix)
	}
}

// revokeForce is like revokePrefix, but drops leases whose external revocation fails.
func revokeForce(rq *request.Context, prefix string) (*wire.Response, error) {
	r, err := rq.Propose(&fsm.RevokeForce{Caller: rq.CommandCaller(), Prefix: prefix})
	if err == nil {
		revocation.AdviseOfPrefixSurvivors(rq, prefix)
		// The command forces only the waiting revocations below the prefix, which may be the ID of a lease itself.
		if _, waits := findRevocation(rq.Scope(), prefix); waits {
			retryAside(rq, []string{prefix}, true, &r)
		}
	}
	return showRevokedPrefix(rq, &r, err)
}

// leaseTargets is the dry run of revokeLease.
func leaseTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	id, err := leaseID(rq)
	if rec, ok := findLeaseToken(rq, id); ok {
		return fsm.RevocationTargets{Accessor: rec.Accessor}, nil
	}
	return fsm.RevocationTargets{Lease: id}, err
}

// prefixTargets is the dry run of revokePrefix.
func prefixTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	prefix, err := revocationPrefix(rq)
	if err != nil {
		return fsm.RevocationTargets{}, err
	}
	canonical, _ := canonicalPrefix(rq, prefix)
	return fsm.RevocationTargets{Prefixes: slices.Compact([]string{prefix, strings.TrimRight(canonical, "/")})}, nil
}

// forceTargets is the dry run of revokeForce.
func forceTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	prefix, err := revocationPrefix(rq)
	return fsm.RevocationTargets{Prefixes: []string{prefix}}, err
}

// revocationPrefix returns the prefix from the path. It refuses a prefix that covers the initial
// root token. In Vault that token has no lease and survives; here it would be revoked. It also refuses
// a prefix at which nothing was ever issued.
func revocationPrefix(rq *request.Context) (string, error) {
	prefix := strings.TrimRight(rq.Fields.Text("prefix"), "/")
	if rq.InRoot() && strings.HasPrefix(wire.RootTokenPath+"/", prefix+"/") {
		return "", apierror.BadRequest("prefix %q names the first root token, too: use a narrower prefix, "+
			"such as auth/token/create", prefix)
	}
	return prefix, checkPrefixExists(rq, prefix)
}

// checkPrefixExists refuses a prefix that has never had a mount, unless tokens were imported there.
func checkPrefixExists(rq *request.Context, prefix string) error {
	if prefix == "" || mountview.HasHadMount(rq, rq.Scope(), prefix) { // the command refuses an empty one
		return nil
	}
	if !rq.State.BarrierPassed {
		return apierror.ErrStale
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	found, err := state.Search(rq.State.Now).Preview(fsm.RevocationTargets{Prefixes: []string{prefix}}, rq.Caller.Hash)
	if err != nil || found.Tokens > 0 {
		return err
	}
	return apierror.BadRequest("nothing was revoked, because no mount or token is known at the prefix %.128q: "+
		"compare it with `grove auth list` and `grove secrets list`; the prefix of a login starts with auth/, "+
		"and that of a namespace needs -namespace",
		rq.Node.MaskTokens(rq, prefix))
}
