package request

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

var errOwnCredentials = apierror.New(http.StatusForbidden,
	"permission denied: only the token of a login may change or obtain the credentials of its owner, "+
		"because a new login would escape the limits of this token")

// GuardCredentials must be called before a request sets or reveals a way to log in. It keeps a token
// that another token has made from logging in as its owner, because the new login would have none of
// that token's limits.
//
// A request concerns the caller's owner if only a templated rule grants it, or if target returns one
// of the caller's entities. The second test applies only to a limited caller: tools such as Terraform
// use a child without limits to manage the role of their own login. target runs under the lock of the
// state, and may be nil.
func (o Origins) GuardCredentials(target func(fsm.IdentityView) (identity.Entity, bool)) error {
	c := &o.rq.Caller
	switch {
	case isOnlyBoundLogin(c), !hasOwner(c):
	case o.rq.Auth.Decision.Sudo && !isConfined(c):
	case (c.Login.NamedOnly || o.callerIsLimited()) && target != nil && o.callerComesFrom(target):
		return errOwnCredentials
	case o.isGrantedByTemplate():
		return errOwnCredentials
	}
	return nil
}

// LoginBar applies the rule of GuardCredentials to a certificate or a JWT that Grove signs. Such a
// credential has uses besides logging in, so the request succeeds, and the credential is marked with
// the returned bar instead. asOwner says that the credential names the caller's entity.
//
// There are two rules. First, a token that another token has made gets no credential that logs in as
// its owner. Second, if that token is limited, its credential logs in as nobody, because a login
// method can give the owner's policies to any name.
//
// Without fsm.SwitchSignedLogins, only the first rule holds, and only for tokens that are narrowed or
// have only named policies. The bar for a caller with constraints does not depend on the switch.
func (o Origins) LoginBar(asOwner bool) engine.LoginBar {
	rq := o.rq
	c, enforced := &rq.Caller, rq.Node.Enforces(fsm.SwitchSignedLogins)
	isNarrowed := c.Limits.Narrowed() || c.Login.NamedOnly
	switch {
	case c.Constraints != "" && (asOwner || !isOnlyBoundLogin(c)): // a new login would lack the constraints
		return engine.BarAll
	case isLogin(c), rq.Auth.Decision.Sudo && !isConfined(c), !enforced && !isNarrowed:
		return engine.NoBar
	case enforced && o.callerIsLimited(), hasOwner(c) && (asOwner || o.isGrantedByTemplate()):
		return engine.BarAll
	}
	owner, _, _ := strings.Cut(cmp.Or(c.Login.Entity, c.Login.Creators, c.Login.Issuers), " ")
	return engine.LoginBar(owner)
}

// isLogin reports whether c is the token of a login. An adopted token records no login mount, so only
// its path shows that it comes from a login method.
func isLogin(c *token.Record) bool {
	path := namespace.NameOf(c.Path)
	isOfMethod := strings.HasPrefix(path, "auth/") && !strings.HasPrefix(path, TokenMount)
	return c.FromLogin() || isOfMethod
}

// isOnlyBoundLogin reports whether c is a login without other constraints than a binding. Such a token
// must be able to renew the certificate with which it logs in.
func isOnlyBoundLogin(c *token.Record) bool {
	return isLogin(c) && c.Constraints == token.Constraints{Binding: c.Constraints.Binding()}.Pack()
}

func hasOwner(c *token.Record) bool {
	return c.Login.Entity != "" || c.Login.Creators != "" || c.Login.Issuers != ""
}

// isConfined reports whether a token has a limit that sudo does not lift.
func isConfined(c *token.Record) bool {
	isMetered := c.Budget != 0 || c.UseLimited()
	return c.Limits.Narrowed() || isMetered || c.Constraints != ""
}

// callerIsLimited reports whether the caller is confined, has ceilings, or has bound addresses that
// may come from a token role, directly or through an ancestor. Addresses that it has inherited from a
// login do not count.
func (o Origins) callerIsLimited() bool {
	c := &o.rq.Caller
	if isConfined(c) || c.Limits != "" {
		return true
	}
	return len(c.BoundCIDRs) > 0 && (c.Role != "" || mayComeFromRole(o.Caller()))
}

// mayComeFromRole reports whether a token role may have issued one of the tokens that follow the last
// login in the trail t.
func mayComeFromRole(t token.Trail) bool {
	if len(t) == 0 {
		return true
	}
	for _, step := range slices.Backward(t[0]) {
		isOfRole := strings.HasPrefix(namespace.NameOf(step.Path), TokenMount+"create/")
		switch {
		case step.Kind == token.LoginStep:
			return false
		case step.Kind == token.GapStep, step.Kind == token.HopStep, isOfRole:
			return true
		}
	}
	return false
}

func (o Origins) isGrantedByTemplate() bool {
	rq := o.rq
	return !rq.Scope().TokenACL(&rq.Caller, rq.Auth.CaseInsensitiveFrom).AllowsWithoutTemplates(rq.ACLRequest(rq.Auth.route))
}

// callerComesFrom reports whether target returns the entity of the caller, of one of its creators, or
// of one of its issuers. The issuers count because a detached token has their limits too.
func (o Origins) callerComesFrom(target func(fsm.IdentityView) (identity.Entity, bool)) (found bool) {
	rq := o.rq
	l := &rq.Caller.Login
	rq.Scope().View(func(v fsm.ScopeView) {
		owner, exists := target(v.Identities())
		for id := range strings.FieldsSeq(l.Entity + " " + l.Creators + " " + l.Issuers) {
			e, _ := v.Identities().OfToken(id)
			if exists && e.ID == owner.ID {
				found = true
			}
		}
	})
	return found
}
