package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// guardCredentials applies request.Context.GuardCredentials to the paths of login methods.
func guardCredentials(rq *request.Context, p *engine.Path, op engine.Operation) error {
	switch {
	case rq.Mount.Engine.Method == nil || !p.GivesCredentials(op):
		return nil
	case p.Alias == nil:
		return rq.GuardCredentials(nil)
	}
	alias := p.Alias(enginecall.Request(rq))
	return rq.GuardCredentials(func(s *identity.Store) (identity.Entity, bool) {
		return s.EntityByAlias(rq.Mount.Entry.Accessor, alias)
	})
}
