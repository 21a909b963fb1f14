package request

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// GrantMeta is the key of the metadata in which an access token keeps the result of GrantOf.
const GrantMeta = "grove_grant"

// GrantOf names the provider, the client and the resource of a code and of its tokens. A client or a
// resource that is deleted and created again gives another text. r is nil for a sign-in.
func GrantOf(provider string, c *idtoken.Client, r *Resource) string {
	if r == nil {
		return provider + "/" + c.Instance
	}
	return provider + "/" + c.Instance + "/" + r.Instance
}

func withdrawn(cause string) error {
	return apierror.New(http.StatusForbidden, "permission denied: "+cause)
}

// The reasons for which an access token stops working before its end.
var (
	errDetached      = withdrawn("the access token is detached from its login: ask the person for a new one")
	errNotOffered    = withdrawn("the resource no longer offers this consent: ask the person for a new one")
	errClientDeleted = withdrawn("the client or the resource of the access token was deleted: ask the person for a new one")
	errNotAllowed    = withdrawn("the allowed_client_ids of the provider lack this client")
	errNotAssigned   = withdrawn("no assignment of the client names this person or one of her groups: ask an administrator")
	errNoPolicyHeld  = withdrawn("the person no longer holds the policies of this consent")
)

// withdrawalOf holds the one rule for all access tokens: rec works only while its code could still be
// redeemed. It returns nil if so. It must not be called inside a view.
func (n *Node) withdrawalOf(rec *token.Record, now token.Instant) error {
	login, attached := n.loginOf(rec, now)
	if !attached {
		return errDetached
	}
	access, settings := rec.Access(), n.root().Settings()
	var resource *Resource
	if access.Kind != token.SignIn {
		resource = LoadResource(settings, access.Target)
		c := rec.Constraints.Unpack()
		if len(c.Audience) != 1 || !resource.Offers(access.Client, c.Audience[0], c.Scope) {
			return errNotOffered
		}
	}
	grant := rec.Meta[GrantMeta]
	name, _, _ := strings.Cut(grant, "/")
	// A setting that cannot be decoded admits nobody. A read of it reports the error.
	client, _ := idtoken.LoadClient(settings, access.Client)
	if client == nil || grant != GrantOf(name, client, resource) {
		return errClientDeleted
	}
	provider, _ := idtoken.Load[idtoken.Provider](settings, idtoken.ProviderPrefix+name)
	if provider == nil || !provider.Allows(client.ID) {
		return errNotAllowed
	}
	person := n.PersonOf(&login)
	groups, _ := person.Groups()
	if admitted, _ := client.Admits(settings, person.ID(), groups); !admitted {
		return errNotAssigned
	}
	if resource != nil && len(n.PolicyNames(rec)) == 0 {
		return errNoPolicyHeld
	}
	return nil
}

// loginOf returns the login above an access token. attached is false after a revoke-orphan.
func (n *Node) loginOf(rec *token.Record, now token.Instant) (login token.Record, attached bool) {
	n.root().View(func(v fsm.ScopeView) {
		login, attached = v.Lookup(rec.Parent, now)
		if attached && login.Access().Kind == token.Consent {
			login, attached = v.Lookup(login.Parent, now)
		}
	})
	return login, attached
}

// PersonOf returns the entity of a login, or of the token of its sign-in, as applications see it.
func (n *Node) PersonOf(rec *token.Record) *EntityValues {
	person := n.EntityValues(rec)
	if HidesGroups(rec) {
		person.HideGroups()
	}
	return person
}
