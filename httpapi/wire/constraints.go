package wire

import "github.com/tokengrove/grove/fsm/token"

// Constraints shows token.Constraints. Other types embed it.
type Constraints struct {
	Actors   []string `json:"actors,omitempty"`
	Audience []string `json:"audience,omitempty"`
	Binding  Binding  `json:"binding,omitzero"`
	Scope    []string `json:"scope,omitempty"`
}

// Binding shows a token.Binding.
type Binding struct {
	Key        string `json:"public_key_sha256"`
	Thumbprint string `json:"certificate_sha256"`
}

// NewConstraints describes the constraints of a token.
func NewConstraints(packed token.PackedConstraints) Constraints {
	c := packed.Unpack()
	return Constraints{Actors: c.Actors, Audience: c.Audience, Binding: Binding(c.Binding), Scope: c.Scope}
}

// constraints writes the fields of c into the current object.
func (w *jsonWriter) constraints(c *Constraints) {
	if len(c.Actors) > 0 {
		w.name("actors")
		w.texts(c.Actors)
	}
	if len(c.Audience) > 0 {
		w.name("audience")
		w.texts(c.Audience)
	}
	if c.Binding != (Binding{}) {
		w.name("binding")
		w.begin('{')
		w.name("public_key_sha256")
		w.text(c.Binding.Key)
		w.name("certificate_sha256")
		w.text(c.Binding.Thumbprint)
		w.end('}')
	}
	if len(c.Scope) > 0 {
		w.name("scope")
		w.texts(c.Scope)
	}
}
