package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/refusal"
)

// enforcementsKey is the key of changes of the MFA enforcements. Such a change makes the logins that
// are under way stale, so that a lagging node cannot admit one without a passcode.
const enforcementsKey = "f"

// PutMFAMethod writes a method. Method.Version is that of the replaced one, 0 for a new one.
type PutMFAMethod struct {
	Caller Caller     `cbor:"1,keyasint"`
	Method mfa.Method `cbor:"2,keyasint"`
}

func (*PutMFAMethod) Kind() Kind       { return KindPutMFAMethod }
func (c *PutMFAMethod) caller() Caller { return c.Caller }

// conflicts also reports that another method has the name: a request with a known name updates that
// method, and the proposer's replica may have lacked it.
func (c *PutMFAMethod) conflicts(m *Machine) bool {
	named, taken := m.mfa.Method(c.Method.Name)
	return m.mfa.methods.At(c.Method.ID).Version != c.Method.Version || taken && named.ID != c.Method.ID
}

func (c *PutMFAMethod) growth(*Machine) growth { return growthOfVersion(c.Method.Version) }

// growthOfVersion classifies the write of an object that replaces the given version.
func growthOfVersion(version uint64) growth {
	if version > 0 {
		return upkeepGrowth
	}
	return ordinaryGrowth
}

func (c *PutMFAMethod) apply(m *Machine, _ *applyContext) Result {
	method := c.Method
	switch err := method.Check(); {
	case m.meta.version < MFAVersion:
		return refuse(Invalid, refusal.MFAUnsupported, MFAVersion)
	case err != nil:
		return refuseFor(Invalid, err)
	case method.Version == 0 && m.mfa.methods.Len() >= mfa.MaxMethods:
		return refuse(Invalid, refusal.TooManyMFAMethods, mfa.MaxMethods)
	}
	method.Version++
	putCounted(&m.mfa.methods, method.ID, method, mfa.Method.Footprint)
	return Result{}
}

// DeleteMFAMethod deletes a method that no enforcement uses, with all its secrets. A missing method
// is no error.
type DeleteMFAMethod struct {
	Caller Caller `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

func (*DeleteMFAMethod) Kind() Kind       { return KindDeleteMFAMethod }
func (c *DeleteMFAMethod) caller() Caller { return c.Caller }

func (c *DeleteMFAMethod) apply(m *Machine, _ *applyContext) Result {
	t := &m.mfa
	for name, e := range t.enforcements.All {
		if slices.Contains(e.Methods, c.ID) {
			return refuse(Invalid, refusal.MFAMethodInUse, name)
		}
	}
	t.methods = t.methods.Delete(c.ID)
	t.secrets, _ = t.secrets.Cut(mfa.SecretKey(c.ID, ""))
	return Result{}
}

// PutMFAEnforcement writes an enforcement. Enforcement.Version is that of the replaced one, 0 for a
// new one.
type PutMFAEnforcement struct {
	Caller      Caller          `cbor:"1,keyasint"`
	Enforcement mfa.Enforcement `cbor:"2,keyasint"`
}

func (*PutMFAEnforcement) Kind() Kind       { return KindPutMFAEnforcement }
func (c *PutMFAEnforcement) caller() Caller { return c.Caller }

func (c *PutMFAEnforcement) conflicts(m *Machine) bool {
	return m.mfa.enforcements.At(c.Enforcement.Name).Version != c.Enforcement.Version
}

func (c *PutMFAEnforcement) growth(*Machine) growth { return growthOfVersion(c.Enforcement.Version) }

func (c *PutMFAEnforcement) apply(m *Machine, _ *applyContext) Result {
	e := c.Enforcement
	if err := e.Check(); err != nil {
		return refuseFor(Invalid, err)
	}
	if id, missing := m.mfa.missingMethod(e.Methods...); missing {
		return refuse(Invalid, refusal.MFAMethodNotFound, id)
	}
	if e.Version == 0 && m.mfa.enforcements.Len() >= mfa.MaxEnforcements {
		return refuse(Invalid, refusal.TooManyMFAEnforcements, mfa.MaxEnforcements)
	}
	e.Version++
	m.mfa.putEnforcement(e)
	return m.rules.bumpEpoch(enforcementsKey)
}

// DeleteMFAEnforcement deletes an enforcement. A missing one is no error.
type DeleteMFAEnforcement struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteMFAEnforcement) Kind() Kind       { return KindDeleteMFAEnforcement }
func (c *DeleteMFAEnforcement) caller() Caller { return c.Caller }

func (c *DeleteMFAEnforcement) apply(m *Machine, _ *applyContext) Result {
	m.mfa.enforcements = m.mfa.enforcements.Delete(c.Name)
	return Result{}
}

// AddMFASecret stores the secret of an entity. It never replaces one: the result is then Stale.
type AddMFASecret struct {
	Caller Caller     `cbor:"1,keyasint"`
	Secret mfa.Secret `cbor:"2,keyasint"`
}

func (*AddMFASecret) Kind() Kind             { return KindAddMFASecret }
func (c *AddMFASecret) caller() Caller       { return c.Caller }
func (*AddMFASecret) growth(*Machine) growth { return ordinaryGrowth }

func (c *AddMFASecret) conflicts(m *Machine) bool {
	_, exists := m.mfa.secrets.Get(c.Secret.Key())
	return exists || !m.hasMFAMethodAndEntity(&c.Secret)
}

func (c *AddMFASecret) apply(m *Machine, x *applyContext) Result {
	s := c.Secret
	if err := s.Check(); err != nil {
		return refuseFor(Invalid, err)
	}
	s.Created = x.at
	m.mfa.putSecret(s)
	return Result{}
}

// DestroyMFASecret deletes the secret of an entity. A missing secret is no error.
type DestroyMFASecret struct {
	Caller Caller `cbor:"1,keyasint"`
	Method string `cbor:"2,keyasint"`
	Entity string `cbor:"3,keyasint"`
}

func (*DestroyMFASecret) Kind() Kind       { return KindDestroyMFASecret }
func (c *DestroyMFASecret) caller() Caller { return c.Caller }

func (c *DestroyMFASecret) apply(m *Machine, _ *applyContext) Result {
	m.mfa.secrets = m.mfa.secrets.Delete(mfa.SecretKey(c.Method, c.Entity))
	return Result{}
}

// UnlockMFASecret forgets the wrong passcodes of an entity. A missing secret is no error.
type UnlockMFASecret struct {
	Caller Caller `cbor:"1,keyasint"`
	Method string `cbor:"2,keyasint"`
	Entity string `cbor:"3,keyasint"`
}

func (*UnlockMFASecret) Kind() Kind       { return KindUnlockMFASecret }
func (c *UnlockMFASecret) caller() Caller { return c.Caller }

func (c *UnlockMFASecret) apply(m *Machine, _ *applyContext) Result {
	if s, ok := m.mfa.Secret(c.Method, c.Entity); ok {
		s.Lockout = mfa.Lockout{}
		m.mfa.putSecret(s)
	}
	return Result{}
}
