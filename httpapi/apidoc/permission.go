package apidoc

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// Access is the way in which an operation checks its caller.
type Access string

// The kinds of access. The route tables tell only ByPolicy, Public and AnyToken apart.
const (
	ByPolicy       Access = "policy"      // the policies of a token decide
	Public         Access = "public"      // no token is needed
	AnyToken       Access = "token"       // a valid token is needed, but no policy
	OptionalToken  Access = "optional"    // a token extends the response
	ClientByPolicy Access = "client"      // as ByPolicy, or with the credentials of an OAuth2 client
	Client         Access = "credentials" // the credentials of an OAuth2 client are needed
)

// Permission describes what the caller of an operation needs.
type Permission struct {
	Access Access
	// Capability is checked if the access depends on policies.
	Capability string
	Creates    bool // a new object needs create instead of Capability
	Sudo       bool
	Further    string // sentences about further conditions
}

var capabilities = map[string]string{Get: "read", List: "list", Post: "update", Patch: "patch", Delete: "delete"}

func (b *builder) permission(op *Operation, rt *request.Route) Permission {
	p := Permission{
		Access: ByPolicy, Capability: capabilities[op.Method], Creates: rt.Exists != nil && op.Method == Post,
		Sudo:    rt.Enters(request.BySudo),
		Further: op.source.Permission,
	}
	if rt.Entrance.IsOpen() || rt.Entrance.TakesCredentials() {
		p.Access = Public
	} else if rt.Enters(request.ByToken) {
		p.Access = AnyToken
	}
	switch stated := op.source.Access; {
	case stated == "":
	case p.Access == Public &&
		(stated == AnyToken || stated == OptionalToken || stated == ClientByPolicy || stated == Client):
		p.Access = stated
	default:
		b.problem(op.where(), "access %s contradicts the route table", stated)
	}
	return p
}

// BuiltinPermission returns the permission of the built-in operation that serves a request, if any.
func (c *Catalog) BuiltinPermission(method, path string) (Permission, bool) {
	candidates := slices.DeleteFunc(c.Builtin(), func(e Endpoint) bool { return e.Method != method })
	if found := endpointsAt(candidates, path); len(found) > 0 {
		return found[0].Permission, true
	}
	return Permission{}, false
}

// PolicyPath returns the path that policies are checked against.
func (e Endpoint) PolicyPath() string {
	if e.Method == List {
		return e.FullPath() + "/"
	}
	return e.FullPath()
}

// PermissionText describes the permission in sentences of Markdown.
func (e Endpoint) PermissionText() string {
	p := e.Permission
	var text string
	switch p.Access {
	case Public:
		text = "No token is needed."
	case AnyToken:
		text = "Any valid token is accepted, regardless of its policies."
	case OptionalToken:
		text = "No token is needed, but the response depends on the token that is sent."
	case Client:
		text = "The caller sends the credentials of an OAuth2 client, and needs no policy."
	case ClientByPolicy:
		text = "The caller sends a token or the credentials of an OAuth2 client, and needs " + e.capabilityText() + "."
	default:
		text = "The token needs " + e.capabilityText() + "."
		if e.grantedByDefault() {
			text += " The policy `default` grants this."
		}
	}
	return joinSentences(text, p.Further)
}

func (e Endpoint) capabilityText() string {
	p := e.Permission
	text := "`" + p.Capability + "`"
	if p.Sudo {
		text += " and `sudo`"
	}
	text += fmt.Sprintf(" on `%s`", e.PolicyPath())
	if p.Creates {
		text += ", or `create` if nothing exists there yet"
	}
	return text
}

// defaultACL returns the rules of the policy "default" of a new cluster.
var defaultACL = sync.OnceValue(func() *acl.ACL {
	p, err := acl.Parse(policy.Default, acl.DefaultPolicyText)
	if err != nil {
		panic(err) // the text is a constant
	}
	return acl.Compile([]policy.Policy{p})
})

func (e Endpoint) grantedByDefault() bool {
	for op, method := range methods {
		if method == e.Method && !e.Permission.Sudo {
			return defaultACL().Allowed(
				acl.Request{Op: op, Path: strings.NewReplacer("{", "", "}", "").Replace(e.PolicyPath())}).Allowed
		}
	}
	return false
}
