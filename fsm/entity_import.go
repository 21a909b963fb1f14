package fsm

import "github.com/tokengrove/grove/fsm/identity"

// ImportLogin repeats for an alias what its last login at an old server has left there: its metadata
// and its external groups. It issues no token.
type ImportLogin struct {
	Caller Caller         `cbor:"1,keyasint"`
	Claim  identity.Claim `cbor:"2,keyasint"`
}

func (*ImportLogin) Kind() Kind             { return KindImportLogin }
func (c *ImportLogin) caller() Caller       { return c.Caller }
func (*ImportLogin) growth(*Machine) growth { return ordinaryGrowth }

func (c *ImportLogin) apply(m *Machine, _ *applyContext) Result {
	if err := m.mounts.checkAuthAccessor(c.Claim.Mount); err != nil {
		return refuseFor(Invalid, err)
	}
	return m.identities.login(&c.Claim, func() Result { return Result{} })
}
