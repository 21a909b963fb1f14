package ldap

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "ldap", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "People log in with their password in OpenLDAP or Active Directory."
}

var configSchema = &engine.Schema{
	Noun: "configuration",
	Help: "The directory that checks passwords and provides groups.",
	Groups: []engine.Group{
		{Title: "Server", Fields: []engine.Field{
			{Name: "url", Kind: engine.Text, Default: "ldap://127.0.0.1",
				Help: "Addresses of the servers, separated by commas."},
			{Name: "starttls", Kind: engine.Boolean,
				Help: "Upgrades ldap:// connections to TLS."},
			{Name: "binddn", Kind: engine.Text,
				Help: "Account that searches for users and groups."},
			{Name: "bindpass", Kind: engine.Text, Secret: true, Removable: true,
				Help: "Password of the search account."},
		}},
		{Title: "Users", Fields: []engine.Field{
			{Name: "userdn", Kind: engine.Text,
				Help: "Base of the search for users, such as ou=people,dc=example,dc=com."},
			{Name: "userattr", Kind: engine.Text, Format: engine.Clearable, Default: "cn",
				Help: "Attribute with the login name, such as uid or sAMAccountName."},
			{Name: "userfilter", Kind: engine.Text, Default: defaultUserFilter,
				Help: "Template of the filter that finds a user."},
			{Name: "upndomain", Kind: engine.Text,
				Help: "Users bind as NAME@DOMAIN, as in Active Directory."},
			{Name: "discoverdn", Kind: engine.Boolean,
				Help: "Finds the user by an anonymous search if there is no search account."},
			{Name: "username_as_alias", Kind: engine.Boolean,
				Help: "Identifies a user by the login name instead of the attribute."},
			{Name: "case_sensitive_names", Kind: engine.Boolean,
				Help: "Names of users and groups in this mount are case-sensitive."},
		}},
		{Title: "Groups", Fields: []engine.Field{
			{Name: "groupdn", Kind: engine.Text,
				Help: "Base of the search for groups. If it is empty, no groups are searched."},
			{Name: "groupfilter", Kind: engine.Text, Default: defaultGroupFilter,
				Help: "Template of the filter that finds the groups of a user. Clearing it restores the default."},
			{Name: "groupattr", Kind: engine.Text, Format: engine.Clearable, Default: "cn",
				Help: "Attribute with the name of a group. If it is empty, the name comes from the DN."},
			{Name: "anonymous_group_search", Kind: engine.Boolean,
				Help: "Searches for groups without credentials."},
		}},
		{Title: "TLS", Advanced: true, Fields: []engine.Field{
			{Name: "certificate", Kind: engine.Text, Format: engine.Multiline,
				Help: "Authority of the server in PEM format. Defaults to those of the system."},
			{Name: "insecure_tls", Kind: engine.Boolean,
				Help: "Accepts any server certificate, which exposes passwords to attackers."},
			{Name: "tls_min_version", Kind: engine.Text, Default: "tls12",
				Help: "Oldest accepted version, such as tls12."},
			{Name: "tls_max_version", Kind: engine.Text, Default: "tls12",
				Help: "Newest accepted version, such as tls13."},
			{Name: "client_tls_cert", Kind: engine.Text, Format: engine.Multiline, Secret: true, Removable: true,
				Help: "Client certificate in PEM format."},
			{Name: "client_tls_key", Kind: engine.Text, Format: engine.Multiline, Secret: true, Removable: true,
				Help: "Key of the client certificate in PEM format."},
		}},
		{Title: "Requests", Advanced: true, Fields: []engine.Field{
			{Name: "connection_timeout", Kind: engine.Seconds, Default: "30s",
				Help: "Time to wait for a connection."},
			{Name: "request_timeout", Kind: engine.Seconds, Default: "1m30s",
				Help: "Time to wait for a response."},
			{Name: "max_page_size", Kind: engine.Integer,
				Help: "Number of groups in a page of results. 0, the default, and -1 mean no paging."},
			{Name: "dereference_aliases", Kind: engine.Text, Default: "never",
				Choices: []string{"never", "finding", "searching", "always"},
				Help:    "The steps of a search in which the server follows aliases."},
		}},
		engine.TokenGroup,
	},
	Compat: compatFields(),
}

func compatFields() engine.Fields {
	fields := engine.TokenCompat()
	fields["deny_null_bind"] = engine.Boolean
	for name := range fixedFields {
		fields[name] = engine.Boolean
	}
	return fields
}

var groupSchema = &engine.Schema{
	Noun:     "group",
	Help:     "Assigns policies to the members of a group in the directory.",
	Deletion: "Later logins of the members do not get these policies. Existing tokens keep them.",
	Replaces: true,
	Groups: []engine.Group{{Title: "Access", Fields: []engine.Field{
		{Name: "policies", Kind: engine.Strings,
			Help: "Policies of the members."},
	}}},
}

var userSchema = &engine.Schema{
	Noun:     "user",
	Help:     "Assigns additional policies and groups to a user in the directory.",
	Deletion: "The user can still log in, but without these policies and groups. Existing tokens keep their policies.",
	Replaces: true,
	Groups: []engine.Group{{Title: "Access", Fields: []engine.Field{
		{Name: "policies", Kind: engine.Strings,
			Help: "Policies in addition to those of the groups."},
		{Name: "groups", Kind: engine.Strings,
			Help: "Groups in addition to those in the directory."},
	}}},
}
