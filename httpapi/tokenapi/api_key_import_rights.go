package tokenapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// This file limits an import to the tokens that its caller could create at auth/token/create/ROLE.
// The permission to import adds only the choice of the keys' values.

func (im *keyImport) creationPath() string { return createPath + "/" + im.rq.Fields.Text("role_name") }

// creationRequest returns the request for a token with the given fields and those that all keys share.
func (im *keyImport) creationRequest(fields map[string]any) acl.Request {
	for _, name := range []string{"policies", "no_default_policy", "ttl"} {
		if value, sent := im.rq.Input.Data[name]; sent && fields[name] == nil {
			fields[name] = value
		}
	}
	if fields["policies"] != nil { // an import also takes them as one text with commas
		var names []any
		for _, name := range im.rq.Fields.Strings("policies") {
			names = append(names, name)
		}
		fields["policies"] = names
	}
	creation := *im.rq
	creation.Path, creation.Input.Data = im.creationPath(), fields
	return creation.ACLRequest(creationRoute)
}

// authorizeCreation checks that the caller may create tokens with the role. From here on, the request
// has sudo only if the caller has it on the path of that creation. While fsm.SwitchAPIKeys is off,
// the caller needs no rule for that path, but an existing rule applies.
func (im *keyImport) authorizeCreation() error {
	rq, r := im.rq, im.creationRequest(map[string]any{})
	r.Unknown = func(string) bool { return true } // each key has fields of its own
	im.rules = rq.Scope().TokenACL(&rq.Caller, 0)
	decision := im.rules.Allowed(r)
	rq.Auth.Decision.Sudo = decision.Sudo && decision.Allowed
	switch {
	case decision.Allowed:
	case !im.strict && rq.Caller.Limits.Summary().RuleSets == 0 &&
		rq.Node.TokenPolicies(&rq.Caller).Explain(0, r).Reason == acl.NoRule:
		im.rules = nil
	default:
		return apierror.New(http.StatusForbidden,
			"permission denied: an import creates tokens, and your policies do not allow this one at "+r.Path)
	}
	return nil
}

// authorizeKey applies the rules for parameters to the values that one key gets.
func (im *keyImport) authorizeKey(in *wire.ImportKey, key *fsm.ImportedKey) error {
	if im.rules == nil {
		return nil
	}
	rq, fields := im.rq, map[string]any{}
	defaultTTL, _ := im.template.role.ttls(rq)
	if key.Expires != 0 {
		fields["ttl"] = inSeconds(key.Expires.Sub(rq.State.Now))
	} else if rq.Fields.Text("ttl") == "" && im.template.rec.TTL > defaultTTL {
		fields["ttl"] = inSeconds(im.template.rec.TTL)
	}
	if in.Name != "" {
		fields["display_name"] = in.Name
	}
	if len(key.Meta) > 0 {
		fields["meta"] = asObject(key.Meta)
	}
	if key.Entity != "" {
		fields["entity_alias"] = im.aliasOf(key.Entity, in.Owner)
	}
	if r := im.creationRequest(fields); !im.rules.Allowed(r).Allowed {
		return errors.New("your policies do not allow a token with this lifetime, name, metadata or owner at " + r.Path)
	}
	return nil
}

// countRates counts each new key as one request in the rate limit quota of the creation path, and
// defers the keys that exceed the limit of one interval. It counts nothing if the same quota covers
// the route of imports, because that quota has already counted this request.
func (im *keyImport) countRates() error {
	rq := im.rq
	tally := request.RateTally{Table: rq.State.Rates}
	tally.Include(im.creationPath())
	if len(tally.Costs) == 0 {
		return nil
	}
	cost := &tally.Costs[0]
	if own := tally.Table.Find(rq.Path, ""); own != nil && own.Name == cost.Rule.Name {
		return nil
	}
	cost.Requests = min(uint64(len(im.keys)), max(1, min(cost.Rule.Limit, cost.Rule.OtherLimit)))
	im.keys = im.keys[:cost.Requests]
	err := rq.Meter().CountRates(&tally)
	if rq.Outcome.RateLimited {
		return apierror.New(http.StatusTooManyRequests,
			fmt.Sprintf("request path %q: rate limit quota exceeded: each new key counts as a request", cost.Path))
	}
	return err
}

// aliasOf returns the value of entity_alias with which a creation would give its token to the entity.
// It returns owner if the entity has no alias at the token store.
func (im *keyImport) aliasOf(entity, owner string) string {
	return cmp.Or(tokenAliasOf(im.rq, entity), owner)
}

// inSeconds spells a duration for a rule on parameters.
func inSeconds(d time.Duration) string { return fmt.Sprintf("%ds", wire.Seconds(d)) }
