package loginmfa

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// PutMFAMethod writes a method. Method.Version is that of the replaced one, 0 for a new one.
type PutMFAMethod struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Method mfa.Method  `cbor:"2,keyasint"`
}

func (*PutMFAMethod) Kind() core.Kind         { return KindPutMFAMethod }
func (*PutMFAMethod) Scoped()                 {}
func (c *PutMFAMethod) Sender() core.Caller   { return c.Caller }
func (*PutMFAMethod) Needs() core.Requirement { return needsMFA }

// Conflicts also reports that another method has the name: a request with a known name updates that
// method, and the proposer's replica may have lacked it.
func (c *PutMFAMethod) Conflicts(m *core.Machine) bool {
	return Of(m).Table.MethodConflicts(&c.Method)
}

func (c *PutMFAMethod) Growth(*core.Machine) core.Growth { return growthOfVersion(c.Method.Version) }

// Bounds returns the bounds of enforcements at the present cluster version.
func Bounds(m *core.Machine) mfa.Bounds {
	return core.Bound(&m.Meta, mfa.EarlierBounds(), mfa.PresentBounds())
}

// growthOfVersion classifies the write of an object that replaces the given version.
func growthOfVersion(version uint64) core.Growth {
	if version > 0 {
		return core.UpkeepGrowth
	}
	return core.OrdinaryGrowth
}

func (c *PutMFAMethod) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r, ok := resolveOwn(m, x, []string{c.Method.ID}); !ok {
		return r
	}
	table, namespaces := ResolveTable(m, x), m.Namespaces.Table
	if team := namespaces.TeamOf(m.Namespaces.Acting()); team != "" && c.Method.Version == 0 && table.TeamIsFull(namespaces, team) {
		return core.Refuse(core.Invalid, refusal.TooManyMFAMethodsOfTeam, namespaces.Get(team).Path, mfa.MaxMethods)
	}
	return core.RefuseInvalid(table.PutMethod(c.Method))
}

func (c *PutMFAMethod) GoingBack(m *core.Machine) core.Outcome {
	before := *Of(m)
	return restore.Keep(core.RemovalsHold, func(rw *rewind) { rw.keepSelfEnrollmentEnd(c.Method.ID, before) })
}

// DeleteMFAMethod deletes a method that no enforcement uses, with all its secrets. A missing method
// is no error.
type DeleteMFAMethod struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     string      `cbor:"2,keyasint"`
}

func (*DeleteMFAMethod) Kind() core.Kind       { return KindDeleteMFAMethod }
func (*DeleteMFAMethod) Scoped()               {}
func (c *DeleteMFAMethod) Sender() core.Caller { return c.Caller }

func (c *DeleteMFAMethod) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r, ok := resolveOwn(m, x, []string{c.ID}); !ok {
		return r
	}
	return core.RefuseInvalid(ResolveTable(m, x).DeleteMethod(c.ID))
}

func (c *DeleteMFAMethod) GoingBack(m *core.Machine) core.Outcome {
	before := *Of(m)
	return restore.Keep(core.RemovalsHold, func(rw *rewind) { rw.keepMethodDeletion(c.ID, before) })
}

// PutMFAEnforcement writes an enforcement. Enforcement.Version is that of the replaced one, 0 for a
// new one.
type PutMFAEnforcement struct {
	Caller      core.Caller     `cbor:"1,keyasint"`
	Enforcement mfa.Enforcement `cbor:"2,keyasint"`
}

func (*PutMFAEnforcement) Kind() core.Kind       { return KindPutMFAEnforcement }
func (*PutMFAEnforcement) Scoped()               {}
func (c *PutMFAEnforcement) Sender() core.Caller { return c.Caller }

func (c *PutMFAEnforcement) Conflicts(m *core.Machine) bool {
	old, _ := Of(m).Enforcement(c.Enforcement.Name)
	return old.Version != c.Enforcement.Version
}

func (c *PutMFAEnforcement) Growth(*core.Machine) core.Growth {
	return growthOfVersion(c.Enforcement.Version)
}

func (c *PutMFAEnforcement) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	e := &c.Enforcement
	if r, ok := resolveOwn(m, x, e.Methods, slices.Concat(e.Groups, e.Entities)...); !ok {
		return r
	}
	if err := ResolveTable(m, x).PutEnforcementWithin(c.Enforcement, Bounds(m)); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	if m.Meta.Supports(core.ProofVersion) && len(c.Enforcement.Groups) > 0 {
		m.Meta.Events.Add(core.Event{Type: core.EventPolicyChanged, Cause: core.CauseIdentity, More: true})
	}
	return m.Rules.BumpEpoch(core.EnforcementsKeyOf(m.Namespaces.Acting()))
}

func (c *PutMFAEnforcement) GoingBack(m *core.Machine) core.Outcome {
	before := *Of(m)
	return restore.Keep(core.RemovalsHold, func(rw *rewind) { rw.keepEnforcement(c.Enforcement.Name, before) })
}

// DeleteMFAEnforcement deletes an enforcement. A missing one is no error.
type DeleteMFAEnforcement struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteMFAEnforcement) Kind() core.Kind                      { return KindDeleteMFAEnforcement }
func (*DeleteMFAEnforcement) Scoped()                              {}
func (*DeleteMFAEnforcement) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *DeleteMFAEnforcement) Sender() core.Caller                { return c.Caller }

func (c *DeleteMFAEnforcement) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ResolveTable(m, x).DeleteEnforcement(c.Name)
	return core.Result{}
}

