package mounts

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// guardCredentials applies request.Origins.GuardCredentials to the paths of login methods.
func guardCredentials(rq *request.Context, p *engine.Path, op engine.Operation) error {
	switch {
	case rq.Mount.Engine.Method == nil || !p.GivesCredentials(op):
		return nil
	case p.Alias == nil:
		return rq.Origins().GuardCredentials(nil)
	}
	alias := p.Alias(enginecall.Request(rq))
	return rq.Origins().GuardCredentials(func(s fsm.IdentityView) (identity.Entity, bool) {
		return s.EntityByAlias(rq.Mount.Entry.Accessor, alias)
	})
}

// barsEntity reports whether a certificate of a login has the bar of e, or of an entity that was merged into e.
func barsEntity(l *engine.Login, e *identity.Entity) bool {
	return slices.ContainsFunc(l.Chain[:l.TrustedFrom], func(c engine.CertificateRef) bool {
		isBarred := func(id string) bool { return engine.Serial(c.Serial).HasBar(engine.LoginBar(id)) }
		return isBarred(e.ID.String()) || slices.ContainsFunc(e.Merged.Strings(), isBarred)
	})
}

// checkOwnJWT refuses a login with an inactive identity token of this cluster. It forgets any other JWT,
// which a pending login need not carry.
func checkOwnJWT(rq *request.Context, l *engine.Login) error {
	if l.JWT == "" {
		return nil
	}
	var own bool
	var err error
	// Only the root namespace issues identity tokens, so it has their keys and their subjects.
	rq.Inside(namespace.RootNamespace(), func() { own, err = rq.Node.CheckOwnJWT(rq, l) })
	if !own {
		l.JWT = ""
	}
	return err
}
