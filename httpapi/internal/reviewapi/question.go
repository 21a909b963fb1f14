package reviewapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

// question asks either for the holders of a policy, or for those of a path.
type question struct {
	namespace *namespace.Namespace // of the policy or the path
	kinds     []string
	unseen    []string
	warnings  []string

	policy string

	shownPath  string // starts at the namespace of the request
	capability string // "" for any
	probes     []probe
	anyCase    int // see acl.CompileCaseInsensitive
}

// probe is a path of the API at which a holder may have what the question asks for.
type probe struct {
	path      string            // starts at the namespace of the question
	asked     policy.Capability // any one of them is enough
	countsAs  policy.Capability // 0 if the capabilities are reported as they are
	needsSudo bool
	// sideRight names a right on a secret that neither reads, writes nor deletes its data.
	sideRight string
}

func (p *probe) isList() bool { return p.asked == policy.List }

const onOnePath = policy.Create | policy.Read | policy.Update | policy.Patch | policy.Delete | policy.Sudo

// unseenHolders describes what every review misses.
var unseenHolders = []string{
	"Batch tokens and JWTs are not stored, so they are not listed.",
	"People of a directory or an identity provider are listed only after their first login, with the groups of the last one.",
	"The roles of login methods that are plugins are not listed.",
	"An entity is judged with the policies of its userpass accounts. The roles of other login methods have rows of " +
		"their own, and may add policies and denies to any entity that logs in with them.",
	"A token role is judged with each of its policies, and with all listed ones together. In rare cases, " +
		"another combination grants more.",
	"The row of a role does not tell who can use that role: ask for the path of its secret IDs, or for auth/token/create/ROLE.",
	"People who can act as a listed holder are not listed: those who know its password, key or role ID, who can read " +
		"them in another secret, or who administer its directory, its identity provider, a node or the backups.",
}

func readQuestion(rq *request.Context, routes *mountview.Table) (*question, error) {
	q := &question{
		namespace: rq.Namespace, kinds: rq.Fields.Strings("kind"), capability: rq.Fields.Text("capability"),
		policy: strings.ToLower(strings.TrimSpace(rq.Fields.Text("policy"))), unseen: slices.Clone(unseenHolders),
	}
	q.kinds = strings.FieldsFunc(strings.Join(q.kinds, ","), func(r rune) bool { return r == ',' })
	for _, kind := range q.kinds {
		if !slices.Contains(holderwalk.Kinds, kind) {
			return nil, apierror.BadRequest("kind %.64q: want %s", kind, strings.Join(holderwalk.Kinds, ", "))
		}
	}
	if len(q.kinds) == 0 {
		q.kinds = holderwalk.Kinds
	}
	switch path := rq.Fields.Text("path"); {
	case (path == "") == (q.policy == ""):
		return nil, apierror.BadRequest("send either path or policy")
	case path == "" && q.capability != "":
		return nil, apierror.BadRequest("capability needs path: a question about a policy has none")
	case path == "":
		return q, nil
	default:
		return q, q.readPath(rq, routes, path)
	}
}

func (q *question) readPath(rq *request.Context, routes *mountview.Table, path string) (err error) {
	if err := policycheck.Validate(cmp.Or(q.capability, "read"), path); err != nil {
		return err
	}
	if !rq.InRoot() {
		q.unseen = append(q.unseen, "Administrators of the namespaces above may also have access.")
	}
	q.namespace, path = rq.State.Namespaces.Descend(rq.Namespace, path)
	if path == "" {
		return apierror.BadRequest("the path names a namespace: want a path inside it")
	}
	if err := rq.State.RequireUnlocked(q.namespace); err != nil {
		return err
	}
	below := q.namespace.Path[len(rq.Namespace.Path):]
	if strings.HasSuffix(path, "/") {
		q.unseen = append(q.unseen, "The answer for a folder omits the rules that name only some paths below it.")
	}
	rq.Inside(q.namespace, func() {
		err = q.probePath(rq, routes, path, below)
	})
	if err != nil {
		return err
	}
	q.shownPath = below + q.probes[0].path
	if q.capability != "" {
		q.keepCapability(acl.CapabilityNamed(q.capability))
	}
	return nil
}

// probePath takes a path in KV version 2 for the name of a secret, unless it is one of the API. It covers both
// if a secret has that name too. below is the path of the namespace.
func (q *question) probePath(rq *request.Context, routes *mountview.Table, path, below string) error {
	mt := rq.Scope().MountOf(path + "/")
	if !request.IsVersionedKV(&mt) {
		return q.probeRoute(rq, routes, path)
	}
	name := strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(mt.Path, "/")), "/")
	if !isRouteOf(rq, &mt, name) {
		q.probeSecret(mt.Path, name)
		return nil
	}
	err := q.probeRoute(rq, routes, path)
	var exists bool
	rq.Scope().View(func(v fsm.ScopeView) { _, exists = v.Secrets().Table(mt.UUID).Secret(name) })
	dataPath := below + mt.Path + acl.KVData + name
	if exists {
		q.probeSecret(mt.Path, name)
		q.warnings = append(q.warnings,
			"The path is both a route of the API and the name of a secret, and the answer covers both. For the data of "+
				"that secret alone, ask for "+dataPath+".")
	} else {
		q.unseen = append(q.unseen,
			"The answer is for this one route of the API. For a secret or a folder that has the same name, ask for "+dataPath+".")
	}
	return err
}

