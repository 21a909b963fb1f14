package certificate

import "github.com/tokengrove/grove/fsm/token"

// Trail returns the trail of the certificate. One without an origin still names the token that requested it.
func (c *Record) Trail() token.Trail {
	own := token.NewStep(token.CertificateStep, token.StepIDOf(c.ID()), c.stored(), c.Path())
	if c.origin() != "" {
		return c.origin().Unpack().Then(own)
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

// OutlastsMount reports whether the record stays until it expires. A login method may still trust the
// certificate of a disabled mount, so incidents need its origin.
func (c *Record) OutlastsMount() bool { return c.origin() != "" && !c.IsIssuer() && c.Holder() == 0 }

// Trail is Record.Trail.
func (r *Row) Trail() token.Trail { return pack(r).Trail() }
