package fsm

import (
	"errors"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// insertToken adds a token to the forest, or returns a refusal. Every token but the first root token
// enters here, so no command can escape the lease count quotas.
func (m *Machine) insertToken(rec *token.Record, parent forest.Ref) (forest.Ref, Result) {
	if r, ok := m.leaseQuotas.admitToken(rec); !ok {
		return 0, r
	}
	m.tokens.releaseDeadHash(rec.Hash, rec.Accessor)
	if !m.tokens.releaseKey(rec.Hash) {
		return 0, refuse(Invalid, refusal.DuplicateTokenID)
	}
	ref, err := m.tokens.forest.Insert(rec, parent)
	switch {
	case errors.Is(err, forest.ErrDuplicateHash):
		return 0, refuse(Invalid, refusal.DuplicateTokenID)
	case err != nil:
		return 0, refuseBecause(Invalid, refusal.TokenNotCreated, err)
	}
	return ref, Result{}
}
