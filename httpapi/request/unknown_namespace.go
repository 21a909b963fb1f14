package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// unknownID is the ID of every UnknownNamespace. It has the length of a generated ID, so the keys
// that are built from it are well formed. No command can act in this namespace.
const unknownID namespace.ID = "unknownnamespace"

// UnknownNamespace returns a placeholder for a namespace that a request addresses, but that the
// replica lacks. Its scope is empty, and the gates refuse the request unless it is one of
// TokenRevocations.
func UnknownNamespace(path string) *namespace.Namespace {
	return &namespace.Namespace{ID: unknownID, Path: strings.ToValidUTF8(path, "?") + "/"}
}

// HasUnknownAddress reports whether the request names an UnknownNamespace.
func (in *Input) HasUnknownAddress() bool {
	return in.Namespace != nil && in.Namespace.ID == unknownID
}

// hasGuessedAddress reports whether the router has only guessed that the start of the path names an
// unknown namespace below Namespace.Parent. The start could also be meant as a mount. A refusal must
// then be the one that an existing mount gives, or else a stranger could find out which mounts exist.
func (in *Input) hasGuessedAddress() bool {
	return in.HasUnknownAddress() && in.Namespace.Parent != ""
}

// TokenRevocations are the routes that take effect even if the addressed namespace has been deleted.
// Their clients consider the token revoked, so an undo of the deletion must not bring it back.
var TokenRevocations = []string{
	TokenMount + "revoke-self", TokenMount + "revoke", TokenMount + "revoke-orphan", TokenMount + "revoke-accessor",
	OwnPrefix + "tokens/revoke",
}

// revokesWithoutAddress reports whether a revocation that addresses an unknown namespace runs in the
// namespace of its caller instead. It does if it revokes the caller's own tokens, or names a token
// whose namespace, home, no longer exists. Any other token lies outside the addressed namespace.
func (g Gatekeeper) revokesWithoutAddress(rt *Route, home namespace.ID) bool {
	rq := g.rq
	if !slices.Contains(TokenRevocations, rq.Input.Path) {
		return false
	}
	if rq.Input.hasGuessedAddress() && !rq.State.Namespaces.Reaches(rq.Caller.Namespace(), rq.Input.Namespace.Parent) {
		return false
	}
	var named string
	var isOwn bool
	switch rt.reach() {
	case OfCaller:
		return true
	case OfNamedToken:
		named, _ = rq.Input.Data["token"].(string)
		isOwn = token.ID(named) == rq.Input.Token
	case OfNamedAccessor:
		named, _ = rq.Input.Data["accessor"].(string)
		isOwn = token.Accessor(named) == rq.Caller.Accessor
	}
	// A lagging replica may lack the named token. The refusal leads to another attempt after a read barrier.
	isGone := rq.State.Namespaces.Get(home) == nil && rq.State.BarrierPassed
	return named != "" && (isOwn || isGone)
}

// addressRefusal returns an error if the namespace of the request does not exist, or if it is so new
// that the replica still lacked it when the router resolved the path.
func (g Gatekeeper) addressRefusal() error {
	rq := g.rq
	table := rq.State.Namespaces
	if table.Get(rq.Namespace.ID) == nil {
		if table.Find(namespace.RootNamespace(), rq.Namespace.Path) != nil {
			return errNamespaceIsNew
		}
		if rq.Input.hasGuessedAddress() && !rq.CallerHasAllRights() {
			return apierror.ErrPermissionDenied
		}
		return ErrNoNamespace
	}
	if rq.Input.Namespace != nil {
		if _, rest := table.Descend(rq.Input.Namespace, rq.Input.Path); rest != rq.Input.Path && rest != "" {
			return errNamespaceIsNew
		}
	}
	return nil
}

// withoutToken returns the admission of a request that has no live token. If the namespace is wrong
// too, the refusal names the namespace, which explains more than an invalid token does. A revocation
// is the exception, because its client must learn that the token has ended. For the other exception,
// see hasGuessedAddress.
func (g Gatekeeper) withoutToken() Admission {
	if g.rq.Input.hasGuessedAddress() || slices.Contains(TokenRevocations, g.rq.Input.Path) {
		return Admission{}
	}
	return Admission{NamespaceRefusal: g.addressRefusal()}
}
