package request

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
)

var errOwnCredentials = apierror.New(http.StatusForbidden,
	"permission denied: only the token of a login may change or obtain the credentials of its owner, "+
		"because a new login would escape the limits of this token")

// GuardCredentials must precede a request that sets or reveals a way to log in. It keeps a token that
// another token has made from getting a login of its owner, which would have none of its limits.
//
// A request concerns the owner if only a template grants it, or if target returns an entity of the
// caller. The second case spares a plain child, with which tools such as Terraform manage the role of
// their own login. target runs under the lock of the state, and may be nil.
func (rq *Context) GuardCredentials(target func(*identity.Store) (identity.Entity, bool)) error {
	c := &rq.Caller
	confined := c.Limits.Narrowed() || c.Budget != 0 || c.UseLimited()
	switch {
	case c.FromLogin() || !strings.HasPrefix(c.Path, TokenMount): // an adopted login has only its path
	case c.Login.Entity == "" && c.Login.Creators == "" && c.Login.Issuers == "":
	case rq.Auth.Decision.Sudo && !confined:
	case (confined || c.Limits != "" || c.Role != "" && len(c.BoundCIDRs) > 0) && target != nil &&
		rq.callerComesFrom(target):
		return errOwnCredentials
	case !rq.Node.TokenACL(c, rq.Auth.CaseInsensitiveFrom).AllowsWithoutTemplates(rq.ACLRequest(rq.Auth.route)):
		return errOwnCredentials
	}
	return nil
}

// callerComesFrom includes the issuers of a detached token, because it has their limits too.
func (rq *Context) callerComesFrom(target func(*identity.Store) (identity.Entity, bool)) (found bool) {
	l := &rq.Caller.Login
	rq.Node.Store.View(func(m *fsm.Machine) {
		owner, exists := target(m.Identities())
		for id := range strings.FieldsSeq(l.Entity + " " + l.Creators + " " + l.Issuers) {
			e, _ := m.Identities().OfToken(id)
			found = found || exists && e.ID == owner.ID
		}
	})
	return found
}
