package github

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "github", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "Members of a GitHub organization log in with a personal access token."
}

var configSchema = &engine.Schema{
	Noun: "configuration",
	Help: "The organization whose members can log in.",
	Groups: []engine.Group{
		{Title: "Organization", Fields: []engine.Field{
			{Name: "organization", Kind: engine.Text, Required: true,
				Help: "Name of the organization."},
			{Name: "organization_id", Kind: engine.Integer,
				Help: "Decides about membership. Fetched from GitHub by default."},
			{Name: "base_url", Kind: engine.Text,
				Help: "API address of a GitHub Enterprise server."},
		}},
		engine.TokenGroup,
	},
	Compat: engine.TokenCompat("ttl", "max_ttl"),
}

func mappingSchema(noun string) *engine.Schema {
	return &engine.Schema{
		Noun:     noun,
		Help:     "Assigns policies to a GitHub " + noun + `. The name "default" applies to all members.`,
		Deletion: "Later logins do not get these policies. Existing tokens keep them.",
		Replaces: true,
		Groups: []engine.Group{{Title: "Policies", Fields: []engine.Field{
			{Name: "value", Kind: engine.Strings,
				Help: "Policies that each token gets."},
		}}},
	}
}
