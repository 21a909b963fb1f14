package wire

import "cmp"

// MFARequirement takes the place of a token in the response to a login that needs passcodes.
type MFARequirement struct {
	RequestID   string                   `json:"mfa_request_id"`
	Constraints map[string]MFAConstraint `json:"mfa_constraints"` // by the name of the enforcement
}

// MFAConstraint lists the methods of which any one satisfies an enforcement.
type MFAConstraint struct {
	Any []MFAMethod `json:"any"`
}

// MFAMethod describes a method to the user who logs in.
type MFAMethod struct {
	Type           string `json:"type"`
	ID             string `json:"id"`
	Name           string `json:"name,omitempty"`
	UsesPasscode   bool   `json:"uses_passcode"`
	Enrolled       bool   `json:"enrolled"` // the user has a secret
	SelfEnrollment bool   `json:"self_enrollment_enabled,omitempty"`
}

// Label returns the name of the method, or its ID if it has none.
func (m MFAMethod) Label() string {
	return cmp.Or(m.Name, m.ID)
}

// Choices returns the methods that the user can use: those with a secret or, if there are none, the
// first one that allows self-enrollment.
func (c MFAConstraint) Choices() (usable []MFAMethod) {
	for _, m := range c.Any {
		if m.Enrolled {
			usable = append(usable, m)
		}
	}
	for _, m := range c.Any {
		if m.SelfEnrollment && len(usable) == 0 {
			usable = append(usable, m)
		}
	}
	return usable
}
