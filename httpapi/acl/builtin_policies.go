package acl

import (
	"github.com/tokengrove/grove/fsm/policy"
)

// WrappingPolicyText is the text of the policy of response-wrapping tokens.
const WrappingPolicyText = `
# A wrapping token stands for one answer, and can only be used to take it.
path "cubbyhole/response" {
    capabilities = ["create", "read"]
}
path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}
`

// WrappingPolicy returns the policy of response-wrapping tokens. It is immutable and therefore not
// stored.
func WrappingPolicy() policy.Policy {
	return policy.Policy{Name: policy.Wrapping, Text: WrappingPolicyText, Rules: []policy.Rule{
		{Path: "cubbyhole/response", Capabilities: policy.Create | policy.Read},
		{Path: "sys/wrapping/unwrap", Capabilities: policy.Update},
	}}
}

// DefaultPolicyText is the text of the built-in default policy. It grants the rights of Vault's
// default policy, and the routes for one's own tokens.
const DefaultPolicyText = `
# A token may look itself up, renew itself and revoke itself.
path "auth/token/lookup-self" {
    capabilities = ["read"]
}
path "auth/token/renew-self" {
    capabilities = ["update"]
}
path "auth/token/revoke-self" {
    capabilities = ["update"]
}

# It may list, lock and revoke its descendants; after a person's login, also the tokens of its entity.
path "sys/grove/own/*" {
    capabilities = ["read", "update", "delete", "list"]
}

# It may ask what it is allowed to do.
path "sys/capabilities-self" {
    capabilities = ["update"]
}
path "sys/internal/ui/resultant-acl" {
    capabilities = ["read"]
}

# It may ask why a descendant is refused. Every token may ask that about itself.
path "sys/grove/why" {
    capabilities = ["update"]
}

# It may look up and renew leases whose ID it knows.
path "sys/renew" {
    capabilities = ["update"]
}
path "sys/leases/renew" {
    capabilities = ["update"]
}
path "sys/leases/lookup" {
    capabilities = ["update"]
}

# Its cubbyhole is its own.
path "cubbyhole/*" {
    capabilities = ["create", "read", "update", "delete", "list"]
}

# It may wrap values, and look up and unwrap wrapping tokens.
path "sys/wrapping/wrap" {
    capabilities = ["update"]
}
path "sys/wrapping/lookup" {
    capabilities = ["update"]
}
path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}

# General tools.
path "sys/tools/hash" {
    capabilities = ["update"]
}
path "sys/tools/hash/*" {
    capabilities = ["update"]
}
path "sys/control-group/request" {
    capabilities = ["update"]
}

# It may read its own entity, and authorize with an OIDC provider.
path "identity/entity/id/{{identity.entity.id}}" {
    capabilities = ["read"]
}
path "identity/entity/name/{{identity.entity.name}}" {
    capabilities = ["read"]
}
path "identity/oidc/provider/+/authorize" {
    capabilities = ["read", "update"]
}
`

// NamespacePolicyText is the default policy of a new namespace. It has the rules of DefaultPolicyText for
// the routes that a namespace serves.
const NamespacePolicyText = `# A token may look up, renew and revoke itself, and ask what it may do.
path "auth/token/lookup-self" { capabilities = ["read"] }
path "auth/token/renew-self" { capabilities = ["update"] }
path "auth/token/revoke-self" { capabilities = ["update"] }
path "sys/capabilities-self" { capabilities = ["update"] }
path "sys/internal/ui/resultant-acl" { capabilities = ["read"] }
path "sys/grove/why" { capabilities = ["update"] }

# It may list, lock and revoke the tokens that it has created.
path "sys/grove/own/*" { capabilities = ["read", "update", "delete", "list"] }

# It may read its own entity.
path "identity/entity/id/{{identity.entity.id}}" { capabilities = ["read"] }
path "identity/entity/name/{{identity.entity.name}}" { capabilities = ["read"] }

# It may look up and renew the leases whose IDs it knows.
path "sys/renew" { capabilities = ["update"] }
path "sys/leases/renew" { capabilities = ["update"] }
path "sys/leases/lookup" { capabilities = ["update"] }

# It has a cubbyhole, and may wrap, unwrap and hash.
path "cubbyhole/*" { capabilities = ["create", "read", "update", "delete", "list"] }
path "sys/wrapping/wrap" { capabilities = ["update"] }
path "sys/wrapping/lookup" { capabilities = ["update"] }
path "sys/wrapping/unwrap" { capabilities = ["update"] }
path "sys/tools/hash" { capabilities = ["update"] }
path "sys/tools/hash/*" { capabilities = ["update"] }
`
