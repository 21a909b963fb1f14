package explorer

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// team is a namespace, with what its administrator knows.
type team struct {
	path  string
	id    namespace.ID
	mark  string // is in as many of its objects as possible
	admin string // a token that may do everything
	ids   map[idKind][]string
}

func (t *team) clone() *team {
	c := *t
	c.ids = maps.Clone(t.ids)
	return &c
}

func (t *team) add(kind idKind, id string) {
	const shortest = 12 // a shorter text is a name, or occurs by chance
	if len(id) >= shortest && id != t.admin && !slices.Contains(t.ids[kind], id) {
		t.ids[kind] = append(slices.Clip(t.ids[kind]), id)
	}
}

// markedPolicy returns a policy that is the team's own, and grants other paths than that of any other team.
func (t *team) markedPolicy() string {
	return fmt.Sprintf(`path "kv/%s" { capabilities = ["read"] }`, t.mark)
}

const (
	namespaceHeader = "X-Vault-Namespace"
	allowEverything = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`
)

func (c call) in(namespacePath string) call { return c.with(namespaceHeader, namespacePath) }

// neighborhood places a busy team beside a quiet one.
type neighborhood struct {
	name        string
	quiet, busy *team
	// alone is the state in which the namespace of the busy team is empty, and beside the one with both teams.
	alone, beside state
	// views are the reads of the quiet team that succeed at the start, by their pages. Those of the page nil
	// show its tokens, leases, mounts and children.
	views map[*apidoc.Page][]teamStep
}

// nested reports whether the busy team lies below the quiet one.
func (h *neighborhood) nested() bool { return h.name != "sibling" }

// teamFixture has the states with which scripts start, and two nodes: the quiet team uses both, and the
// busy team only one.
type teamFixture struct {
	*fixture
	alone, beside *node
	operations    []*operation
	named         map[string]*operation
	pages         [][]*operation // the operations that work in namespaces, by their pages
	known         idFields
	admitted      map[*operation]bool // in any script so far
	neighborhoods []*neighborhood
}

func newTeamFixture(t *testing.T) *teamFixture {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	f := &teamFixture{known: idFields{}, named: map[string]*operation{}, admitted: map[*operation]bool{}, fixture: &fixture{
		t: t, start: s.Clock, status: s.Cluster.State, methods: registry.Methods(),
		outside: new(remote.Outside), // the examples name hosts, which no engine may call
	}}
	f.methods["userpass"] = apitest.SharedUserpass
	write(s, "auth/token/create", object{"type": "batch", "policies": "web"}) // the first one adds a key to the cluster
	var err error
	if f.state, err = stateOf(s.Store.Leader); err != nil {
		t.Fatal(err)
	}
	f.alone, f.beside = newNode(f.fixture), newNode(f.fixture)
	f.alone.revokesLeases, f.beside.revokesLeases = true, true
	f.listOperations()
	for _, places := range [][3]string{{"sibling", "team", "team2"}, {"child", "team", "team/dev"}, {"child of root", "", "dev"}} {
		f.neighborhoods = append(f.neighborhoods, f.newNeighborhood(places[0], places[1], places[2]))
	}
	return f
}

// startAt gives both nodes a state. Their index and epoch move on, which outdates the caches of the handlers.
func (f *teamFixture) startAt(alone, beside state) {
	index := max(f.alone.machine.Index(), f.beside.machine.Index()) + 1
	epoch := max(f.alone.machine.Epoch(), f.beside.machine.Epoch()) + 1
	for n, s := range map[*node]state{f.alone: alone, f.beside: beside} { // order: the nodes share nothing
		s.header.Index, s.header.Epoch, s.header.Floor, n.now = index, epoch, epoch, f.start
		n.install(n.load(s))
	}
}

// must sends a request that has to succeed to the node with both teams.
func (f *teamFixture) must(c call) *reply {
	r := serve(f.beside.http, c)
	if !r.ok() {
		f.t.Fatalf("%s %s: %d %s", c.method, c.path, r.status, r.body)
	}
	return r
}

func (f *teamFixture) createNamespace(at string) namespace.ID {
	if at == "" {
		return namespace.Root
	}
	parent, name := path.Split(at)
	id := f.must(post("sys/namespaces/"+name, nil).as(root).in(parent)).envelope().Data.ID
	// All scripts start at the same time, so the default rate would count their requests together.
	f.must(post("sys/grove/namespace-limits/"+name, object{"rate": namespace.MaxLimit}).as(root).in(parent))
	return namespace.ID(id)
}

func enabling(page *apidoc.Page) call {
	route := "sys/mounts/"
	if strings.HasPrefix(page.Mount, "auth/") {
		route = "sys/"
	}
	return post(route+strings.TrimSuffix(page.Mount, "/"), object{"type": page.Types[0]})
}

// listOperations reads all routes from the catalog, and asks the server which of them work in a namespace.
func (f *teamFixture) listOperations() {
	engines := f.engines(nil)
	delete(engines.Secrets, "loan")
	catalog, err := httpapi.Describe(engines)
	f.beside.check(err)
	f.createNamespace("probe")
	for _, page := range catalog.Pages {
		mounts := page.Mount == "" || serve(f.beside.http, enabling(page).as(root).in("probe")).ok()
		var open []*operation
		for _, e := range page.At(page.Mount) {
			op := &operation{Endpoint: e, name: e.Method + " " + e.FullPath(), inNamespaces: mounts}
			if page.Mount == "" { // the refusal precedes the check of the token
				r := serve(f.beside.http, call{method: e.Method, path: placeholder.ReplaceAllString(e.Example.Path, "x")}.in("probe"))
				op.inNamespaces = !r.contains("only in the root namespace") && !ofTheNode.MatchString(op.name)
			}
			if f.operations, f.named[op.name] = append(f.operations, op), op; op.inNamespaces && !costly.MatchString(op.name) {
				open = append(open, op)
			}
		}
		if len(open) > 0 {
			f.pages = append(f.pages, open)
		}
	}
}

var (
	// ofTheNode matches the operations that ignore the namespace of a request.
	ofTheNode = regexp.MustCompile(` (sys/(health|seal-status|leader|grove/requests)$|\.well-known/)`)
	// costly matches the operations that take longer than a script. Only the matrix sends them.
	costly = regexp.MustCompile(`transit/wrapping_key|specs/openapi`)
	// destructive matches the writes that the setup leaves out.
	destructive = regexp.MustCompile(
		`revoke|delete|destroy|lock|merge|move|remount|tidy|trim|unwrap|rewrap|cidr|num-uses|offboard|prune|undo|limits|quotas`)
)

func (f *teamFixture) newNeighborhood(name, quietPath, busyPath string) *neighborhood {
	f.startAt(f.state, f.state)
	h := &neighborhood{
		name:  name,
		quiet: &team{path: quietPath, id: f.createNamespace(quietPath), mark: "classified", ids: map[idKind][]string{}},
		busy:  &team{path: busyPath, id: f.createNamespace(busyPath), mark: "busy", ids: map[idKind][]string{}},
	}
	h.alone = f.populate(h.quiet)
	h.beside = f.populate(h.busy)
	f.startAt(h.alone, h.alone)
	h.views = f.viewsOf(h)
	return h
}

// appointment returns the requests with which root gives a team an administrator. The last answer has the token.
func appointment(t *team) []call {
	return []call{
		post("sys/policies/acl/admin", object{"policy": allowEverything}).as(root).in(t.path),
		post("auth/token/create-orphan", object{"policies": "admin"}).as(root).in(t.path),
	}
}

// populate gives a team objects of all kinds, under the names that the examples use. It returns the state.
func (f *teamFixture) populate(t *team) state {
	for _, c := range appointment(t) {
		t.admin = f.must(c).envelope().Auth.ClientToken
	}
	set := func(route string, body object) *reply {
		r := f.must(post(route, body).as(t.admin).in(t.path))
		t.learn(f.known, route, r)
		return r
	}
	for _, op := range f.operations {
		if op.Mount != "" && op.Operation == op.Page.Operations[0] {
			serve(f.beside.http, enabling(op.Page).as(t.admin).in(t.path)) // only root can mount some types
		}
	}
	set("sys/mounts/secret", object{"type": "kv-v2", "description": t.mark})
	set("secret/data/shop/db", object{"data": object{"mark": t.mark}})
	set("sys/policies/acl/web", object{"policy": t.markedPolicy()})
	set("sys/policies/acl/"+t.mark, object{"policy": allowEverything})
	set("ssh/roles/jump", object{"key_type": "otp", "default_user": t.mark, "cidr_list": "10.0.0.0/8"})
	set("ssh/creds/jump", object{"ip": "10.0.0.7"})
	spender := set("auth/token/create", object{"policies": "web", "budget_requests": 1000}).envelope()
	t.learn(f.known, "sys/grove/budgets/self", f.must(get("sys/grove/budgets/self").as(spender.Auth.ClientToken)))
	var mount struct{ Data struct{ Accessor string } }
	f.beside.check(json.Unmarshal(f.must(get("sys/auth/userpass").as(t.admin).in(t.path)).body, &mount))
	t.add(mountID, mount.Data.Accessor)

	maker := f.plainMaker(t)
	for _, page := range f.pages {
		for _, op := range page {
			if op.Method == apidoc.Post && !destructive.MatchString(op.name) {
				t.learn(f.known, op.FullPath(), serve(f.beside.http, maker.request(op).as(t.admin).in(t.path)))
			}
		}
	}
	// The example would end all later logins with a password at the request for a passcode.
	set("identity/mfa/login-enforcement/staff", object{"auth_method_types": "github", "mfa_method_ids": t.ids["MFA method"][0]})
	s, err := stateOf(f.beside.machine)
	f.beside.check(err)
	return s
}

// plainMaker returns a maker of requests that differ from the examples only by the team's own IDs and mark.
func (f *teamFixture) plainMaker(t *team) *requestMaker {
	return &requestMaker{generator: &generator{Rand: rand.New(rand.NewPCG(0, 0))}, known: f.known, by: t}
}

// viewsOf returns the views of a neighborhood, whose quiet team must be on the node with both teams.
func (f *teamFixture) viewsOf(h *neighborhood) map[*apidoc.Page][]teamStep {
	views, t := map[*apidoc.Page][]teamStep{}, h.quiet
	add := func(page *apidoc.Page, op *operation, c call) {
		s := teamStep{quiet: true, op: op, call: c, address: t.path}
		if !h.hides(op) && serve(f.beside.http, s.request(t)).ok() {
			views[page] = append(views[page], s)
		}
	}
	maker := f.plainMaker(t)
	for _, page := range f.pages {
		for _, op := range page {
			if op.reads() {
				add(op.Page, op, maker.request(op))
			}
		}
	}
	for _, name := range []string{"LIST auth/token/accessors", "LIST sys/namespaces", "GET sys/mounts", "GET sys/auth"} {
		add(nil, f.named[name], maker.request(f.named[name]))
	}
	add(nil, f.named[showRights], get(rightsPath).as(t.ids[tokenID][0]))
	for _, id := range t.ids[leaseID] {
		add(nil, f.named["POST sys/leases/lookup"], post("sys/leases/lookup", object{"lease_id": id}))
	}
	lookup := f.named["POST auth/token/lookup-accessor"]
	for _, id := range t.ids[accessorID] {
		add(lookup.Page, lookup, post(lookup.Path, object{"accessor": id}))
	}
	return views
}
