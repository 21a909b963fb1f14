package request

import (
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Origins finds the trail of the caller, the chain of credentials that has led to it, and passes
// the trail on to the credentials that the caller obtains. It also keeps a token from obtaining a
// credential that would escape its limits.
type Origins struct{ rq *Context }

// Origins returns the Origins of the request.
func (rq *Context) Origins() Origins { return Origins{rq} }

// noteCaller stores the trail of a live caller if the request is wrapped or audited. These requests
// need the trail after their effect, which may end the caller's token.
func (o Origins) noteCaller(v fsm.ScopeView, caller *token.Record, batchParent token.Accessor) {
	rq := o.rq
	rq.Auth.trail = nil
	if rq.Input.WrapTTL > 0 || rq.IsAudited() {
		rq.Auth.trail = v.Tokens().Shorten(fsm.AcrossNamespaces(v).Tokens().TrailOf(caller, batchParent))
	}
}

// NoteLogin makes Caller return the trail of rec, the token that a login issues.
func (o Origins) NoteLogin(rec *token.Record) {
	own := rec.Step()
	if own.At == 0 { // Apply will set a slightly later time
		own.At = o.rq.State.Now
	}
	o.rq.Auth.trail = rec.Login.Makers(own.Kind).Then(own)
}

// Caller returns the trail of the caller. It is nil without a caller, and may be nil if the caller
// has ended.
func (o Origins) Caller() token.Trail {
	rq := o.rq
	if rq.Auth.trail == nil && rq.HasToken() && rq.BatchTokens().openCaller() == nil {
		rq.Scope().View(func(v fsm.ScopeView) {
			rq.Auth.trail = v.Tokens().Shorten(fsm.AcrossNamespaces(v).Tokens().TrailOf(&rq.Caller, rq.BatchTokens().ParentOfCaller()))
		})
	}
	return rq.Auth.trail
}

// CallerInRealTime is Caller for an audit record.
func (o Origins) CallerInRealTime() token.Trail {
	return o.Caller().InRealTime(o.rq.Clock().Calendar())
}

// Makers returns the trail of the makers of a credential of the given kind that this request
// issues. That is the trail of the caller, or nil below fsm.OriginVersion. It refuses a credential
// that an incident would contain.
func (o Origins) Makers(kind token.StepKind) (token.Trail, error) {
	rq := o.rq
	if !rq.Node.SupportsVersion(fsm.OriginVersion) {
		return nil, nil
	}
	makers := o.Caller()
	if makers == nil {
		return nil, apierror.ErrPermissionDenied
	}
	// If the caller has ended meanwhile, its record may show only a part of its trail.
	if !makers.IsComplete() && !o.callerLives() {
		return nil, apierror.ErrPermissionDenied
	}
	return makers, o.Admit(makers.Then(token.NewStep(kind, 0, rq.State.Now, rq.Key(rq.Path))))
}

func (o Origins) callerLives() (alive bool) {
	rq := o.rq
	rq.Scope().View(func(v fsm.ScopeView) { alive = fsm.AcrossNamespaces(v).Tokens().IsAlive(rq.Caller.Hash, 0) })
	return alive || rq.Caller.Type == token.Batch
}

// Admit refuses a new credential with that trail if an incident would contain it.
func (o Origins) Admit(t token.Trail) error {
	var locks []fsm.Lock
	o.rq.Scope().View(func(v fsm.ScopeView) { locks = fsm.AcrossNamespaces(v).Tokens().ContainmentsOf(t) })
	if len(locks) > 0 {
		return apierror.New(http.StatusForbidden, refusal.New(refusal.SourceContained, locks[0].Name).Error())
	}
	return nil
}

// AdmitAccount refuses a new token for the account name at the login method with the given
// accessor, while an incident contains that account. makers is the origin of the new token.
func (o Origins) AdmitAccount(accessor, name string, makers token.Origin) (err error) {
	o.rq.Scope().View(func(v fsm.ScopeView) {
		if l, contained := fsm.AcrossNamespaces(v).ContainmentOfAccount(accessor, name, makers); contained {
			err = apierror.New(http.StatusForbidden, refusal.New(refusal.SourceContained, l.Name).Error())
		}
	})
	return err
}

// Clients returns the trails of the client and the actor of a token exchange. It is nil for other
// requests.
func (o Origins) Clients() token.Trail {
	if x := o.rq.Input.Exchange; x != nil && o.rq.Node.SupportsVersion(fsm.WholeIncidentVersion) {
		return x.Clients
	}
	return nil
}

// WithClients returns the stored form of makers, with the trails of Clients added. It is for tokens
// whose origin Apply does not assign.
func (o Origins) WithClients(makers token.Trail) token.Origin {
	if clients := o.Clients(); clients != nil {
		return o.stored(makers.RotatedBy(clients, token.StepID(o.rq.State.Now), o.rq.State.Now))
	}
	return makers.Pack()
}

// stored returns the form in which a command carries a trail, "" below fsm.OriginVersion.
func (o Origins) stored(t token.Trail) token.Origin {
	if !o.rq.Node.SupportsVersion(fsm.OriginVersion) {
		return ""
	}
	o.rq.Scope().View(func(v fsm.ScopeView) { t = v.Tokens().Shorten(t) })
	return t.Pack()
}

// rewrapped returns the makers of the wrapping token that replaces another one.
func (o Origins) rewrapped(replaced *token.Record) token.Trail {
	own := replaced.Step()
	makers := replaced.Login.Makers(own.Kind).Then(own)
	if o.rq.Caller.Hash == replaced.Hash {
		return makers
	}
	return makers.RotatedBy(o.Caller(), own.ID, o.rq.State.Now)
}
