package tokenapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// This file sets the token_* fields of a role. Some also have a deprecated name without the prefix,
// which is stored too because reads return both. If a request sends both, the current name wins and
// the response has a warning.

func setType(rq *request.Context, ro *tokenRole) error {
	if !rq.Fields.Has("token_type") {
		return nil
	}
	if rq.Input.Data["token_type"] == nil {
		return apierror.BadRequest("Invalid 'token_type' value: null")
	}
	switch t := rq.Fields.Text("token_type"); t {
	case "service", "batch", "default-service", "default-batch":
		ro.TokenType = t
		return nil
	default:
		return apierror.BadRequest("invalid 'token_type' value %q", t)
	}
}

func setTokenFields(rq *request.Context, ro *tokenRole) error {
	engine.Set(rq.Fields, "token_no_default_policy", &ro.TokenNoDefaultPolicy)
	if !rq.Fields.Has("token_num_uses") {
		return nil
	}
	n := rq.Fields.Integer("token_num_uses")
	switch {
	case n < 0:
		return apierror.BadRequest("error parsing role fields: 'token_num_uses' cannot be negative")
	case n > request.MaxNumUses:
		return apierror.BadRequest("field token_num_uses: at most %d uses are allowed", request.MaxNumUses)
	}
	ro.TokenNumUses = uint32(n)
	return nil
}

// checkStoredType refuses a period or use limit for a role whose stored type is batch. As in Vault,
// the check is skipped if the request sets the type, and it sees the deprecated field "period" only
// from the next request on.
func checkStoredType(rq *request.Context, ro *tokenRole) error {
	if rq.Fields.Has("token_type") || (ro.TokenType != "batch" && ro.TokenType != "default-batch") {
		return nil
	}
	period := ro.TokenPeriod
	engine.Set(rq.Fields, "token_period", &period)
	const text = "error parsing role fields: 'token_type' cannot be 'batch' or 'default_batch' when set to generate "
	switch {
	case period != 0:
		return apierror.BadRequest("%speriodic tokens", text)
	case ro.TokenNumUses != 0:
		return apierror.BadRequest("%stokens with limited use count", text)
	}
	return nil
}

func setCIDRs(rq *request.Context, ro *tokenRole) error {
	name, prefix := "token_bound_cidrs", "error parsing role fields"
	if !rq.Fields.Has(name) {
		name, prefix = "bound_cidrs", "error parsing bound_cidrs"
	}
	if !rq.Fields.Has(name) {
		return nil
	}
	cidrs, err := engine.ParseCIDRs(rq.Fields.Strings(name))
	if err != nil {
		return apierror.BadRequest("%s: %v", prefix, err)
	}
	ro.TokenBoundCIDRs, ro.BoundCIDRs = cidrs, nil
	if name == "bound_cidrs" {
		ro.BoundCIDRs = cidrs
	}
	warnBoth(rq, "bound_cidrs")
	return nil
}

func setTimes(rq *request.Context, ro *tokenRole) error {
	setTime(rq, "period", &ro.TokenPeriod, &ro.Period)
	setTime(rq, "explicit_max_ttl", &ro.TokenExplicitMaxTTL, &ro.ExplicitMaxTTL)
	given := ro.ExplicitMaxTTL
	if rq.Fields.Has("token_explicit_max_ttl") {
		given = ro.TokenExplicitMaxTTL
	}
	if _, limit := ro.ttls(rq); given > limit {
		rq.Warn("Given explicit max TTL of %d is greater than system/mount allowed value of %d seconds; "+
			"until this is fixed attempting to create tokens against this role will result in an error",
			wire.Seconds(given), wire.Seconds(limit))
	}
	return nil
}

func setTime(rq *request.Context, name string, current, old *time.Duration) {
	switch {
	case rq.Fields.Has("token_" + name):
		*current, *old = rq.Fields.Seconds("token_"+name), 0
		warnBoth(rq, name)
	case rq.Fields.Has(name):
		*current, *old = rq.Fields.Seconds(name), rq.Fields.Seconds(name)
	}
}

func warnBoth(rq *request.Context, name string) {
	if rq.Fields.Has(name) && rq.Fields.Has("token_"+name) {
		rq.Warn("Both 'token_%s' and deprecated '%s' value supplied, ignoring the deprecated value", name, name)
	}
}

// check refuses a batch role with settings that batch tokens do not support.
func (ro *tokenRole) check() error {
	if ro.TokenType != "batch" {
		return nil
	}
	const text = "'token_type' cannot be 'batch' when role is set to generate "
	switch {
	case !ro.Orphan:
		return apierror.BadRequest("%snon-orphan tokens", text)
	case ro.period() != 0:
		return apierror.BadRequest("%speriodic tokens", text)
	case ro.Renewable:
		return apierror.BadRequest("%srenewable tokens", text)
	case ro.explicitMax() != 0:
		return apierror.BadRequest("%stokens with an explicit max TTL", text)
	}
	return nil
}
