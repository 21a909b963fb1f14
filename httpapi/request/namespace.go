package request

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Reach declares in which namespace a route of the table serves a request. A caller reaches its own
// namespace and all below it.
type Reach uint8

// The reaches.
const (
	// RootOnly refuses a request to any other namespace.
	RootOnly Reach = iota
	// Addressed serves the namespace that the header and the path name.
	Addressed
	// OfCaller serves the namespace of the caller's token, whatever the request names.
	OfCaller
	// OfNamedToken serves the namespace of the token in the field "token", if the caller reaches
	// that namespace. Without the field, it is OfCaller.
	OfNamedToken
	// OfNamedAccessor serves the namespace of the token in the field "accessor", if that namespace
	// lies in or below the addressed one.
	OfNamedAccessor
	// AddressedDespiteLock is Addressed, and works even if that namespace itself is locked.
	AddressedDespiteLock
	// OfNamedLease serves the namespace that the ID of the lease names, if the caller reaches that
	// namespace; see LeaseSuffix.
	OfNamedLease
	// OfNamedMount serves the namespace that starts the path after MountLookupPath, if the caller
	// reaches that namespace.
	OfNamedMount
	// AllFromRoot is Addressed, but in the root namespace the route belongs to the cluster. It serves work that
	// outlasts a namespace, and which only the root namespace can finish.
	AllFromRoot
)

// MountLookupPath starts the route at which clients ask for the mount of a path.
const MountLookupPath = "sys/internal/ui/mounts/"

// NewLeaseID returns the ID of a lease of this request.
func (rq *Context) NewLeaseID(name string) string {
	return rq.Path + "/" + name + rq.Names().LeaseSuffix()
}

// namespaceOfLease returns the namespace of the lease that the request names in its body, or else
// at the end of its path.
func (in *Input) namespaceOfLease(v fsm.ScopeView) namespace.ID {
	id, _ := in.Data["lease_id"].(string)
	id = cmp.Or(id, in.Path)
	if _, hash, ofToken := fsm.ParseLeaseID(id); ofToken {
		return fsm.AcrossNamespaces(v).NamespaceOfToken(fsm.Target{Token: hash})
	}
	return NamespaceOfLease(id)
}

// NamespaceOfLease returns the namespace in the LeaseSuffix of a lease ID, or "" if it has none.
func NamespaceOfLease(id string) namespace.ID {
	if home := namespace.ID(id[strings.LastIndexByte(id, '.')+1:]); home.IsGenerated() {
		return home
	}
	return ""
}

// reach returns rt.Reach. A nil route stands for the paths of mounts, and is Addressed: the type of
// a mount decides whether a namespace can have it.
func (rt *Route) reach() Reach {
	if rt == nil {
		return Addressed
	}
	return rt.Reach
}

// InRoot reports whether the request is served in the root namespace.
func (rq *Context) InRoot() bool { return rq.Namespace.ID == namespace.Root }

// Key returns the text under which the namespace of the request stores a name or a path.
func (rq *Context) Key(name string) string { return rq.Namespace.ID.Key(name) }

// Inside runs read with the request moved to the namespace n, for example to examine a token there.
// The route must have checked that the request may act in n.
func (rq *Context) Inside(n *namespace.Namespace, read func()) {
	defer func(own *namespace.Namespace) { rq.Namespace = own }(rq.Namespace)
	rq.Namespace = n
	read()
}

// RequireRoot refuses a feature outside of the root namespace.
func (rq *Context) RequireRoot(feature string) error {
	if rq.InRoot() {
		return nil
	}
	return apierror.BadRequest("%s is available only in the root namespace, not in %q, and nothing was done",
		feature, rq.Namespace.Path)
}

// ErrNoNamespace answers a request to a namespace that does not exist.
var ErrNoNamespace = apierror.New(http.StatusNotFound, "namespace not found")

var errNamespaceIsNew = apierror.New(http.StatusServiceUnavailable,
	"the namespace of this request was created a moment ago, and nothing was done: send the request again")

