package enginecall

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// issuingMount returns the mount that serves path. It returns nil if that is no longer the mount
// with the given UUID, or if this build does not know its type.
func issuingMount(rq *request.Context, path, uuid string) *request.Mount {
	s := &request.Mount{}
	found := false
	rq.Scope().View(func(v fsm.ScopeView) {
		s.Entry, found = v.MountTable().Containing(path)
		s.Storage, s.Epoch = v.MountTable().Storage(s.Entry.UUID), min(rq.State.Epoch, v.Epoch())
		s.InheritedMaxTTL = v.InheritedMaxTTL()
	})
	s.Engine = rq.Node.Engines.Of(&s.Entry)
	if !found || s.Entry.UUID != uuid || s.Engine == nil {
		return nil
	}
	return s
}

// LoginRenewal asks the auth method that issued a token for its current TTLs, and returns the
// command that renews the token, with those TTLs.
func LoginRenewal(rq *request.Context, rec *token.Record) (fsm.Command, *fsm.Renewal, error) {
	source := namespace.NameOf(rec.Path)
	s := issuingMount(rq, source, rec.Login.Mount)
	if s == nil || s.Engine.Method == nil {
		return nil, nil, apierror.BadRequest("the mount that issued this token no longer exists")
	}
	path, fields := rq.Path, rq.Fields
	rq.Mount, rq.Path, rq.Fields = s, source, engine.Values{"increment": fields.Seconds("increment")}
	defer func() { rq.Path, rq.Fields = path, fields }()
	ctx, cancel := rq.Outbound().RenewalContext()
	defer cancel()
	call := Request(rq)
	terms, err := s.Engine.Method.Renew(ctx, call, rec)
	if err != nil {
		return nil, nil, Error(err)
	}
	if err := checkLoginChain(rq, rec); err != nil {
		return nil, nil, err
	}
	c := Transaction(rq)
	c.Renew = &fsm.Renewal{
		Target: fsm.Target{Token: rec.Hash}, Increment: fields.Seconds("increment"), TTL: terms.TTL,
		Period: terms.Period, ExplicitMax: terms.ExplicitMax,
		DefaultTTL: call.Mount.DefaultTTL, MaxTTL: request.MinNonZero(call.Mount.MaxTTL, terms.MaxTTL),
	}
	if rq.Node.SupportsVersion(fsm.AmendmentVersion) {
		c.Renew.Data = terms.Data
	} else if terms.Data != "" {
		rq.Warn("the plugin has changed the data of the login, which is not stored until all servers run this release")
	}
	return withCurrentGroups(rq, c, rec.Login.Entity, terms.User), c.Renew, nil
}

// LeaseRenewal asks the engine of a lease for its current TTLs, extends the external resource, and
// returns the command that extends the lease. data is for the client, and may be empty.
func LeaseRenewal(rq *request.Context, l *lease.Lease) (c *fsm.RenewLease, data wire.Encoded, err error) {
	if err := rq.Clock().CheckDeadline(max(l.Issued, l.Renewed), l.Expires); err != nil {
		return nil, nil, err
	}
	var inherited bool
	rq.Scope().View(func(v fsm.ScopeView) { inherited = v.PrecedesRehearsal(l.Issued) })
	if inherited { // the new deadline could be earlier than the one that the other cluster has set
		return nil, nil, engine.ErrRehearsal
	}
	s := issuingMount(rq, l.ID, l.Mount)
	if s == nil || s.Engine.Secrets == nil {
		return nil, nil, apierror.BadRequest("lease not found")
	}
	path, fields := rq.Path, rq.Fields
	rq.Mount, rq.Path, rq.Fields = s, l.Path(), engine.Values{}
	defer func() { rq.Mount, rq.Path, rq.Fields = nil, path, fields }()
	call := Request(rq)
	opened, err := engine.OpenLease(l, s.Entry.Path, rq.Node.Engines.Sealer)
	if err != nil {
		return nil, nil, err
	}
	increment := fields.Seconds("increment")
	opened.Increment = increment
	if call.LeaseLimit = leaseLimit(rq, l.Owner); call.LeaseLimit != 0 { // a plugin learns only the increment
		opened.Increment = min(cmp.Or(increment, l.TTL), call.LeaseLimit.Sub(rq.State.Now))
	}
	ctx, cancel := rq.Outbound().RenewalContext()
	defer cancel()
	terms, err := s.Engine.Secrets.Renew(ctx, call, opened)
	if err != nil {
		return nil, nil, Error(err)
	}
	c = &fsm.RenewLease{ID: l.ID, Last: terms.Last && rq.Node.SupportsVersion(fsm.AmendmentVersion)}
	// After a wait at the gate, the resource is extended once more from the present. That call goes first.
	warnings := slices.Concat(rq.Warnings, terms.Warnings)
	for range 2 {
		rq.Warnings = warnings
		c.Expires, c.MaxTTL = leaseExpiry(rq, l, terms, increment)
		until := c.Expires
		if l.Inherited { // any earlier deadline could shorten the one that the other cluster has set
			c.Expires = max(c.Expires, l.Expires)
			until = l.LatestEnd()
		}
		if terms.Make == nil {
			break
		}
		if err := terms.Make(ctx, rq.Clock().Time(until)); err != nil {
			return nil, nil, FinalError(rq, err)
		}
		if !rq.Outbound().HasLostMuchOf(c.Expires.Sub(rq.State.Now), rq.State.Now) {
			break
		}
	}
	c.Step = *Transaction(rq)
	return c, wire.Encoded(terms.Data), nil
}

// leaseExpiry computes the new expiry of a lease. Apply enforces the same limits.
func leaseExpiry(
	rq *request.Context, l *lease.Lease, terms *engine.Renewal, increment time.Duration,
) (expires token.Instant, maxTTL time.Duration) {
	at := &rq.Mount.Request.Mount
	maxTTL = request.MinNonZero(at.MaxTTL, terms.MaxTTL)
	want := cmp.Or(increment, cmp.Or(terms.TTL, at.DefaultTTL))
	expires = min(rq.State.Now.Add(want), l.Issued.Add(request.MinNonZero(l.MaxTTL, maxTTL, fsm.MaxLife)))
	if got := expires.Sub(rq.State.Now); got < want {
		rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly",
			want, got.Truncate(time.Second))
	}
	return expires, maxTTL
}

// withCurrentGroups adds the groups that a directory has just reported to a renewal.
func withCurrentGroups(rq *request.Context, t *fsm.Transact, entityID string, user *engine.DirectoryUser) fsm.Command {
	entity, ok := identity.ParseID(entityID)
	if user == nil || !ok || !rq.Node.SupportsVersion(fsm.IdentityVersion) {
		return t
	}
	return &fsm.EntityRenewal{
		Transact: *t,
		Claim:    identity.Claim{Mount: rq.Mount.Entry.Accessor, Name: user.Alias, Groups: user.Groups, Entity: entity},
	}
}
