package oauthapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var providerFeature = request.Feature{Name: "the OpenID Connect provider", Since: fsm.TicketVersion}

func (a *api) providerSettingRoutes() []request.Route {
	providerFields := engine.Fields{
		"issuer": engine.Text, "allowed_client_ids": engine.Strings, "scopes_supported": engine.Strings,
	}
	scopeFields := engine.Fields{"template": engine.Text, "description": engine.Text}
	assignmentFields := engine.Fields{"entity_ids": engine.Strings, "group_ids": engine.Strings}
	return slices.Concat(
		collection(idtoken.ProviderPrefix, request.Ops{
			acl.List:   request.Query(engine.Fields{"allowed_client_id": engine.Text}, listProviders),
			acl.Read:   request.Read(readProvider),
			acl.Update: providerWrite(providerFields, writeProvider),
			acl.Delete: providerWrite(nil, deleteProvider),
		}),
		collection(idtoken.ScopePrefix, request.Ops{
			acl.Read:   request.Read(readScope),
			acl.Update: providerWrite(scopeFields, writeScope),
			acl.Delete: providerWrite(nil, deleteScope),
		}),
		collection(idtoken.AssignmentPrefix, request.Ops{
			acl.Read:   request.Read(readAssignment),
			acl.Update: providerWrite(assignmentFields, writeAssignment),
			acl.Delete: providerWrite(nil, a.deleteAssignment),
		}),
	)
}

// providerWrite declares a write that needs all members to have the provider.
func providerWrite(fields engine.Fields, h request.Handler) request.Operation {
	return request.Write(fields, h).Needs(providerFeature)
}

// setList assigns a list field, if it was sent, as a sorted set.
func setList(rq *request.Context, name string, to *[]string) {
	if rq.Fields.Has(name) {
		*to = sortedSet(rq.Fields.Strings(name), strings.TrimSpace)
	}
}

// sortedSet returns the normalized values, without repeated and empty ones.
func sortedSet(values []string, normalize func(string) string) (set []string) {
	for _, value := range values {
		if value = normalize(value); value != "" {
			set = append(set, value)
		}
	}
	slices.Sort(set)
	return slices.Compact(set)
}

// listWithInfo returns a list of the keys of info, in which key_info describes each.
func listWithInfo(names []string, info map[string]any) (*wire.Response, error) {
	if len(names) == 0 {
		return nil, apierror.ErrNotFound
	}
	return identityData(map[string]any{"keys": names, "key_info": info}), nil
}

func (p *provider) data() map[string]any {
	return map[string]any{
		"issuer": p.issuer(), "allowed_client_ids": wire.OrEmpty(p.AllowedClientIDs),
		"scopes_supported": wire.OrEmpty(p.Scopes),
	}
}

// describeProvider is loadProvider for a read of the settings, which needs no address. Without one, the issuer
// is only a path.
func describeProvider(rq *request.Context, name string) (*provider, error) {
	stored, err := idtoken.Load[idtoken.Provider](rq.Scope().Settings(), idtoken.ProviderPrefix+name)
	if stored == nil {
		return nil, err
	}
	base, _ := baseURL(rq) // it fails only for lack of an address
	return &provider{Provider: stored, name: name, base: cmp.Or(stored.Issuer, base)}, nil
}

func listProviders(rq *request.Context) (*wire.Response, error) {
	var names []string
	info, clientID := map[string]any{}, rq.Fields.Text("allowed_client_id")
	for _, name := range idtoken.Names(rq.Scope().Settings(), idtoken.ProviderPrefix) {
		p, err := describeProvider(rq, name)
		if err != nil {
			return nil, err
		}
		if p != nil && (clientID == "" || p.Allows(clientID)) {
			names = append(names, name)
			info[name] = p.data()
		}
	}
	return listWithInfo(names, info)
}

func readProvider(rq *request.Context) (*wire.Response, error) {
	p, err := describeProvider(rq, rq.Fields.Text("name"))
	if p == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	return identityData(p.data()), nil
}

// writeProvider creates a provider or changes the given fields.
func writeProvider(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	p, err := loadForWrite(rq, settings, idtoken.ProviderPrefix, new(idtoken.Provider))
	if err != nil {
		return nil, err
	}
	engine.Set(rq.Fields, "issuer", &p.Issuer)
	setList(rq, "allowed_client_ids", &p.AllowedClientIDs)
	setList(rq, "scopes_supported", &p.Scopes)
	if err := p.Validate(); err != nil {
		return nil, err
	}
	if rq.Fields.Text("issuer") != "" {
		if err := checkIssuer(p.Issuer); err != nil {
			return nil, err
		}
		rq.Warn("applications must expect the issuer %s", p.Issuer+providerURLPath+name)
		warnOfUnencryptedIssuer(rq, p.Issuer)
	}
	for _, scope := range p.Scopes {
		if !idtoken.Exists(settings, idtoken.ScopePrefix+scope) {
			return nil, apierror.BadRequest("scope %.256q does not exist: write it at %s first",
				scope, identityPath+"scope/")
		}
	}
	_, conflict, err := idtoken.LoadScopes(settings, p.Scopes)
	if err != nil {
		return nil, err
	}
	if conflict != "" {
		rq.Warn("%s: a sign-in that asks for both fails", conflict)
	}
	return nil, save(rq, settings, idtoken.ProviderPrefix+name, p, idtoken.ScopePrefix)
}

