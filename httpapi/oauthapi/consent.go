package oauthapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The parameters with which the consent page repeats what it has shown.
const (
	approvedScope = "approved_scope"
	approvedUntil = "approved_until"
)

var approvalFields = engine.Fields{approvedScope: engine.Text, approvedUntil: engine.Text}

// consent is what a person grants to a client at a resource. It is a part of the grant of a code.
type consent struct {
	Resource string        `json:"resource"`
	URI      string        `json:"uri"`
	Policies []string      `json:"policies"` // sorted, and never empty
	End      token.Instant `json:"end"`
}

// consentPreview is what the consent page shows.
type consentPreview struct {
	Client       string      `json:"client"`
	ClientID     string      `json:"client_id"`
	RedirectHost string      `json:"redirect_host"`
	Resource     string      `json:"resource"`
	URI          string      `json:"uri"`
	Policies     []string    `json:"policies"`
	Rules        []shownRule `json:"rules"`
	MoreRules    int         `json:"more_rules"`
	Withheld     []string    `json:"withheld"` // asked for and offered, but not held
	Scope        string      `json:"scope"`
	CallsGrove   bool        `json:"calls_grove"`
	ExpireTime   time.Time   `json:"expire_time"`
}

// askForConsent serves an authorization request with a resource (RFC 8707). Without an approval it only
// describes the consent. No earlier consent counts, because anybody can send the requests of a public client.
func (z *authorization) askForConsent(g *grant, parameters map[string]string) (*wire.Response, error) {
	rq := z.rq
	resource, err := z.findResource(g)
	if err != nil {
		return nil, err
	}
	asked, err := z.askedPolicies(resource)
	if err != nil {
		return nil, err
	}
	held, withheld := splitPolicies(asked, rq.Node.PolicyNames(&rq.Caller))
	if len(held) == 0 {
		return nil, badRequest("access_denied", "you hold none of the policies that the application asks for: %s",
			request.ListNames(asked))
	}
	end := rq.State.Now.Add(withinLogin(rq, &rq.Caller, resource.TTL))
	g.Consent = &consent{Resource: resource.Name, URI: resource.URI, Policies: held, End: end}
	g.Instances = request.GrantOf(z.provider.name, z.client, resource)
	if !rq.Fields.Has(approvedScope) {
		body := map[string]any{"consent": z.preview(g, resource, withheld)}
		for name, value := range parameters {
			body[name] = value
		}
		return &wire.Response{PlainBody: body}, nil
	}
	if err := g.Consent.limitToApproval(rq); err != nil {
		return nil, err
	}
	if err := z.keepSubject(); err != nil {
		return nil, err
	}
	return z.issueCode(g, parameters)
}

// findResource returns the resource of the request, if the request can lead to a consent.
func (z *authorization) findResource(g *grant) (*request.Resource, error) {
	f := z.rq.Fields
	r := findResource(z.rq.Scope().Settings(), f.Text("resource"))
	switch {
	case r == nil:
		return nil, badRequest("invalid_target", "no resource in sys/grove/oauth2/resources has this uri")
	case !slices.Contains(r.Clients, z.client.Name):
		return nil, badRequest("invalid_target", "the clients of the resource %s lack %s", r.Name, z.client.Name)
	case g.Challenge.Method != hashedChallenge:
		return nil, badRequest("invalid_request", "a consent needs PKCE with the code_challenge_method S256")
	case slices.Contains(strings.Fields(f.Text("prompt")), "none"):
		return nil, badRequest("consent_required", "the person must see each consent: leave out prompt=none")
	}
	if err := checkLoginAudience(&z.rq.Caller, r.URI); err != nil {
		return nil, badRequest("access_denied", "%v", err)
	}
	return r, nil
}

// askedPolicies returns the policies of a resource that the parameter scope names, or all if it names none.
// Many clients add the scopes of sign-ins, which count for nothing here.
func (z *authorization) askedPolicies(r *request.Resource) ([]string, error) {
	names, err := parseScope(z.rq.Fields.Text("scope"))
	if err != nil {
		return nil, err
	}
	offered, others := splitPolicies(names, r.Policies)
	if len(offered) > 0 {
		return offered, nil
	}
	ofSignIn := append(z.provider.Supported(others), idtoken.OpenIDScope, "offline_access")
	if _, unknown := splitPolicies(others, ofSignIn); len(unknown) > 0 {
		return nil, badRequest("invalid_scope", "scope must name policies that the resource %s offers: %s",
			r.Name, request.ListNames(r.Policies))
	}
	return r.Policies, nil
}

