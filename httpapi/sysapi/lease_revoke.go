package sysapi

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// revokeLease revokes a secret's lease, or a token with its descendants. An unknown lease is not an
// error, but counts as unknown only after a read barrier.
func revokeLease(rq *request.Context, id string) (*wire.Response, error) {
	if rec, ok := findLeaseToken(rq, id); ok {
		return nil, rq.Commit(&fsm.RevokeToken{Caller: rq.CommandCaller(), Target: fsm.Target{Token: rec.Hash}})
	}
	_, alive := findLease(rq, id)
	_, queued := findRevocation(rq, id)
	_, _, ofToken := fsm.ParseLeaseID(id)
	switch {
	case alive || queued:
		if _, err := rq.Propose(&fsm.RevokeLease{Caller: rq.CommandCaller(), ID: id}); err != nil {
			return nil, err
		}
		return nil, awaitRevoked(rq, id, id)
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
	return nil, awaitRevoked(rq, prefix, prefix+"/")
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
	}
	return showRevokedPrefix(rq, &r, err)
}

// leaseScope is the dry run of revokeLease.
func leaseScope(rq *request.Context) (fsm.Scope, error) {
	id, err := leaseID(rq)
	if rec, ok := findLeaseToken(rq, id); ok {
		return fsm.Scope{Accessor: rec.Accessor}, nil
	}
	return fsm.Scope{Lease: id}, err
}

// prefixScope is the dry run of revokePrefix.
func prefixScope(rq *request.Context) (fsm.Scope, error) {
	prefix, err := revocationPrefix(rq)
	if err != nil {
		return fsm.Scope{}, err
	}
	canonical, _ := canonicalPrefix(rq, prefix)
	return fsm.Scope{Prefixes: slices.Compact([]string{prefix, strings.TrimRight(canonical, "/")})}, nil
}

// forceScope is the dry run of revokeForce.
func forceScope(rq *request.Context) (fsm.Scope, error) {
	prefix, err := revocationPrefix(rq)
	return fsm.Scope{Prefixes: []string{prefix}}, err
}

// revocationPrefix returns the prefix from the path. It refuses a prefix that covers the initial
// root token. In Vault that token has no lease and survives; here it would be revoked.
func revocationPrefix(rq *request.Context) (string, error) {
	prefix := strings.TrimRight(rq.Fields.Text("prefix"), "/")
	if rq.InRoot() && strings.HasPrefix(wire.RootTokenPath+"/", prefix+"/") {
		return "", apierror.BadRequest("prefix %q names the first root token, too: use a narrower prefix, "+
			"such as auth/token/create", prefix)
	}
	return prefix, nil
}

// Timing of a revocation with sync=true.
const (
	syncRevokeTimeout      = 20 * time.Second
	syncRevokePollInterval = 20 * time.Millisecond
)

// awaitRevoked waits until the external resources are revoked, if the request has sync=true. The
// leases are already revoked; an error only means that resources remain.
func awaitRevoked(rq *request.Context, name, prefix string) error {
	if !rq.Fields.Boolean("sync") || rq.Idempotency != nil {
		return nil
	}
	if err := rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index); err != nil {
		return apierror.AsUnavailable(err)
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, syncRevokeTimeout)
	defer cancel()
	rq.CallsMount(rq.Scope().MountOf(prefix).Path)
	defer phase.Begin(rq.Ctx, phase.Outside).End()
	tick := time.NewTicker(syncRevokePollInterval)
	defer tick.Stop()
	for progress := (unrevoked{prefix: prefix}); ; {
		limit := leaseScanBatch
		if ctx.Err() != nil {
			limit = math.MaxInt
		}
		switch left, failed := progress.count(rq, limit); {
		case left == 0:
			return nil
		case failed != "":
			return apierror.New(http.StatusInternalServerError,
				fmt.Sprintf("%s is revoked, but revoking its external resource failed and will be retried: %s",
					name, failed))
		case limit == math.MaxInt:
			return apierror.New(http.StatusInternalServerError,
				fmt.Sprintf("%s is revoked, but %d external resources still await revocation: "+
					"see sys/grove/revocations", name, left))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// unrevoked follows the revocations below a prefix. The leases up to the ID after need none, so repeated
// counts skip them.
type unrevoked struct{ prefix, after string }

// count inspects up to limit leases from the first one that awaits its revocation. It stops at a failed one,
// and returns its error.
func (u *unrevoked) count(rq *request.Context, limit int) (left int, failed string) {
	scanLeases(rq, u.prefix, u.after, func(_ fsm.ScopeView, l *lease.Lease, ended bool) bool {
		if ended {
			left, failed = left+1, l.Revocation.Error
		}
		if left == 0 {
			u.after = l.ID
		} else {
			limit--
		}
		return failed == "" && limit > 0
	})
	return left, failed
}