func deleteProvider(rq *request.Context) (*wire.Response, error) {
	name := rq.Fields.Text("name")
	if name == idtoken.DefaultProvider {
		return nil, apierror.BadRequest("deletion of the provider %q is not allowed: "+
			"to turn it off, empty its allowed_client_ids", name)
	}
	return nil, rq.PutSetting(idtoken.ProviderPrefix+name, nil)
}

func readScope(rq *request.Context) (*wire.Response, error) {
	s, err := idtoken.Load[idtoken.Scope](rq.Scope().Settings(), idtoken.ScopePrefix+rq.Fields.Text("name"))
	if s == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	return identityData(map[string]any{"template": s.Template, "description": s.Description}), nil
}

// writeScope creates a scope or changes the given fields.
func writeScope(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	if name == idtoken.OpenIDScope {
		return nil, apierror.BadRequest("the scope name %q is reserved: every provider has that scope", name)
	}
	s, err := loadForWrite(rq, settings, idtoken.ScopePrefix, new(idtoken.Scope))
	if err != nil {
		return nil, err
	}
	engine.Set(rq.Fields, "description", &s.Description)
	engine.Set(rq.Fields, "template", &s.Template)
	s.Template = decodeTemplate(s.Template)
	if err := s.Validate(); err != nil {
		return nil, err
	}
	return nil, save(rq, settings, idtoken.ScopePrefix+name, s)
}

func deleteScope(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	var users []string
	for providerName := range settings.Below(idtoken.ProviderPrefix) {
		p, err := idtoken.Load[idtoken.Provider](settings, idtoken.ProviderPrefix+providerName)
		if err != nil {
			return nil, err
		}
		if slices.Contains(p.Scopes, name) {
			users = append(users, providerName)
		}
	}
	if len(users) > 0 {
		return nil, errInUse("scope", name, "providers", strings.Join(users, ", "))
	}
	return nil, rq.PutSetting(idtoken.ScopePrefix+name, nil, settings.Read(idtoken.ProviderPrefix))
}

func readAssignment(rq *request.Context) (*wire.Response, error) {
	key := idtoken.AssignmentPrefix + rq.Fields.Text("name")
	assignment, err := idtoken.Load[idtoken.Assignment](rq.Scope().Settings(), key)
	if assignment == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	return identityData(map[string]any{
		"entity_ids": wire.OrEmpty(assignment.EntityIDs), "group_ids": wire.OrEmpty(assignment.GroupIDs),
	}), nil
}

var errAllowAll = apierror.BadRequest("modification or deletion of the assignment %q is not allowed: "+
	"give the client another assignment", idtoken.AllowAll)

// writeAssignment creates an assignment or changes the given fields. As in Vault, the IDs need not exist.
func writeAssignment(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	if name == idtoken.AllowAll {
		return nil, errAllowAll
	}
	assignment, err := loadForWrite(rq, settings, idtoken.AssignmentPrefix, new(idtoken.Assignment))
	if err != nil {
		return nil, err
	}
	setIDs(rq, "entity_ids", &assignment.EntityIDs)
	setIDs(rq, "group_ids", &assignment.GroupIDs)
	return nil, save(rq, settings, idtoken.AssignmentPrefix+name, assignment)
}

// setIDs is setList for the IDs of entities or groups.
func setIDs(rq *request.Context, name string, to *[]string) {
	setList(rq, name, to)
	*to = sortedSet(*to, strings.ToLower)
	for _, text := range *to {
		if _, ok := identity.ParseID(text); !ok {
			rq.Advise("In %s, %s is no ID, and admits nobody", name, request.QuoteName(text))
			return
		}
	}
}

func (a *api) deleteAssignment(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	if name == idtoken.AllowAll {
		return nil, errAllowAll
	}
	users, err := a.clientNames(settings, func(c *idtoken.Client) bool { return slices.Contains(c.Assignments, name) })
	if users != "" || err != nil {
		return nil, cmp.Or(err, errInUse("assignment", name, "clients", users))
	}
	return nil, rq.PutSetting(idtoken.AssignmentPrefix+name, nil, settings.Read(idtoken.ClientPrefix))
}
