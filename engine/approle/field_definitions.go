package approle

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (method) MountType() engine.MountType {
	return engine.MountType{Name: "approle", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (method) Description() string {
	return "Machines log in with a role ID and a secret ID."
}

var roleSchema = &engine.Schema{
	Noun: "role",
	Help: "A role describes the credentials of an application and the tokens that it gets.",
	Deletion: "The role ID and all secret IDs stop working. Existing tokens stay valid until they expire, " +
		"but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "Credentials", Fields: []engine.Field{
			{Name: "role_id", Kind: engine.Text, CreateOnly: true,
				Help: "Selects the role at login. Random by default."},
			{Name: "bind_secret_id", Kind: engine.Boolean, Default: "true",
				Help: "A login needs a secret ID. Otherwise the role must be bound to networks."},
			{Name: "secret_id_ttl", Kind: engine.Seconds,
				Help: "Lifetime of a secret ID. Unlimited by default."},
			{Name: "secret_id_num_uses", Kind: engine.Integer,
				Help: "Number of logins with one secret ID. Unlimited by default."},
			{Name: "secret_id_bound_cidrs", Kind: engine.Strings,
				Help: "Networks from which logins are accepted, such as 10.0.0.0/8."},
		}},
		engine.TokenGroup,
	},
	Actions: []engine.Action{
		{Title: "Show role ID", Result: "Role ID", Pattern: "role/{role_name}/role-id",
			Help: "An application sends the role ID at each login."},
		{Title: "Generate secret ID", Result: "New secret ID", Pattern: "role/{role_name}/secret-id", Write: true,
			Help: "The new secret ID is shown once. Other secret IDs stay valid."},
	},
	Compat: engine.Fields{"bound_cidr_list": engine.Strings, "local_secret_ids": engine.Boolean}.
		With(engine.TokenCompat("policies", "period")),
}
