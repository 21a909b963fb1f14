package gatewayapi

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// A check accepts the tokens of exactly one namespace, because each namespace can give its tokens any
// policies and names. The accepted one is the root namespace, unless the gateway's configuration or
// the service's question names another. The header X-Vault-Namespace never decides, because a proxy
// may pass on that of its client.

const namespaceField = "namespace"

var namespaceFeature = request.Feature{Name: "the header namespace", Since: fsm.NamespaceVersion}

// updateNamespace ties a gateway to the namespace that a write names.
func (g *gateway) updateNamespace(rq *request.Context) error {
	if slices.Contains(g.ResponseHeaders, namespaceField) && namespaceFeature.Missing(rq.Node) {
		return namespaceFeature.Refusal()
	}
	if !rq.Fields.Has(namespaceField) {
		return nil
	}
	switch n := rq.Names().FindNamespace(rq.Fields.Text(namespaceField)); {
	case n == nil:
		return apierror.BadRequest("namespace %.128q: want the path of a namespace, such as red/dev", rq.Fields.Text(namespaceField))
	case n.ID == namespace.Root:
		g.Namespace, g.NamespaceID = "", ""
	default:
		g.Namespace, g.NamespaceID = n.Path, n.ID
	}
	return nil
}

// NamedNamespace returns the field "namespace" of a service's question.
func (c *Check) NamedNamespace() string { return c.namespace }

// enterNamespace moves the check to the namespace whose tokens it accepts.
func (c *Check) enterNamespace() error {
	rq := c.rq
	named := rq.Names().FindNamespace(c.namespace)
	if named == nil {
		return request.ErrNoNamespace
	}
	if c.gateway == nil {
		rq.Namespace = named
		return nil
	}
	switch configured := rq.State.Namespaces.Get(cmp.Or(c.gateway.NamespaceID, namespace.Root)); {
	case configured == nil:
		return forbidden("the namespace of this gateway was deleted: write its field namespace again")
	case !c.FromGateway() && configured.ID != named.ID: // a service that names none expects the root namespace
		return forbidden("the check and its gateway name different namespaces: name the same one in both")
	default:
		rq.Namespace = configured
	}
	return nil
}