// splitPolicies returns the names that are among allowed, and the others. An empty list allows nothing.
func splitPolicies(names, allowed []string) (among, others []string) {
	for _, name := range names {
		if slices.Contains(allowed, name) {
			among = append(among, name)
		} else {
			others = append(others, name)
		}
	}
	return among, others
}

func (z *authorization) preview(g *grant, r *request.Resource, withheld []string) consentPreview {
	rules, more := rulesOf(z.rq, g.Consent.Policies)
	return consentPreview{
		Client: z.client.Name, ClientID: z.client.ID, RedirectHost: receiverOf(g.RedirectURI),
		Resource: r.Name, URI: r.URI, CallsGrove: r.AppRole != "", Rules: rules, MoreRules: more,
		Policies: g.Consent.Policies, Withheld: wire.OrEmpty(withheld), Scope: scopeText(g.Consent.Policies),
		ExpireTime: z.rq.Clock().Time(g.Consent.End).UTC().Truncate(time.Second),
	}
}

// receiverOf names who gets the code. With a private scheme, that is the program which has claimed the
// scheme, whatever the host is.
func receiverOf(redirectURI string) string {
	u, err := url.Parse(redirectURI)
	switch {
	case err != nil:
		return redirectURI
	case u.Scheme == "https" || u.Scheme == "http":
		return u.Host
	case u.Host == "":
		return u.Scheme + ":"
	}
	return u.Scheme + "://" + u.Host
}

// isLocalRedirect reports whether a program on the person's computer gets the code, instead of a web server.
func isLocalRedirect(redirectURI string) bool {
	u, err := url.Parse(redirectURI)
	return err != nil || u.Scheme != "https" || isLoopback(u)
}

// limitToApproval takes away what the page has not shown. The rights of the person, the resource and the
// end of the login may have grown while she read it.
func (c *consent) limitToApproval(rq *request.Context) error {
	if rq.Input.HTTP.Method == http.MethodGet {
		return badRequest("invalid_request", "send %s by POST, so that no link can give a consent", approvedScope)
	}
	approved, err := parseScope(rq.Fields.Text(approvedScope))
	if err != nil {
		return err
	}
	if c.Policies, _ = splitPolicies(c.Policies, approved); len(c.Policies) == 0 {
		return badRequest("access_denied", "none of the approved policies can be granted: ask for the consent again")
	}
	if !rq.Fields.Has(approvedUntil) {
		return nil
	}
	until, err := time.Parse(time.RFC3339, rq.Fields.Text(approvedUntil))
	if err != nil {
		return badRequest("invalid_request", "%s must be a time such as 2030-01-31T17:00:00Z", approvedUntil)
	}
	left := until.Sub(rq.Clock().Time(rq.State.Now))
	if left < time.Second {
		return badRequest("access_denied", "the approved time has passed: ask for the consent again")
	}
	c.End = rq.State.Now.Add(min(left, c.End.Sub(rq.State.Now)))
	return nil
}

// checkResource compares the parameter resource of a token request with the grant. Clients may omit it.
func (r *redemption) checkResource() error {
	c, uri := r.grant.Consent, r.rq.Fields.Text("resource")
	switch {
	case c == nil && uri != "":
		return badRequest("invalid_target", "the code is for no resource")
	case c == nil:
		return nil
	case !isSameResource(c.URI, cmp.Or(uri, c.URI)):
		return badRequest("invalid_target", "the code is for another resource")
	case !request.LoadResource(r.rq.Scope().Settings(), c.Resource).Offers(r.client.Name, c.URI, c.Policies):
		return badRequest("invalid_grant", "the resource no longer offers this consent: ask for a new one")
	}
	return nil
}

// grantConsent returns the token of a consent. Its second generation is for the resource's exchange.
func (r *redemption) grantConsent() (*wire.Response, error) {
	rq, c := r.rq, r.grant.Consent
	held, _ := splitPolicies(c.Policies, rq.Node.PolicyNames(&r.login))
	if len(held) == 0 {
		return nil, badRequest("invalid_grant", "the person no longer holds the policies of this consent")
	}
	id, rec, err := accessTerms{
		access:   token.Access{Kind: token.Consent, Target: c.Resource, Client: r.client.Name},
		audience: c.URI, scope: held, generations: 2, ttl: c.End.Sub(rq.State.Now).Truncate(time.Second),
		meta: map[string]string{request.GrantMeta: r.grant.Instances},
	}.draft(rq, &r.login)
	if err != nil {
		return nil, err
	}
	return r.issue(id, &rec, map[string]any{"scope": scopeText(held)})
}
