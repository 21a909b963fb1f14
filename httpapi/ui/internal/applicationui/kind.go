package applicationui

import "github.com/tokengrove/grove/engine"

// kind describes the objects of one folder of the API.
type kind struct {
	Title, Noun, URL string
	Help             string
	Deletion         string // the consequences of a deletion
	Columns          []column

	folder string
	groups []engine.Group
	titles map[string]string // of the fields whose names do not explain themselves
	// choices has, for each list of names, the folder of the API whose entries the form offers.
	choices map[string]string
	// builtIn names the object that cannot be deleted.
	builtIn string
}

// column shows a field in the list.
type column struct{ Title, field, empty string }

var kinds = []*kind{clients, resources, assignments, scopes, providers}

const (
	clientFolder     = "identity/oidc/client"
	assignmentFolder = "identity/oidc/assignment"
	scopeFolder      = "identity/oidc/scope"
	providerFolder   = "identity/oidc/provider"
	groupFolder      = "identity/group/id"
	policyFolder     = "sys/policies/acl"
)

var clients = &kind{
	Title: "Clients", Noun: "client", URL: home, folder: clientFolder,
	Help:     "A client is an application to which people sign in with Grove, or an agent that asks for their consent.",
	Deletion: "Nobody can sign in to this application any more. A client that a resource lists cannot be deleted.",
	Columns: []column{
		{"Type", "client_type", ""}, {"Redirect URIs", "redirect_uris", "none"}, {"Assignments", "assignments", "nobody"},
	},
	groups: []engine.Group{
		{Fields: []engine.Field{
			{Name: "redirect_uris", Kind: engine.Strings, Required: true,
				Help: "The addresses to which people return. They match exactly, except for the port of a loopback address."},
			{Name: "assignments", Kind: engine.Strings,
				Help: "The people who may use the client, by default nobody. allow_all admits everybody."},
			{Name: "client_type", Kind: engine.Text, Default: "confidential", Choices: []string{"confidential", "public"},
				CreateOnly: true, Help: "A server keeps a secret. A public client runs on people's computers, and uses PKCE."},
		}},
		{Title: "Tokens", Advanced: true, Fields: []engine.Field{
			{Name: "id_token_ttl", Kind: engine.Seconds, Default: "1d", Help: "Applications verify an ID token offline."},
			{Name: "access_token_ttl", Kind: engine.Seconds, Default: "1d",
				Help: "An access token ends earlier if the person's login does."},
			{Name: "key", Kind: engine.Text, Default: "default", CreateOnly: true, Help: "The key that signs ID tokens."},
			{Name: "client_id", Kind: engine.Text, CreateOnly: true,
				Help: "Grove generates one, unless the application brings its own, such as a URL."},
		}},
	},
	titles:  map[string]string{"id_token_ttl": "Lifetime of ID tokens", "access_token_ttl": "Lifetime of access tokens"},
	choices: map[string]string{"assignments": assignmentFolder},
}

var resources = &kind{
	Title: "Resources", Noun: "resource", URL: home + "/resources", folder: "sys/grove/oauth2/resources",
	Help:     "A resource is a server, such as an MCP server, at which a client can act for a person who consents.",
	Deletion: "All consents for this resource stop working at once.",
	Columns:  []column{{"URI", "uri", ""}, {"Clients", "clients", "none"}, {"Policies", "policies", "none"}},
	groups: []engine.Group{{Fields: []engine.Field{
		{Name: "uri", Kind: engine.Text, Required: true, Help: "The address of the server, exactly as clients name it."},
		{Name: "clients", Kind: engine.Strings, Help: "The clients that may ask for consent."},
		{Name: "policies", Kind: engine.Strings, Help: "A person can grant those of them that they hold."},
		{Name: "approle", Kind: engine.Text,
			Help: "The role of the server. It can check the tokens, and use their rights at Grove."},
		{Name: "ttl", Kind: engine.Seconds, Default: "8h", Help: "A consent ends earlier if the person's login does."},
	}}},
	titles:  map[string]string{"approle": "AppRole", "ttl": "Lifetime of a consent"},
	choices: map[string]string{"clients": clientFolder, "policies": policyFolder},
}

var assignments = &kind{
	Title: "Assignments", Noun: "assignment", URL: home + "/assignments", folder: assignmentFolder, builtIn: "allow_all",
	Help:     "An assignment names the groups and people who may use a client.",
	Deletion: "An assignment that a client names cannot be deleted.",
	Columns:  []column{{"Groups", "group_ids", "none"}, {"Entities", "entity_ids", "none"}},
	groups: []engine.Group{{Fields: []engine.Field{
		{Name: "group_ids", Kind: engine.Strings, Help: "The members of their subgroups count too."},
		{Name: "entity_ids", Kind: engine.Strings, Help: "The IDs of further people."},
	}}},
	titles:  map[string]string{"group_ids": "Groups", "entity_ids": "Entities"},
	choices: map[string]string{"group_ids": groupFolder},
}

var scopes = &kind{
	Title: "Scopes", Noun: "scope", URL: home + "/scopes", folder: scopeFolder,
	Help:     "A scope adds claims, such as a name or groups, to ID tokens. It works once a provider supports it.",
	Deletion: "A scope that a provider supports cannot be deleted.",
	Columns:  []column{{"Description", "description", ""}, {"Template", "template", "none"}},
	groups: []engine.Group{{Fields: []engine.Field{
		{Name: "template", Kind: engine.Text, Format: engine.Multiline,
			Help: `A JSON object, such as {"groups": {{identity.entity.groups.names}}}. Use no value that people can edit.`},
		{Name: "description", Kind: engine.Text},
	}}},
}

var providers = &kind{
	Title: "Providers", Noun: "provider", URL: home + "/providers", folder: providerFolder, builtIn: "default",
	Help:     "A provider has an issuer, at which applications find Grove's keys and endpoints.",
	Deletion: "Nobody can sign in to the applications that use this issuer any more.",
	Columns: []column{
		{"Issuer", "issuer", ""}, {"Client IDs", "allowed_client_ids", "none"}, {"Scopes", "scopes_supported", "only openid"},
	},
	groups: []engine.Group{{Fields: []engine.Field{
		{Name: "issuer", Kind: engine.Text,
			Help: "The scheme, host and port of your load balancer. Without it, that of identity/oidc/config applies."},
		{Name: "allowed_client_ids", Kind: engine.Strings, Help: "* allows every client."},
		{Name: "scopes_supported", Kind: engine.Strings, Help: "The scopes that clients can ask for, besides openid."},
	}}},
	titles:  map[string]string{"scopes_supported": "Scopes"},
	choices: map[string]string{"scopes_supported": scopeFolder},
}
