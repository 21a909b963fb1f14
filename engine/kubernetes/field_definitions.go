package kubernetes

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "kubernetes", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "Pods log in with the token of their service account."
}

var configSchema = &engine.Schema{
	Noun:     "configuration",
	Help:     "The Kubernetes API server that reviews the tokens of service accounts.",
	Replaces: true,
	Groups: []engine.Group{
		{Title: "API server", Fields: []engine.Field{
			{Name: "kubernetes_host", Kind: engine.Text, Required: true,
				Help: "Address of the server, such as https://kubernetes.default.svc."},
			{Name: "kubernetes_ca_cert", Kind: engine.Text, Format: engine.Multiline,
				Help: "Authority of the server in PEM format."},
			{Name: "token_reviewer_jwt", Kind: engine.Text, Secret: true, Removable: true,
				ReadAs: "token_reviewer_jwt_set",
				Help:   "Token that may create reviews. Defaults to that of Grove's pod, or else of the client."},
			{Name: "disable_local_ca_jwt", Kind: engine.Boolean,
				Help: "Grove never uses the authority and token of its own pod."},
		}},
		{Title: "Checks before a review", Advanced: true, Fields: []engine.Field{
			{Name: "pem_keys", Kind: engine.Strings, Format: engine.Multiline,
				Help: "Public keys or certificates that verify the signatures of tokens."},
			{Name: "disable_iss_validation", Kind: engine.Boolean, Default: "true",
				Help: "Accepts tokens of any issuer that pass the review."},
			{Name: "issuer", Kind: engine.Text,
				Help: "Required issuer. Defaults to kubernetes/serviceaccount."},
		}},
	},
	Compat: engine.Fields{"use_annotations_as_alias_metadata": engine.Boolean},
}

var roleSchema = &engine.Schema{
	Noun:     "role",
	Help:     "A role lists the service accounts that can log in and describes their tokens.",
	Deletion: "Logins with this role fail. Existing tokens stay valid until they expire, but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "Service accounts", Fields: []engine.Field{
			{Name: "bound_service_account_names", Kind: engine.Strings, Required: true,
				Help: "Names or patterns of service accounts. A * allows all."},
			{Name: "bound_service_account_namespaces", Kind: engine.Strings,
				Help: "Names or patterns of namespaces. Required without a selector."},
			{Name: "bound_service_account_namespace_selector", Kind: engine.Text, Format: engine.Multiline,
				Help: "Label selector for further namespaces, in JSON or YAML."},
			{Name: "audience", Kind: engine.Text,
				Help: "Required audience. Without it, tokens for other services are accepted too."},
			{Name: "alias_name_source", Kind: engine.Text, Default: aliasUID, Choices: []string{aliasUID, aliasName},
				Help: "The property that identifies a service account."},
		}},
		engine.TokenGroup,
	},
	Compat: engine.TokenCompat("policies", "ttl", "max_ttl", "period", "bound_cidrs", "num_uses"),
}
