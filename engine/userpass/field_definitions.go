package userpass

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "userpass", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "People log in with a name and a password that Grove checks."
}

var userSchema = &engine.Schema{
	Noun:     "user",
	Help:     "A user has a password and settings for the tokens of each login.",
	Deletion: "The user can no longer log in. Existing tokens stay valid until they expire, but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "Credentials", Fields: []engine.Field{
			{Name: "password", Kind: engine.Text, Secret: true,
				Help: "At most 72 bytes. Grove stores only a hash."},
			{Name: "password_hash", Kind: engine.Text, Secret: true,
				Help: "A bcrypt hash, instead of the password."},
		}},
		engine.TokenGroup,
	},
	Compat: engine.TokenCompat("policies", "ttl", "max_ttl", "bound_cidrs").
		With(engine.Fields{adoptField: engine.Boolean}),
}
