package tokenapi

import (
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// previewRoute returns the route that describes a token without creating it. The caller needs the
// right to create that token, so the preview reveals no more than the creation would.
func previewRoute() request.Route {
	fields := createFields.With(engine.Fields{"role_name": engine.Text})
	return request.Route{
		Path: "sys/grove/token-preview", Entrance: request.ByToken,
		Ops: request.Ops{acl.Update: request.Query(fields, previewToken).WithDefaults(creationDefaults)},
	}
}

// tokenPreview describes a token that was not created.
type tokenPreview struct {
	Policies         []string       `json:"policies"`
	IdentityPolicies []string       `json:"identity_policies,omitempty"`
	TTL              int64          `json:"ttl"`
	Orphan           bool           `json:"orphan"`
	RoleBudget       *budgetPreview `json:"role_budget,omitempty"`
	Rights           rightsPreview  `json:"rights"`
}

type budgetPreview struct {
	Requests uint64 `json:"requests"`
	Tokens   uint64 `json:"tokens"`
	Refill   string `json:"refill"`
}

// rightsPreview has the form of sys/internal/ui/resultant-acl.
type rightsPreview struct {
	Root     bool           `json:"root"`
	Exact    map[string]any `json:"exact_paths,omitempty"`
	Prefixes map[string]any `json:"glob_paths,omitempty"`
}

func previewToken(rq *request.Context) (*wire.Response, error) {
	creation, ro, err := authorizeCreation(rq)
	if err != nil {
		return nil, err
	}
	if rq.Fields.Text("entity_alias") != "" {
		return nil, apierror.BadRequest("a preview takes no entity_alias, because the alias may create an entity")
	}
	d, err := draftToken(creation, creation.Path, ro, false)
	if err != nil {
		return nil, err
	}
	d.addPolicyWarnings(d.missingPolicies())
	rq.Warnings = creation.Warnings
	return wire.System(d.preview()), nil
}

// authorizeCreation returns the request that would create the token, if the caller may send it.
func authorizeCreation(rq *request.Context) (*request.Context, *tokenRole, error) {
	name := rq.Fields.Text("role_name")
	creation := *rq
	creation.Path, creation.Input.Data = createPath, maps.Clone(rq.Input.Data)
	delete(creation.Input.Data, "role_name")
	if name != "" {
		creation.Path += "/" + name
	}
	rules := rq.Scope().TokenACL(&rq.Caller, 0)
	creation.Auth.Decision = rules.Allowed(creation.ACLRequest(creationRoute))
	if !creation.Auth.Decision.Allowed {
		return nil, nil, apierror.ErrPermissionDenied
	}
	if name == "" {
		return &creation, nil, nil
	}
	ro, ok := findRole(rq, name)
	if !ok {
		return nil, nil, apierror.BadRequest("unknown role %.128s", name)
	}
	return &creation, ro, nil
}

func (d *tokenDraft) preview() *tokenPreview {
	n, rec := d.rq.Node, &d.rec
	p := &tokenPreview{
		Policies: rec.Policies, IdentityPolicies: n.IdentityPolicies(rec), TTL: wire.Seconds(rec.TTL),
		Orphan: rec.Orphan(),
	}
	if d.role != nil && d.role.Budget != (budget.Limits{}) {
		p.RoleBudget = &budgetPreview{d.role.Budget.Requests, d.role.Budget.Tokens, d.role.Budget.Refill.String()}
	}
	rights := d.rq.Scope().TokenACL(rec, 0)
	p.Rights.Root = rights.Allowed(acl.Request{Op: acl.Read, Path: createPath}).Root
	if !p.Rights.Root {
		p.Rights.Exact, p.Rights.Prefixes = rights.Resultant()
	}
	return p
}
