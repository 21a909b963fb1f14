package mfa

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Attempt is the comparison of one passcode with a secret.
type Attempt struct {
	Method   string
	SecretID string
	Step     Step    // whose passcode it is; 0 if it is wrong
	Enroll   *Secret // replaces SecretID in a self-enrollment
}

// Verification holds the passcodes of one login.
type Verification struct {
	Entity   string
	Attempts []Attempt // sorted by method, at most one for each
	// Constraints has the methods of each enforcement. One passcode of each list must count.
	Constraints [][]string
}

// WellFormed reports whether v is as its fields describe.
func (v *Verification) WellFormed() bool {
	for i, a := range v.Attempts {
		if i > 0 && v.Attempts[i-1].Method >= a.Method {
			return false
		}
		if s := a.Enroll; s != nil && (s.Method != a.Method || s.Entity != v.Entity || s.Check() != nil) {
			return false
		}
	}
	return len(v.Constraints) > 0 && len(v.Constraints) <= MaxEnforcements
}

// Outdates reports whether a secret of v has been destroyed or replaced, or self-enrollment is no
// longer allowed.
func (t Table) Outdates(v *Verification) bool {
	return slices.ContainsFunc(v.Attempts, func(a Attempt) bool {
		if a.Enroll != nil {
			return !t.MaySelfEnroll(a.Method, v.Entity)
		}
		s, ok := t.Secret(a.Method, v.Entity)
		return !ok || s.ID != a.SecretID
	})
}

// Verify returns a bit for each attempt that counts. It counts wrong passcodes even though it then
// may fail. It uses up right ones, and stores enrollments, only if they satisfy all constraints.
func (t *Table) Verify(v *Verification, now token.Instant) (counted uint64, err error) {
	var accepted []Secret
	refused := map[string]error{}
	for i, a := range v.Attempts {
		if s, err := t.attempt(v.Entity, a, now); err != nil {
			refused[a.Method] = err
		} else {
			accepted, counted = append(accepted, s), counted|1<<i
		}
	}
	for _, methods := range v.Constraints {
		if !slices.ContainsFunc(accepted, func(s Secret) bool { return slices.Contains(methods, s.Method) }) {
			return 0, firstRefusal(methods, refused)
		}
	}
	for _, s := range accepted {
		t.PutSecret(s)
	}
	return counted, nil
}

// attempt returns the secret as it is after the use of a right passcode, without storing it. It
// stores the count of a wrong one. A used passcode is no guess, so it is not counted.
func (t *Table) attempt(entity string, a Attempt, now token.Instant) (Secret, error) {
	s, stored := t.Secret(a.Method, entity)
	if a.Enroll != nil {
		s = *a.Enroll
		s.Created = now
	}
	switch {
	case s.Lockout.Active(now):
		return s, s.Lockout.Refusal(now)
	case a.Step == 0:
		if stored {
			s.Lockout = s.Lockout.AfterFailure(ordered.At(t.methods, a.Method).MaxAttempts, s.Parameters.Period, now)
			t.PutSecret(s)
		}
		return s, refusal.New(refusal.MFAWrongPasscode)
	case s.Used.Contains(a.Step):
		return s, refusal.New(refusal.MFAUsedPasscode)
	}
	s.Used, s.Lockout = s.Used.With(a.Step), Lockout{}
	return s, nil
}

// Refusal returns the refusal of a passcode during the lockout.
func (l Lockout) Refusal(now token.Instant) error {
	return refusal.New(refusal.MFALockedOut, l.Until.Sub(now).Truncate(time.Second)+time.Second)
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
