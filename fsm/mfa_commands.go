package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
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

func (*PutMFAMethod) needs() requirement { return requirement{MFAVersion, refusal.MFAUnsupported} }

// conflicts also reports that another method has the name: a request with a known name updates that
// method, and the proposer's replica may have lacked it.
func (c *PutMFAMethod) conflicts(m *Machine) bool {
	return m.mfa.table.MethodConflicts(&c.Method)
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
	return refuseInvalid(m.mfa.table.PutMethod(c.Method))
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
	return refuseInvalid(m.mfa.table.DeleteMethod(c.ID))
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
	old, _ := m.mfa.Enforcement(c.Enforcement.Name)
	return old.Version != c.Enforcement.Version
}

func (c *PutMFAEnforcement) growth(*Machine) growth { return growthOfVersion(c.Enforcement.Version) }

func (c *PutMFAEnforcement) apply(m *Machine, _ *applyContext) Result {
	if err := m.mfa.table.PutEnforcement(c.Enforcement); err != nil {
		return refuseFor(Invalid, err)
	}
	if m.meta.supports(ProofVersion) && len(c.Enforcement.Groups) > 0 {
		m.meta.events.add(Event{Type: EventPolicyChanged, Cause: causeIdentity, More: true})
	}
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
	m.mfa.table.DeleteEnforcement(c.Name)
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
	_, exists := m.mfa.Secret(c.Secret.Method, c.Secret.Entity)
	return exists || !m.hasMFAMethodAndEntity(&c.Secret)
}

func (c *AddMFASecret) apply(m *Machine, x *applyContext) Result {
	s := c.Secret
	if err := s.Check(); err != nil {
		return refuseFor(Invalid, err)
	}
	s.Created = x.at
	m.mfa.table.PutSecret(s)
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
	m.mfa.table.DeleteSecret(c.Method, c.Entity)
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
		m.mfa.table.PutSecret(s)
	}
	return Result{}
}

// MFAAttempt is the proposer's comparison of one passcode with a secret.
type MFAAttempt struct {
	Method   string   `cbor:"1,keyasint"`
	SecretID string   `cbor:"2,keyasint,omitempty"`
	Step     mfa.Step `cbor:"3,keyasint,omitempty"` // whose passcode it is; 0 if it is wrong
	// Enroll replaces SecretID in a self-enrollment. It is stored if the login is completed.
	Enroll *mfa.Secret `cbor:"4,keyasint,omitempty"`
}

// VerifyMFA decides whether the passcodes of a login count. If they do, it uses them up and
// completes the request; the proposer then issues the token with the methods of Accepted.
//
// Right and wrong passcodes take the same way through the log. If a right one took a shorter way, it
// would overtake parallel wrong guesses, and arrive before the lockout that they cause.
type VerifyMFA struct {
	Request  MFARequest   `cbor:"1,keyasint"`
	Entity   string       `cbor:"2,keyasint"`
	Attempts []MFAAttempt `cbor:"3,keyasint"` // sorted by method, at most one for each
	// Constraints has the methods of each enforcement. One passcode of each list must count.
	Constraints [][]string `cbor:"4,keyasint"`
}

func (*VerifyMFA) Kind() Kind { return KindVerifyMFA }

func (c *VerifyMFA) conflicts(m *Machine) bool {
	return !m.hasEntity(c.Entity) || m.mfa.table.Outdates(c.verification())
}

func (c *VerifyMFA) verification() *mfa.Verification {
	v := &mfa.Verification{Entity: c.Entity, Constraints: c.Constraints}
	for _, a := range c.Attempts {
		v.Attempts = append(v.Attempts, mfa.Attempt(a))
	}
	return v
}

// growth admits all but enrollments: administrators must be able to log in while the budget is full,
// and each completed request has cost a passcode.
func (c *VerifyMFA) growth(*Machine) growth {
	if slices.ContainsFunc(c.Attempts, func(a MFAAttempt) bool { return a.Enroll != nil }) {
		return ordinaryGrowth
	}
	return noGrowth
}

// apply counts wrong passcodes even though it refuses the command. It uses up right ones only if they
// complete the login.
func (c *VerifyMFA) apply(m *Machine, x *applyContext) Result {
	t, v := &m.mfa, c.verification()
	switch {
	case !v.WellFormed():
		return refuse(Invalid, refusal.MFAInvalidAttempts)
	case !t.Awaits(c.Request, x.at):
		return refuse(Invalid, refusal.MFARequestEnded)
	}
	bits, err := t.table.Verify(v, x.at)
	if err != nil {
		return refuseFor(Forbidden, err)
	}
	t.completed = ordered.Put(t.completed, c.Request.key(), c.Request, 0)
	if !m.meta.supports(ProofVersion) {
		return Result{}
	}
	return Result{Count: bits}
}

// Accepted returns the methods whose passcodes have counted. Result.Count has a bit for each
// attempt, which mfa.MaxMethods allows.
func (c *VerifyMFA) Accepted(r *Result) (methods []string) {
	for i, a := range c.Attempts {
		if r.Count&(1<<i) != 0 {
			methods = append(methods, a.Method)
		}
	}
	return methods
}

// MFALockoutError returns the refusal of a passcode during a lockout.
func MFALockoutError(l mfa.Lockout, now token.Instant) error { return l.Refusal(now) }
