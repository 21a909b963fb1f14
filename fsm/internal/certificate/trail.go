package certificate

import "github.com/tokengrove/grove/fsm/token"

// Trail returns the trail of the certificate. One without an origin still names the token that requested it.
func (c *Record) Trail() token.Trail {
	own := token.NewStep(token.CertificateStep, token.StepIDOf(c.ID()), c.stored(), c.Path())
	if c.origin != "" {
		return c.origin.Unpack().Then(own)
	}
	requester := token.Step{Kind: token.UnknownStep}
	if accessor := c.Accessor(); accessor != "" {
		requester.ID = token.StepIDOf(accessor)
	}
	if owner := c.Owner(); !owner.IsZero() {
		requester.Owner = owner.String()
	}
	return token.Trail{{requester, own}}
}

// Trail is Record.Trail.
func (r *Row) Trail() token.Trail { return pack(r).Trail() }
