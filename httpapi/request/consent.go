package request

import (
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// ResourcePrefix starts the keys of the resources among the settings.
const ResourcePrefix = "oauth2/resource/"

// Resource is a server at which a client may act for a person who has consented.
type Resource struct {
	Name     string        `json:"-"`
	URI      string        `json:"uri"`      // the audience of its tokens
	Clients  []string      `json:"clients"`  // sorted names
	Policies []string      `json:"policies"` // sorted; offered as scopes
	TTL      time.Duration `json:"ttl"`
	// Instance is random. It tells the resource from a deleted one with the same name.
	Instance string `json:"instance"`
	// AppRole names the role of the server, and Mount is the UUID of that role's method. Both may be empty.
	AppRole string `json:"approle,omitempty"`
	Mount   string `json:"mount,omitempty"`
}

// LoadResource returns the resource with that name, or nil.
func LoadResource(settings setting.Table, name string) *Resource {
	value, _ := settings.Get(ResourcePrefix + name)
	r := &Resource{Name: name}
	if json.Unmarshal(value, r) != nil {
		return nil
	}
	return r
}

// Offers reports whether a client may get a token with that URI as its audience, and with those
// policies. r may be nil.
func (r *Resource) Offers(client, uri string, policies []string) bool {
	if r == nil || r.URI != uri || !slices.Contains(r.Clients, client) {
		return false
	}
	isWithdrawn := func(name string) bool { return !slices.Contains(r.Policies, name) }
	return len(policies) > 0 && !slices.ContainsFunc(policies, isWithdrawn)
}

// IsServedBy reports whether rec comes straight from a login with the resource's AppRole. A token with
// an audience does not count, because it is made to be handed to another service. r may be nil.
func (r *Resource) IsServedBy(rec *token.Record) bool {
	if r == nil || r.AppRole == "" || len(rec.Constraints.Audience()) > 0 {
		return false
	}
	return rec.Login.Mount == r.Mount && rec.Meta["role_name"] == r.AppRole
}

// exchangesConsent reports whether the server of a resource exchanges rec, a consent to that resource.
func (rq *Context) exchangesConsent(rec *token.Record) bool {
	x := rq.Input.Exchange
	return x != nil && x.Resource != "" && rec.Access().Kind == token.Consent
}

// describeAccess adds to a what checkAccess needs to know about a.Token.
func (rq *Context) describeAccess(a *Admission) {
	if a.Token.Access().Kind == "" {
		return
	}
	a.Withdrawal = rq.Node.withdrawalOf(a.Token, rq.State.Now)
	if rq.exchangesConsent(a.Token) {
		a.Audience = func(name string) bool { return name == rq.Input.Exchange.Resource }
	}
}

// The refusals of access tokens at AudienceGate.
var (
	errOnlyUserInfo = apierror.New(http.StatusForbidden,
		"permission denied: the token of a sign-in opens only the userinfo endpoint of its provider")
	errOnlyResource = apierror.New(http.StatusForbidden,
		"permission denied: the token of a consent works only at its resource, whose AppRole can exchange it")
)

// checkAccess confines the access tokens of the OIDC provider. An entrance that knows nothing about them
// refuses them.
func checkAccess(a Admission) error {
	kind := a.Token.Access().Kind
	switch {
	case kind == token.SignIn && !a.AtUserInfo:
		return errOnlyUserInfo
	case kind == token.Consent && a.Audience == nil:
		return errOnlyResource
	}
	return a.Withdrawal
}
