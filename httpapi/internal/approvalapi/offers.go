package approvalapi

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

var offerFields = engine.Fields{
	"policies": engine.Strings, "max_ttl": engine.Seconds, "approvals": engine.Integer, "description": engine.Text,
}

// offerName has no wildcard of a policy, and only one spelling.
var offerName = lazyregexp.New(`^[a-z0-9][a-z0-9._-]*$`)

func listOffers(rq *request.Context) (*wire.Response, error) {
	var names []string
	rq.Scope().View(func(v fsm.ScopeView) { names = v.Offers().Names() })
	return wire.List(names, "system")
}

// namedOffer returns the offer that the path names.
func namedOffer(rq *request.Context) (o fsm.Offer, err error) {
	name, found := rq.PathVariable("name"), false
	rq.Scope().View(func(v fsm.ScopeView) { o, found = v.Offers().Get(name) })
	if !found {
		err = apierror.New(http.StatusNotFound,
			fmt.Sprintf("no offer has the name %.64q: `grove access list` shows those that you may ask for", name))
	}
	return o, err
}

func readOffer(rq *request.Context) (*wire.Response, error) {
	o, err := namedOffer(rq)
	if err != nil {
		return nil, err
	}
	return wire.System(showOffer(&o, risksOf(rq, &o))), nil
}

// writeOffer creates an offer, or changes the given fields.
func writeOffer(rq *request.Context) (*wire.Response, error) {
	c := &fsm.PutOffer{Caller: rq.CommandCaller(), Offer: fsm.Offer{Name: rq.PathVariable("name"), Approvals: 1}}
	if old, err := namedOffer(rq); err == nil {
		c.Offer, c.Replaces = old, old.Version()
	}
	o := &c.Offer
	if err := updateOffer(rq, o); err != nil {
		return nil, err
	}
	risks := risksOf(rq, o)
	for _, risk := range risks {
		rq.Warn("%s", risk)
	}
	if missing := rq.Scope().MissingPolicies(o.Policies, rq.State.Now); len(missing) > 0 {
		rq.Warn("these policies do not exist, and grant nothing until they are written: %s", request.QuoteNames(missing))
	}
	rs, err := rq.CommitAndRespond(c, wire.System(showOffer(o, risks)))
	return rs, withCause(err)
}

// updateOffer sets the fields of the request in o. Apply checks their ranges, and refuses the policy root.
func updateOffer(rq *request.Context, o *fsm.Offer) error {
	if !offerName.MatchString(o.Name) {
		return apierror.BadRequest("the name of an offer consists of lower-case letters, digits, dots, hyphens and " +
			"underscores, and starts with a letter or a digit")
	}
	engine.Set(rq.Fields, "max_ttl", &o.MaxTTL)
	engine.Set(rq.Fields, "description", &o.Description)
	if rq.Fields.Has("approvals") {
		o.Approvals = int(rq.Fields.Integer("approvals"))
	}
	if rq.Fields.Has("policies") {
		o.Policies = request.SanitizePolicies(rq.Fields.Strings("policies"), false)
	}
	if len(o.Policies) == 0 || o.MaxTTL == 0 {
		return apierror.BadRequest("an offer needs policies and max_ttl, such as policies=prod-db max_ttl=1h")
	}
	return request.CheckPolicies(o.Policies, true)
}

func deleteOffer(rq *request.Context) (*wire.Response, error) {
	return nil, withCause(rq.Commit(&fsm.DeleteOffer{Caller: rq.CommandCaller(), Name: rq.PathVariable("name")}))
}

func showOffer(o *fsm.Offer, risks []string) wire.Offer {
	return wire.Offer{
		Name: o.Name, Description: o.Description, Policies: o.Policies, MaxTTL: wire.Seconds(o.MaxTTL),
		Approvals: o.Approvals, Risks: wire.OrEmpty(risks),
	}
}

// risksOf judges the present policies and mounts, which may have changed since the offer was written.
func risksOf(rq *request.Context, o *fsm.Offer) []string {
	var policies []policy.Policy
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, name := range o.Policies {
			if p, exists := v.Rules().LivePolicy(name, rq.State.Now); exists {
				policies = append(policies, p)
			}
		}
	})
	return acl.OfferRisks(rq.OfferScopes, policies)
}