// isRouteOf reports whether a path below a mount of KV version 2 is one of the API.
func isRouteOf(rq *request.Context, mt *mount.Mount, name string) bool {
	for _, p := range rq.Node.Engines.Of(mt).Paths {
		if start, _, hasName := strings.Cut(p.Route.Path, "{"); name == start || (hasName && strings.HasPrefix(name, start)) {
			return true
		}
	}
	return false
}

// probeSecret covers all routes of a secret. The routes that copy, move and
// delete folders check the same rights for each secret.
func (q *question) probeSecret(mountPath, name string) {
	q.probes = append(q.probes, []probe{
		{path: mountPath + acl.KVData + name, asked: onOnePath &^ policy.Sudo},
		{path: mountPath + acl.KVMetadata + name, asked: policy.Delete},
		{path: mountPath + "delete/" + name, asked: policy.Update, countsAs: policy.Delete},
		{path: mountPath + "destroy/" + name, asked: policy.Update, countsAs: policy.Delete},
	}...)
	if q.capability == "" {
		q.probes = append(q.probes, []probe{
			{path: mountPath + acl.KVMetadata + name, asked: policy.Read, sideRight: "read metadata"},
			{path: mountPath + acl.KVMetadata + name, asked: policy.Create | policy.Update | policy.Patch, sideRight: "write metadata"},
			{path: mountPath + "subkeys/" + name, asked: policy.Read, sideRight: "read subkeys"},
			{path: mountPath + "undelete/" + name, asked: policy.Update, sideRight: "undelete"},
			{path: mountPath + "config", asked: policy.Update, sideRight: "configure the mount"},
		}...)
	} else {
		q.unseen = append(q.unseen, "With a capability, the answer omits those who can only read the metadata or the subkeys "+
			"of the secret, undelete it, or limit its versions.")
	}
	if isFolder := name == "" || strings.HasSuffix(name, "/"); isFolder || q.capability == "list" {
		q.probes = append(q.probes, probe{path: asFolder(mountPath + acl.KVMetadata + name), asked: policy.List})
	}
}

func asFolder(path string) string { return strings.TrimSuffix(path, "/") + "/" }

// probeRoute covers the requests to a path of the API, as the pipeline would authorize them.
func (q *question) probeRoute(rq *request.Context, routes *mountview.Table, path string) error {
	served := false
	for _, p := range []probe{{path: path, asked: onOnePath}, {path: asFolder(path), asked: policy.List}} {
		asked := &request.Context{
			Ctx: rq.Ctx, Node: rq.Node, Namespace: rq.Namespace, State: rq.State,
			Action: request.Action{Path: p.path}, Input: request.Input{HTTP: rq.Input.HTTP, Path: p.path},
		}
		rt, _ := routes.Find(p.path)
		switch {
		case rt == nil:
			rt = mountview.FindRoute(asked)
		case rt.Reach == request.RootOnly && !rq.InRoot():
			return apierror.BadRequest("the path %.256q exists only in the root namespace", path)
		case rt.Canonicalize != nil:
			asked.CanonicalizeSystemPath()
		}
		p.path, p.needsSudo = asked.Path, rt.Enters(request.BySudo)
		if !p.isList() && rt != nil && !p.needsSudo && !rt.Enters(request.ByPolicy) {
			q.unseen = append(q.unseen, "This route does not always need a grant, so others may reach it too.")
		}
		q.anyCase = max(q.anyCase, asked.Auth.CaseInsensitiveFrom)
		q.probes = append(q.probes, p)
		served = served || rt != nil
	}
	if !served {
		q.warnings = append(q.warnings, "No route of a mount or of the server has this path, so only gateways and services "+
			"can check it. Check its spelling and its namespace.")
	}
	return nil
}

// keepCapability reduces the probes to those for one capability.
func (q *question) keepCapability(c policy.Capability) {
	q.probes = slices.DeleteFunc(q.probes, func(p probe) bool { return cmp.Or(p.countsAs, p.asked)&c == 0 })
	for i := range q.probes {
		if q.probes[i].countsAs == 0 {
			q.probes[i].asked = c
		}
	}
}

// grantedBy returns the capabilities that an ACL has, of those that p asks for.
func (p *probe) grantedBy(rights *acl.ACL) policy.Capability {
	granted := rights.CapabilitiesOn(p.path, p.isList())
	switch {
	case !p.needsSudo || granted&policy.Sudo != 0:
		return granted & p.asked
	case granted&policy.SudoRead != 0:
		return granted & p.asked & policy.Read
	}
	return 0
}
