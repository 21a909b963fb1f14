package oauthapi

import (
	"cmp"
	"iter"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const resourcesPath = oauthPath + "resources/"

// defaultConsentTTL is a working day. Without refresh tokens, a shorter one would interrupt the agent's work.
const defaultConsentTTL = 8 * time.Hour

var consentFeature = request.Feature{Name: "consent", Since: fsm.TicketVersion}

func resourceRoutes() []request.Route {
	fields := engine.Fields{
		"uri": engine.Text, "clients": engine.Strings, "policies": engine.Strings, "approle": engine.Text,
		"ttl": engine.Seconds,
	}
	exists := func(rq *request.Context, v fsm.ScopeView) bool {
		value, _ := v.Settings().Get(request.ResourcePrefix + path.Base(rq.Path))
		return value != nil
	}
	return []request.Route{
		{Path: resourcesPath, Ops: request.Ops{acl.List: request.Read(listResources)}},
		{
			Path: resourcesPath + "{name}", Exists: exists,
			PlainFields: []string{"uri", "clients", "policies", "approle", "ttl"},
			Ops: request.Ops{
				acl.Read:   request.Read(readResource),
				acl.Update: request.Write(fields, writeResource).Strict().Needs(consentFeature),
				acl.Delete: request.Write(nil, deleteResource),
			},
		},
	}
}

// allResources yields the resources in the order of their names.
func allResources(settings setting.Table) iter.Seq[*request.Resource] {
	return func(yield func(*request.Resource) bool) {
		for name := range settings.Below(request.ResourcePrefix) {
			if r := request.LoadResource(settings, name); r != nil && !yield(r) {
				return
			}
		}
	}
}

// findResource returns the resource that a URI names, or nil.
func findResource(settings setting.Table, uri string) *request.Resource {
	for r := range allResources(settings) {
		if isSameResource(r.URI, uri) {
			return r
		}
	}
	return nil
}

// isSameResource compares two URIs. Clients differ in the letter case of scheme and host, and in the slash
// that follows a host without a path (RFC 3986, 6.2.3).
func isSameResource(a, b string) bool {
	split := func(uri string) (origin, rest string) {
		scheme, hierarchy, _ := strings.Cut(uri, "://")
		host, rest, _ := strings.Cut(hierarchy, "/")
		return strings.ToLower(scheme + "://" + host), rest
	}
	originA, pathA := split(a)
	originB, pathB := split(b)
	return originA == originB && pathA == pathB
}

// resourcesOfClient returns the names of the resources that list a client.
func resourcesOfClient(settings setting.Table, client string) (names []string) {
	for r := range allResources(settings) {
		if slices.Contains(r.Clients, client) {
			names = append(names, r.Name)
		}
	}
	return names
}

func showResource(r *request.Resource) map[string]any {
	return map[string]any{
		"uri": r.URI, "clients": wire.OrEmpty(r.Clients), "policies": r.Policies, "approle": r.AppRole,
		"ttl": wire.Seconds(r.TTL),
	}
}

func listResources(rq *request.Context) (*wire.Response, error) {
	var names []string
	info := map[string]any{}
	for r := range allResources(rq.Scope().Settings()) {
		names = append(names, r.Name)
		info[r.Name] = showResource(r)
	}
	if len(names) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": names, "key_info": info}), nil
}

func readResource(rq *request.Context) (*wire.Response, error) {
	r := request.LoadResource(rq.Scope().Settings(), rq.Fields.Text("name"))
	if r == nil {
		return nil, apierror.ErrNotFound
	}
	return wire.System(showResource(r)), nil
}

// writeResource creates a resource or changes the given fields.
func writeResource(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	r, err := loadForWrite(rq, settings, request.ResourcePrefix, &request.Resource{TTL: defaultConsentTTL})
	if err != nil {
		return nil, err
	}
	if !rq.Auth.TargetExists {
		if r.Instance, err = randomHex(rq, instanceBytes); err != nil {
			return nil, err
		}
	}
	engine.Set(rq.Fields, "uri", &r.URI)
	engine.Set(rq.Fields, "ttl", &r.TTL)
	engine.Set(rq.Fields, "clients", &r.Clients)
	engine.Set(rq.Fields, "policies", &r.Policies)
	r.Clients = slices.Compact(slices.Sorted(slices.Values(r.Clients)))
	r.Policies = request.SanitizePolicies(r.Policies, false)
	if err := cmp.Or(checkResourceURI(r.URI), checkOfferedPolicies(r.Policies), setAppRole(rq, r)); err != nil {
		return nil, err
	}
	if r.TTL <= 0 {
		return nil, apierror.BadRequest("ttl: want the longest life of a consent, such as 8h")
	}
	if other := findResource(settings, r.URI); other != nil && other.Name != name {
		return nil, apierror.BadRequest("uri: the resource %s has it already", other.Name)
	}
	dependencies := []string{request.ResourcePrefix}
	for _, client := range r.Clients {
		if !idtoken.Exists(settings, idtoken.ClientPrefix+client) {
			return nil, apierror.BadRequest("clients: want names from identity/oidc/client, and %.256q is none", client)
		}
		dependencies = append(dependencies, idtoken.ClientPrefix+client)
	}
	for _, missing := range rq.Scope().MissingPolicies(r.Policies, rq.State.Now) {
		rq.Warn("Policy %q does not exist", missing)
	}
	return nil, save(rq, settings, request.ResourcePrefix+name, r, dependencies...)
}

// checkResourceURI applies RFC 8707. Plain HTTP would expose the tokens, so it needs a loopback address.
func checkResourceURI(uri string) error {
	isUnusable := func(c rune) bool { return c <= ' ' || c > unicode.MaxASCII || strings.ContainsRune("#,\x7f", c) }
	u, err := url.Parse(uri)
	wellFormed := err == nil && u.Hostname() != "" && u.User == nil && !strings.ContainsFunc(uri, isUnusable)
	if !wellFormed || len(uri) > token.MaxConstraintText {
		return apierror.BadRequest("uri: want the address of the server, such as https://notes.example.com/mcp, "+
			"with at most %d ASCII characters, and without a user, a fragment, spaces or commas", token.MaxConstraintText)
	}
	if u.Scheme == "https" || (u.Scheme == "http" && isLoopback(u)) {
		return nil
	}
	return apierror.BadRequest("uri: want the scheme https, or http with a loopback address")
}

func isLoopback(u *url.URL) bool {
	address, _ := netip.ParseAddr(u.Hostname())
	return address.IsLoopback() || u.Hostname() == "localhost"
}

func checkOfferedPolicies(names []string) error {
	switch {
	case len(names) == 0 || len(names) > token.MaxScope:
		return apierror.BadRequest("policies: want 1 to %d policies that people may grant", token.MaxScope)
	case slices.Contains(names, policy.Root):
		return apierror.BadRequest("policies: a consent cannot have the policy root: name other policies")
	}
	if err := (token.Constraints{Scope: names}).Pack().Validate(); err != nil {
		return apierror.BadRequest("policies: %v", err)
	}
	return request.CheckPolicies(names, false)
}

// setAppRole reads the field approle. The resource keeps the role's mount, so that a change of
// approle_mount does not hand its consents to a role of the same name.
func setAppRole(rq *request.Context, r *request.Resource) error {
	if !rq.Fields.Has("approle") {
		return nil
	}
	r.AppRole = strings.ToLower(rq.Fields.Text("approle"))
	r.Mount = ""
	if r.AppRole == "" {
		return nil
	}
	mount := clientMount(rq)
	if !isAppRoleMount(rq, mount) {
		return apierror.BadRequest("approle: no AppRole method is enabled at auth/%s, "+
			"the approle_mount of sys/grove/oauth2/config", mount)
	}
	r.Mount = rq.Scope().MountOf("auth/" + mount + "/").UUID
	var exists bool
	rq.Scope().View(func(v fsm.ScopeView) {
		exists = approle.HasRole(engine.NewTx(v.MountTable().Storage(r.Mount)), r.AppRole)
	})
	if !exists {
		return apierror.BadRequest("approle: want the name of a role in auth/%s/role, and %.256q is none", mount, r.AppRole)
	}
	return nil
}

func deleteResource(rq *request.Context) (*wire.Response, error) {
	return nil, rq.PutSetting(request.ResourcePrefix+rq.Fields.Text("name"), nil)
}