// enterNamespace sets rq.Namespace for an attempt whose caller is known. The Reach of the route
// selects the namespace of a token, a lease or a mount. If it selects none, or the caller does not
// reach that namespace, the request stays in the namespace that it addresses.
func (g Gatekeeper) enterNamespace(v fsm.ScopeView, rt *Route) {
	rq, table := g.rq, g.rq.State.Namespaces
	if rq.Input.Namespace == nil || (table.Len() == 0 && !rq.Input.HasUnknownAddress()) {
		return // the request is derived from another one, or only the root namespace exists
	}
	within, home := rq.Caller.Namespace(), namespace.ID("")
	switch rt.reach() {
	case OfCaller:
		home = within
	case OfNamedToken:
		if id, _ := rq.Input.Data["token"].(string); id == "" || id == string(rq.Input.Token) {
			home = within
		} else if b := rq.Auth.named; b != nil {
			home = namespace.Of(b.Path)
		} else {
			key, _ := fsm.AcrossNamespaces(v).TokenOfRevokedKey(rq.KeyResolver().TokenHash(token.ID(id)), rq.State.Now)
			home = fsm.AcrossNamespaces(v).NamespaceOfToken(fsm.Target{Token: key})
		}
	case OfNamedLease:
		home = rq.Input.namespaceOfLease(v)
	case OfNamedMount:
		n, _ := table.Descend(rq.Input.Namespace, strings.TrimPrefix(rq.Input.Path, MountLookupPath)+"/")
		home = n.ID
	case OfNamedAccessor:
		accessor, _ := rq.Input.Data["accessor"].(string)
		home = fsm.AcrossNamespaces(v).NamespaceOfToken(fsm.Target{Accessor: token.Accessor(accessor)})
	}
	switch {
	case rq.Input.HasUnknownAddress() && g.revokesWithoutAddress(rt, home):
		home = within
	case rq.Input.HasUnknownAddress(), rt.reach() == OfNamedAccessor && !table.Reaches(rq.Input.Namespace.ID, home):
		home = ""
	}
	rq.Namespace = rq.Input.Namespace
	if table.Reaches(within, home) {
		rq.Namespace = table.Get(home)
	}
}

// openNamed decrypts the batch token that a request names, for enterNamespace. It ignores errors,
// which the handler reports later.
func (g Gatekeeper) openNamed(rt *Route) {
	if rq := g.rq; rt.reach() == OfNamedToken && rq.Auth.named == nil {
		id, _ := rq.Input.Data["token"].(string)
		rq.Auth.named, _ = rq.Node.openBatch(token.ID(id))
	}
}

// namespaceRefusal returns the verdict of NamespaceGate on a request to rt, whose caller may be nil.
func (g Gatekeeper) namespaceRefusal(rt *Route, caller *token.Record) error {
	rq := g.rq
	table := rq.State.Namespaces
	hasOnlyRoot := table.Len() == 0 && rq.InRoot()
	if hasOnlyRoot && (caller == nil || caller.Namespace() == namespace.Root) {
		return nil
	}
	if err := g.addressRefusal(); err != nil {
		return err
	}
	n := table.Get(rq.Namespace.ID)
	if caller != nil && !table.Reaches(caller.Namespace(), n.ID) {
		return apierror.ErrPermissionDenied
	}
	locked := table.LockOver(n)
	switch {
	case locked == nil:
		return nil
	case locked == n && rt.reach() == AddressedDespiteLock:
		return nil
	case caller != nil && rq.removesAccess(rt) && table.IsAboveLocks(caller.Namespace(), n):
		return nil
	}
	return lockedError(locked)
}

// homeRefusal returns the verdict of NamespaceGate on a token that a request names.
func (s *State) homeRefusal(rec *token.Record) error {
	home := s.Namespaces.Get(rec.Namespace())
	if home == nil {
		return apierror.ErrInvalidToken
	}
	return s.RequireUnlocked(home)
}

// RequireUnlocked refuses work in a namespace that has a lock, or lies below one.
func (s *State) RequireUnlocked(n *namespace.Namespace) error {
	if locked := s.Namespaces.LockOver(n); locked != nil {
		return lockedError(locked)
	}
	return nil
}

func lockedError(n *namespace.Namespace) error {
	return apierror.New(http.StatusLocked, fmt.Sprintf("API access to the namespace %q has been locked by an "+
		"administrator: unlock it at sys/namespaces/api-lock/unlock", strings.TrimSuffix(n.Path, "/")))
}
