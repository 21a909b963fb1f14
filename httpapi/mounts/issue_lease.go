package mounts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var errBatchLease = apierror.BadRequest("batch tokens cannot have leases here: a lease ends with its token, " +
	"which must be stored; use a service token")

// abandonTimeout limits the proposal that amends or abandons an intent.
const abandonTimeout = 10 * time.Second

// maxMakeTime ensures that a request has committed or abandoned its intent within lease.IntentLife, however long its
// own deadline is.
const maxMakeTime = lease.IntentLife - 30*time.Second

// issueLease creates the secret that an engine returns, and its lease.
func issueLease(rq *request.Context, rs *engine.Response) (*wire.Response, error) {
	if rq.Caller.Type == token.Batch {
		return nil, errBatchLease
	}
	if _, err := rq.Origins().Makers(token.LeaseStep); err != nil {
		return nil, err
	}
	s := rs.Secret
	d, err := newLeaseDraft(rq, s)
	if err != nil {
		return nil, err
	}
	out := &wire.Response{
		Status: rs.Status, MountType: rq.Mount.Entry.Type,
		Lease: wire.Lease{ID: d.ID, Renewable: d.Renewable, TTL: d.TTL},
	}
	if rs.Data != nil {
		out.Data = rs.Data
	}
	rendered, err := rq.Responder().Prerender(out)
	if err != nil {
		return nil, err
	}
	if s.Make == nil {
		if err := rq.Commit(&fsm.IssueLease{Step: *enginecall.Transaction(rq), Draft: d}); err != nil {
			return nil, err
		}
		return rendered, nil
	}
	if rq.Node.SupportsVersion(fsm.AmendmentVersion) {
		s.Amend = func(ctx context.Context) (err error) {
			if err := amendLease(ctx, rq, d.ID, s); err != nil {
				return err
			}
			rendered, err = rq.Responder().Prerender(out)
			return err
		}
	}
	issued, err := createResource(rq, s, d)
	if err != nil {
		return nil, err
	}
	// The TTL of a wrapped secret is past anyway when somebody unwraps it.
	if rq.Input.WrapTTL == 0 && rq.Outbound().HasLostMuchOf(d.TTL, issued) {
		out.Lease.TTL = max(0, issued.Add(d.TTL).Sub(rq.State.Now))
		rendered, _ = rq.Responder().Prerender(out) // only wrapping fails
	}
	if err := commitLease(rq, d.ID); err != nil {
		return nil, err
	}
	return rendered, nil
}

// newLeaseDraft computes the ID and TTLs of a lease and encrypts the engine's internal data.
func newLeaseDraft(rq *request.Context, s *engine.Secret) (d fsm.LeaseDraft, err error) {
	at := &rq.Mount.Request.Mount
	d = fsm.LeaseDraft{
		MaxTTL: request.MinNonZero(at.MaxTTL, s.MaxTTL), Renewable: !s.NotRenewable, Resource: s.Resource,
	}
	d.TTL = fitIntoCaller(rq, min(cmp.Or(s.TTL, at.DefaultTTL), d.MaxTTL))
	if want := cmp.Or(s.TTL, at.DefaultTTL); want > d.TTL {
		rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", want, d.TTL)
	}
	m := tokencrypto.Random{Source: rq.Node.Rand}
	name := m.Accessor()
	if m.Err != nil {
		return d, m.Err
	}
	d.ID = rq.NewLeaseID(cmp.Or(s.Name, string(name)))
	d.Data, err = sealInternal(rq, d.ID, s)
	return d, err
}

// fitIntoCaller shortens the TTL of a new lease to the token.Record.LeaseLimit of the caller, as Apply does.
func fitIntoCaller(rq *request.Context, ttl time.Duration) time.Duration {
	if limit := rq.Caller.LeaseLimit(); limit != 0 {
		return max(0, min(ttl, limit.Sub(rq.State.Now)))
	}
	return ttl
}

// sealInternal returns the data of a lease, or nil if the engine has none.
func sealInternal(rq *request.Context, id string, s *engine.Secret) ([]byte, error) {
	if s.Internal == nil {
		return nil, nil
	}
	plain, err := json.Marshal(s.Internal)
	switch {
	case err != nil:
		return nil, fmt.Errorf("encoding the internal data of a lease: %w", err)
	case len(plain) > engine.MaxInternal:
		return nil, apierror.BadRequest("the internal data of a lease is limited to %d bytes, got %d",
			engine.MaxInternal, len(plain))
	case rq.Node.Engines.Sealer == nil:
		return nil, errNoSealer
	}
	return rq.Node.Engines.Sealer.Seal(plain, engine.LeaseContext(id))
}

// amendLease stores the present data of a secret in its intent. It waits through an election, because no other copy
// of that data exists.
func amendLease(ctx context.Context, rq *request.Context, id string, s *engine.Secret) error {
	data, err := sealInternal(rq, id, s)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, abandonTimeout)
	defer cancel()
	for attempt := 0; ; attempt++ {
		r, err := rq.ProposeAside(ctx, &fsm.AmendLease{ID: id, Data: data})
		if err == nil && r.Stale {
			return engine.Unreachable("the namespace was locked or deleted during the request")
		}
		if err == nil || ctx.Err() != nil {
			return cmp.Or(err, r.Err())
		}
		waitBackoff(ctx, attempt)
	}
}

// errNoSealer refuses a lease whose internal data would have to be stored unencrypted.
var errNoSealer = apierror.New(http.StatusServiceUnavailable,
	"this node has no key yet to encrypt the internal data of a lease: try again later")

// abandonLease gives up a lease that the client will not receive. If the proposal fails, the intent
// expires at its deadline.
func abandonLease(rq *request.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), abandonTimeout)
	defer cancel()
	if _, err := rq.ProposeAside(ctx, &fsm.AbandonLease{ID: id}); err != nil {
		rq.Node.Log.Warn("failed to abandon lease: it is revoked when its intent expires", "lease", id, "error", err)
	}
}

// createResource replicates an intent, and then creates the external resource. Package engine explains this order.
func createResource(rq *request.Context, s *engine.Secret, d fsm.LeaseDraft) (issued token.Instant, err error) {
	if rq.Input.WrapTTL > 0 { // the wrapping token is stored only after the resource was made
		if err := rq.Meter().CheckLeaseQuotas(leasecount.OfLease(rq.Path, rq.Caller.Login)); err != nil {
			return 0, err
		}
	}
	r, err := rq.ProposeFirstStep(&fsm.BeginLease{Step: *enginecall.Transaction(rq), Draft: d})
	if err != nil {
		return 0, err
	}
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, maxMakeTime)
	defer cancel()
	if err := s.Make(ctx, rq.Clock().Time(r.At.Add(r.Granted))); err != nil {
		abandonLease(rq, d.ID)
		return 0, enginecall.FinalError(rq, err)
	}
	return r.At, nil
}

func commitLease(rq *request.Context, id string) error {
	_, err := rq.Propose(&fsm.CommitLease{Caller: rq.CommandCaller(), ID: id})
	if err == nil {
		return nil
	}
	// If the outcome is unknown, a retry with the same Idempotency-Key may still receive the lease.
	if e := new(fsm.Error); rq.Idempotency == nil || !errors.As(err, &e) || e.Code != fsm.OutcomeUnknown {
		abandonLease(rq, id)
	}
	return err
}
