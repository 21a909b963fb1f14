package mount

import "time"

// Lockout configures the refusal of users with too many failed logins. Zero values mean the
// defaults.
type Lockout struct {
	Threshold uint32        `cbor:"1,keyasint,omitempty"` // failures that lock a user out; 0: 5
	Duration  time.Duration `cbor:"2,keyasint,omitempty"` // from the last failure; 0: 15 min
	Reset     time.Duration `cbor:"3,keyasint,omitempty"` // pause that resets the count; 0: 15 min
	Disabled  bool          `cbor:"4,keyasint,omitempty"`
	// ByDefault reports that no operator has chosen Disabled, so that any setting ends it. Since cluster version 10.
	ByDefault bool `cbor:"5,keyasint,omitempty"`
}

// The defaults of a Lockout.
const (
	DefaultLockoutThreshold = 5
	DefaultLockoutDuration  = 15 * time.Minute
)

// Resolved returns l with defaults in its unset fields.
func (l Lockout) Resolved() Lockout {
	if l.Threshold == 0 {
		l.Threshold = DefaultLockoutThreshold
	}
	if l.Duration == 0 {
		l.Duration = DefaultLockoutDuration
	}
	if l.Reset == 0 {
		l.Reset = DefaultLockoutDuration
	}
	return l
}
