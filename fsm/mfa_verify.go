package fsm

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MFARequest identifies a login that waits for passcodes. The machine learns of it only when it is
// completed, so waiting logins occupy nothing. The CBOR keys are on disk: never reuse one.
type MFARequest struct {
	Nonce    [16]byte      `cbor:"1,keyasint"`
	Deadline token.Instant `cbor:"2,keyasint"`
}

// key sorts requests by their deadline.
func (r MFARequest) key() string {
	return string(append(binary.BigEndian.AppendUint64(make([]byte, 0, 24), uint64(r.Deadline)), r.Nonce[:]...))
}

// Awaits reports whether a request can still be completed at now.
func (t MFA) Awaits(r MFARequest, now token.Instant) bool {
	_, completed := t.completed.Get(r.key())
	return !completed && now < r.Deadline
}

// mfaSweepStep is the number of completed requests that one log entry forgets.
const mfaSweepStep = 256

func (t *MFA) sweep(m *Machine) {
	before := t.completed
	before.All(func(key string, r MFARequest) bool {
		if r.Deadline > m.meta.at {
			return false
		}
		t.completed = t.completed.Delete(key)
		return before.Len()-t.completed.Len() < mfaSweepStep
	})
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
// completes the request; the proposer then issues the token.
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

// conflicts reports whether a secret has been destroyed or replaced, or self-enrollment is no longer
// allowed.
func (c *VerifyMFA) conflicts(m *Machine) bool {
	return !m.hasEntity(c.Entity) || slices.ContainsFunc(c.Attempts, func(a MFAAttempt) bool {
		if a.Enroll != nil {
			return !m.mfa.MaySelfEnroll(a.Method, c.Entity)
		}
		s, ok := m.mfa.Secret(a.Method, c.Entity)
		return !ok || s.ID != a.SecretID
	})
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
	t := &m.mfa
	switch {
	case !c.wellFormed():
		return refuse(Invalid, refusal.MFAInvalidAttempts)
	case !t.Awaits(c.Request, x.at):
		return refuse(Invalid, refusal.MFARequestEnded)
	}
	var accepted []mfa.Secret
	refused := map[string]error{}
	for _, a := range c.Attempts {
		if s, err := t.attempt(c.Entity, a, x.at); err != nil {
			refused[a.Method] = err
		} else {
			accepted = append(accepted, s)
		}
	}
	for _, methods := range c.Constraints {
		if !slices.ContainsFunc(accepted, func(s mfa.Secret) bool { return slices.Contains(methods, s.Method) }) {
			return refuseFor(Forbidden, firstRefusal(methods, refused))
		}
	}
	for _, s := range accepted {
		t.putSecret(s)
	}
	t.completed = t.completed.Put(c.Request.key(), c.Request, 0)
	return Result{}
}

func (c *VerifyMFA) wellFormed() bool {
	for i, a := range c.Attempts {
		if i > 0 && c.Attempts[i-1].Method >= a.Method {
			return false
		}
		if s := a.Enroll; s != nil && (s.Method != a.Method || s.Entity != c.Entity || s.Check() != nil) {
			return false
		}
	}
	return len(c.Constraints) > 0 && len(c.Constraints) <= mfa.MaxEnforcements
}

// attempt returns the secret as it is after the use of a right passcode, without storing it. It
// stores the count of a wrong one. A used passcode is no guess, so it is not counted.
func (t *MFA) attempt(entity string, a MFAAttempt, now token.Instant) (mfa.Secret, error) {
	s, stored := t.Secret(a.Method, entity)
	if a.Enroll != nil {
		s = *a.Enroll
		s.Created = now
	}
	switch {
	case s.Lockout.Active(now):
		return s, MFALockoutError(s.Lockout, now)
	case a.Step == 0:
		if stored {
			s.Lockout = s.Lockout.AfterFailure(t.methods.At(a.Method).MaxAttempts, s.Parameters.Period, now)
			t.putSecret(s)
		}
		return s, refusal.New(refusal.MFAWrongPasscode)
	case s.Used.Contains(a.Step):
		return s, refusal.New(refusal.MFAUsedPasscode)
	}
	s.Used, s.Lockout = s.Used.With(a.Step), mfa.Lockout{}
	return s, nil
}

// MFALockoutError returns the refusal of a passcode during a lockout.
func MFALockoutError(l mfa.Lockout, now token.Instant) error {
	return refusal.New(refusal.MFALockedOut, l.Until.Time().Sub(now.Time()).Truncate(time.Second)+time.Second)
}

// firstRefusal returns the reason why none of the methods has a passcode that counts.
func firstRefusal(methods []string, refused map[string]error) error {
	for _, id := range methods {
		if err := refused[id]; err != nil {
			return err
		}
	}
	return refusal.New(refusal.MFAWrongPasscode)
}
