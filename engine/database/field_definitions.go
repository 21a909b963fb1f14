package database

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*backend) MountType() engine.MountType {
	return engine.MountType{Name: "database", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*backend) Description() string {
	return "Creates database users that end with their lease, and rotates passwords."
}

// configSchema returns connectionSchema with a variant for each plugin.
func (d *backend) configSchema() *engine.Schema {
	s := connectionSchema
	for _, name := range d.pluginNames() {
		plugin := d.plugins[name]
		s.Variants = append(s.Variants, engine.Variant{
			Name: name, Help: engine.Describe(plugin), Groups: pluginGroups(plugin),
		})
	}
	return &s
}

// pluginGroups separates the required fields of a plugin from its options.
func pluginGroups(plugin Plugin) []engine.Group {
	all := plugin.Fields()
	required, options := engine.Group{Title: all.Title}, engine.Group{Title: all.Title + " options", Advanced: true}
	for _, f := range all.Fields {
		if !f.Secret {
			f.ReadAs = "connection_details." + f.Name
		}
		if f.Required {
			required.Fields = append(required.Fields, f)
		} else {
			options.Fields = append(options.Fields, f)
		}
	}
	return []engine.Group{required, options}
}

var connectionSchema = engine.Schema{
	Noun: "connection",
	Help: "A database server, and the account with which Grove manages its users.",
	Deletion: "Its roles can no longer create users or rotate passwords. " +
		"Existing leases stay valid and can be revoked.",
	Selector: "plugin_name",
	Groups: []engine.Group{
		{Title: "Account", Fields: []engine.Field{
			{Name: "username", Kind: engine.Text, ReadAs: "connection_details.username",
				Help: "Account that may create and drop users."},
			{Name: "password", Kind: engine.Text, Secret: true, Removable: true,
				Help: "Password of the account."},
			{Name: "allowed_roles", Kind: engine.Strings,
				Help: "Roles that may use this connection. A * allows all."},
			{Name: "verify_connection", Kind: engine.Boolean, Default: "true",
				Help: "Grove logs in to the database and checks the account's rights before it saves the connection."},
		}},
		{Title: "Generated credentials", Advanced: true, Fields: []engine.Field{
			{Name: "username_template", Kind: engine.Text, ReadAs: "connection_details.username_template",
				Help: "Template for the names of new users."},
			{Name: "password_policy", Kind: engine.Text,
				Help: "Name of the password policy that generates passwords."},
			{Name: "root_rotation_statements", Kind: engine.Array, Format: engine.Multiline,
				ReadAs: "root_credentials_rotate_statements",
				Help:   "Statements that change the password of the account."},
		}},
	},
	Compat: engine.Fields{"plugin_version": engine.Text},
	Actions: []engine.Action{
		{Title: "Reset sessions", Result: "Reset the sessions", Pattern: "reset/{name}", Write: true,
			Help: "Every node closes its connections to the database and opens new ones."},
		{Title: "Rotate password", Result: "Rotated the password", Pattern: "rotate-root/{name}", Write: true,
			Help: "The current password of the account stops working. The new one is never shown, " +
				"so only Grove can use the account."},
	},
}

var roleSchema = &engine.Schema{
	Noun:     "role",
	Help:     "A role creates a database user for each lease.",
	Deletion: "Clients can no longer get users of this role. Existing users stay until their leases end.",
	Groups: []engine.Group{
		{Title: "Users", Fields: []engine.Field{
			{Name: "db_name", Kind: engine.Text, Required: true,
				Help: "Name of a connection of this mount."},
			{Name: "creation_statements", Kind: engine.Array, Format: engine.Multiline,
				Help: "Statements that create a user, with {{name}}, {{password}} and {{expiration}}."},
			{Name: "default_ttl", Kind: engine.Seconds,
				Help: "Lifetime of a new lease. Defaults to that of the mount."},
			{Name: "max_ttl", Kind: engine.Seconds,
				Help: "Lifetime that renewals cannot exceed. Defaults to that of the mount."},
		}},
		{Title: "Other statements", Advanced: true, Fields: []engine.Field{
			{Name: "revocation_statements", Kind: engine.Array, Format: engine.Multiline,
				Help: "Statements that drop a user, instead of the built-in ones."},
			{Name: "renew_statements", Kind: engine.Array, Format: engine.Multiline,
				Help: "Statements that extend the lifetime of a user."},
		}},
	},
	Compat: engine.Fields{"credential_type": engine.Text, "rollback_statements": engine.Array},
}

var staticSchema = &engine.Schema{
	Noun:     "static role",
	Help:     "A static role rotates the password of an existing database user, starting when it is created.",
	Deletion: "Grove forgets the password and stops rotating it. The database keeps the user.",
	Groups: []engine.Group{{Title: "User", Fields: []engine.Field{
		{Name: "db_name", Kind: engine.Text, Required: true, CreateOnly: true,
			Help: "Name of a connection of this mount."},
		{Name: "username", Kind: engine.Text, Required: true, CreateOnly: true,
			Help: "Name of the user in the database."},
		{Name: "rotation_period", Kind: engine.Seconds, Required: true,
			Help: "Time between rotations, at least 5s."},
		{Name: "rotation_statements", Kind: engine.Array, Format: engine.Multiline,
			Help: "Statements that change the password, instead of the built-in ones."},
	}}},
	Actions: []engine.Action{
		{Title: "Rotate password", Result: "Rotated the password", Pattern: "rotate-role/{name}", Write: true,
			Help: "The current password stops working. Clients must read the new one."},
	},
	Compat: engine.Fields{"credential_type": engine.Text, "rotation_schedule": engine.Text},
}
