package kubernetes

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// role is the stored form of a role.
type role struct {
	engine.TokenParams
	Deprecated engine.DeprecatedParams `json:"old,omitzero"`
	Names      []string                `json:"bound_service_account_names"`
	Namespaces []string                `json:"bound_service_account_namespaces"`
	// NamespaceSelector selects more namespaces by their labels; see parseSelector.
	NamespaceSelector string `json:"bound_service_account_namespace_selector,omitempty"`
	Audience          string `json:"audience,omitempty"`
	AliasName         string `json:"alias_name_source"`
}

// Values of alias_name_source, which selects the alias of a service account.
const (
	aliasUID  = "serviceaccount_uid"
	aliasName = "serviceaccount_name"
)

func roleKey(name string) string { return "role/" + strings.ToLower(name) }

func roleName(rq *engine.Request) string { return strings.ToLower(rq.Text("name")) }

// loadRole returns the named role, or nil if it does not exist.
func loadRole(tx *engine.Tx, name string) (*role, error) {
	return engine.LoadOrNil(tx, roleKey(name), new(role))
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, rq.Text("name"))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{
		"bound_service_account_names": r.Names, "bound_service_account_namespaces": r.Namespaces,
		"bound_service_account_namespace_selector": r.NamespaceSelector,
		"alias_name_source":                        r.AliasName,
	}
	if r.Audience != "" {
		data["audience"] = r.Audience
	}
	r.Show(data)
	r.Deprecated.Show(data)
	return &engine.Response{Data: data}, nil
}

// writeRole creates or updates a role.
func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, rq.Text("name"))
	if err != nil {
		return nil, err
	}
	if r == nil {
		r = &role{AliasName: aliasUID}
	}
	if err := r.Update(rq.Values); err != nil {
		return nil, err
	}
	if err := r.Deprecated.Update(rq.Values, &r.TokenParams); err != nil {
		return nil, err
	}
	if err := r.CheckTTLs("token ttl should not be greater than token max ttl"); err != nil {
		return nil, err
	}
	if r.Period > rq.Mount.MaxTTL {
		return nil, engine.Invalid("token period of '%q' is greater than the backend's maximum lease TTL of '%q'",
			r.Period, rq.Mount.MaxTTL)
	}
	if err := r.applyBindings(rq.Values); err != nil {
		return nil, err
	}
	return &engine.Response{Warnings: r.warnings(rq)}, rq.Storage.Save(roleKey(rq.Text("name")), r)
}

// warnings describes the settings that are unsafe or do not take effect as written.
func (r *role) warnings(rq *engine.Request) (all []string) {
	if r.MaxTTL > rq.Mount.MaxTTL {
		all = append(all, "max_ttl is greater than the system or backend mount's maximum TTL value; "+
			"issued tokens' max TTL value will be truncated")
	}
	if r.Audience == "" {
		all = append(all, "this role does not specify an audience: it also accepts tokens issued for other services")
	}
	return all
}

// applyBindings validates and applies the fields that select service accounts and their alias.
func (r *role) applyBindings(v engine.Values) error {
	const names, namespaces, selector = "bound_service_account_names", "bound_service_account_namespaces", "bound_service_account_namespace_selector"
	engine.Set(v, names, &r.Names)
	engine.Set(v, namespaces, &r.Namespaces)
	engine.Set(v, selector, &r.NamespaceSelector)
	if v.Has("audience") {
		r.Audience = strings.TrimSpace(v.Text("audience"))
	}
	if v.Has("alias_name_source") {
		r.AliasName = cmp.Or(v.Text("alias_name_source"), aliasUID)
	}
	if r.NamespaceSelector != "" {
		if _, err := parseSelector(r.NamespaceSelector); err != nil {
			return engine.Invalid("invalid %q configured: %v", selector, err)
		}
	}
	switch {
	case len(r.Names) == 0:
		return engine.Invalid("%q can not be empty", names)
	case len(r.Namespaces) == 0 && r.NamespaceSelector == "":
		return engine.Invalid("%q can not be empty if %q is not set", namespaces, selector)
	case mixesWildcard(r.Names), mixesWildcard(r.Namespaces):
		return engine.Invalid("can not mix %q with values", "*")
	case r.AliasName != aliasUID && r.AliasName != aliasName:
		return engine.Invalid("invalid alias_name_source, must be one of: %s, %s", aliasUID, aliasName)
	}
	return nil
}

// mixesWildcard reports whether globs contains "*" together with other patterns.
func mixesWildcard(globs []string) bool { return len(globs) > 1 && slices.Contains(globs, "*") }

func matchesAny(globs []string, s string) bool {
	return slices.ContainsFunc(globs, func(g string) bool { return engine.Glob(g, s) })
}

// allows reports whether the role accepts the service account name and one of the audiences.
func (r *role) allows(name string, audiences []string) bool {
	return matchesAny(r.Names, name) && (r.Audience == "" || slices.Contains(audiences, r.Audience))
}