// AddMFASecret stores the secret of an entity. It never replaces one: the result is then Stale.
type AddMFASecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Secret mfa.Secret  `cbor:"2,keyasint"`
}

func (*AddMFASecret) Kind() core.Kind                  { return KindAddMFASecret }
func (*AddMFASecret) Scoped()                          {}
func (c *AddMFASecret) Sender() core.Caller            { return c.Caller }
func (*AddMFASecret) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *AddMFASecret) Conflicts(m *core.Machine) bool {
	_, exists := Of(m).Secret(c.Secret.Method, c.Secret.Entity)
	return exists || !hasMFAMethodAndEntity(m, &c.Secret)
}

func (c *AddMFASecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r, ok := resolveOwn(m, x, []string{c.Secret.Method}, c.Secret.Entity); !ok {
		return r
	}
	s := c.Secret
	if err := s.Check(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	s.Created = x.At
	ResolveTable(m, x).PutSecret(s)
	return core.Result{}
}

func (c *AddMFASecret) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.FromPresent, func(rw *rewind) { rw.followSecret(c.Secret.Method, c.Secret.Entity) })
}

// DestroyMFASecret deletes the secret of an entity. A missing secret is no error.
type DestroyMFASecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Method string      `cbor:"2,keyasint"`
	Entity string      `cbor:"3,keyasint"`
}

func (*DestroyMFASecret) Kind() core.Kind       { return KindDestroyMFASecret }
func (*DestroyMFASecret) Scoped()               {}
func (c *DestroyMFASecret) Sender() core.Caller { return c.Caller }

func (c *DestroyMFASecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r, ok := resolveOwn(m, x, []string{c.Method}, c.Entity); !ok {
		return r
	}
	ResolveTable(m, x).DeleteSecret(c.Method, c.Entity)
	return core.Result{}
}

func (c *DestroyMFASecret) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.FromPresent, func(rw *rewind) { rw.followSecret(c.Method, c.Entity) })
}

// UnlockMFASecret forgets the wrong passcodes of an entity. A missing secret is no error.
type UnlockMFASecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Method string      `cbor:"2,keyasint"`
	Entity string      `cbor:"3,keyasint"`
}

func (*UnlockMFASecret) Kind() core.Kind                      { return KindUnlockMFASecret }
func (*UnlockMFASecret) Scoped()                              {}
func (*UnlockMFASecret) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *UnlockMFASecret) Sender() core.Caller                { return c.Caller }

func (c *UnlockMFASecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r, ok := resolveOwn(m, x, []string{c.Method}, c.Entity); !ok {
		return r
	}
	t := ResolveTable(m, x)
	if s, ok := t.Secret(c.Method, c.Entity); ok {
		s.Lockout = mfa.Lockout{}
		t.PutSecret(s)
	}
	return core.Result{}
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

func (*VerifyMFA) Kind() core.Kind { return KindVerifyMFA }
func (*VerifyMFA) Scoped()         {}

func (c *VerifyMFA) Conflicts(m *core.Machine) bool {
	return !m.HasEntity(c.Entity) || Of(m).Table.Outdates(c.verification())
}

func (c *VerifyMFA) verification() *mfa.Verification {
	v := &mfa.Verification{Entity: c.Entity, Constraints: c.Constraints}
	for _, a := range c.Attempts {
		v.Attempts = append(v.Attempts, mfa.Attempt(a))
	}
	return v
}

// Growth admits all but enrollments: administrators must be able to log in while the budget is full,
// and each completed request has cost a passcode.
func (c *VerifyMFA) Growth(*core.Machine) core.Growth {
	if slices.ContainsFunc(c.Attempts, func(a MFAAttempt) bool { return a.Enroll != nil }) {
		return core.OrdinaryGrowth
	}
	return core.NoGrowth
}

// Apply counts wrong passcodes even though it refuses the command. It uses up right ones only if they
// complete the login.
func (c *VerifyMFA) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	var methods []string
	for _, a := range c.Attempts {
		methods = append(methods, a.Method)
	}
	if r, ok := resolveOwn(m, x, methods, c.Entity); !ok {
		return r
	}
	t, v := Of(m), c.verification()
	switch {
	case !v.WellFormed():
		return core.Refuse(core.Invalid, refusal.MFAInvalidAttempts)
	case !t.Awaits(c.Request, x.At):
		return core.Refuse(core.Invalid, refusal.MFARequestEnded)
	}
	bits, err := ResolveTable(m, x).Verify(v, x.At)
	if err != nil {
		return core.RefuseFor(core.Forbidden, err)
	}
	t.completed = ordered.Put(t.completed, c.Request.key(), c.Request, 0)
	if !m.Meta.Supports(core.ProofVersion) {
		return core.Result{}
	}
	return core.Result{Count: bits}
}

func (c *VerifyMFA) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.FromPresent, func(rw *rewind) {
		for _, a := range c.Attempts {
			rw.followSecret(a.Method, c.Entity)
		}
	})
}

// Accepted returns the methods whose passcodes have counted. Result.Count has a bit for each
// attempt, which mfa.MaxMethods allows.
func (c *VerifyMFA) Accepted(r *core.Result) (methods []string) {
	for i, a := range c.Attempts {
		if r.Count&(1<<i) != 0 {
			methods = append(methods, a.Method)
		}
	}
	return methods
}

// MFALockoutError returns the refusal of a passcode during a lockout.
func MFALockoutError(l mfa.Lockout, now token.Instant) error { return l.Refusal(now) }
