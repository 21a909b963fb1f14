package audit

import "github.com/tokengrove/grove/fsm/token"

// Binding names the client certificate to which a token is bound. Both digests are public.
type Binding struct {
	Thumbprint string `json:"certificate_sha256"`
	Key        string `json:"public_key_sha256"`
}

// SetConstraints adds the binding, the audience, the scope and the actors of the token.
func (a *Auth) SetConstraints(packed token.PackedConstraints) {
	c := packed.Unpack()
	if a.Actors, a.Audience, a.Scope = c.Actors, c.Audience, c.Scope; !c.Binding.IsZero() {
		a.Binding = &Binding{Thumbprint: c.Binding.Thumbprint, Key: c.Binding.Key}
	}
}
