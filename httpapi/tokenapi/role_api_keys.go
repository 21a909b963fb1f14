package tokenapi

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var keyFeature = request.Feature{
	Name: "key prefixes, lifetimes of keys and rotations", Plural: true, Since: fsm.KeyVersion,
}

var keyRightsFeature = request.Feature{Name: "field key_acts_for_creator", Since: fsm.KeyRightsVersion}

// keyGroup holds the fields of a role for API keys. They do not use the names token_ttl and
// token_max_ttl, which clients of Vault send to token roles without any effect.
var keyGroup = engine.Group{Title: "API keys", Fields: []engine.Field{
	{Name: "key_prefix", Kind: engine.Text,
		Help: "Starts every new key, such as acme_live_. Such keys end with a checksum, " +
			"so that secret scanners find them."},
	{Name: "key_ttl", Kind: engine.Seconds,
		Help: "Lifetime of a key whose creator asks for none. By default, that of auth/token."},
	{Name: "key_max_ttl", Kind: engine.Seconds,
		Help: "Longest lifetime of a key, with its renewals. It replaces the limit of auth/token for this role."},
	{Name: "key_plan", Kind: engine.Text,
		Help: "All keys with the same value of the metadata key customer share one budget and one rate. " +
			"A new customer gets this plan."},
	{Name: "key_known_customers_only", Kind: engine.Boolean,
		Help: "Refuse a key for a customer that does not exist, instead of creating that customer."},
	{Name: "key_disable_leak_reports", Kind: engine.Boolean,
		Help: "Ignore the reports with which anyone who has found a key with a prefix can revoke it."},
	{Name: "key_acts_for_creator", Kind: engine.Boolean,
		Help: "For personal keys: they inherit the entity, groups and policies of their creator. " +
			"Never set it for the keys of customers."},
}}

// setKeyFields sets and validates the fields of keyGroup.
func setKeyFields(rq *request.Context, ro *tokenRole) error {
	if rq.Fields.Has("key_prefix") {
		prefix := rq.Fields.Text("key_prefix")
		if prefix != "" && !strings.HasSuffix(prefix, "_") {
			prefix += "_"
		}
		ro.KeyPrefix = token.KeyPrefix(prefix)
	}
	engine.Set(rq.Fields, "key_ttl", &ro.KeyTTL)
	engine.Set(rq.Fields, "key_max_ttl", &ro.KeyMaxTTL)
	engine.Set(rq.Fields, "key_disable_leak_reports", &ro.KeyDisableLeakReports)
	engine.Set(rq.Fields, "key_acts_for_creator", &ro.KeyActsForCreator)
	switch _, limit := ro.ttls(rq); {
	case !ro.HasKeyFields():
	case keyFeature.Missing(rq.Node):
		return keyFeature.Refusal()
	case ro.KeyActsForCreator && keyRightsFeature.Missing(rq.Node):
		return keyRightsFeature.Refusal()
	case ro.KeyPrefix != "" && !ro.KeyPrefix.Valid():
		return apierror.BadRequest("field key_prefix: a prefix starts with a letter and has %d to %d lower-case "+
			"letters, digits and underscores, "+
			"including the final underscore, such as acme_live_", token.MinKeyPrefix, token.MaxKeyPrefix)
	case min(ro.KeyTTL, ro.KeyMaxTTL) < 0 || ro.KeyMaxTTL > fsm.MaxLife:
		return apierror.BadRequest("fields key_ttl and key_max_ttl: a lifetime is between 0 and %s",
			wire.FormatDuration(fsm.MaxLife))
	case ro.KeyTTL > limit:
		return apierror.BadRequest("field key_ttl: it exceeds the maximum of %s: raise key_max_ttl",
			wire.FormatDuration(limit))
	case ro.TokenType == "batch" || ro.TokenType == "default-batch":
		return apierror.BadRequest("the fields key_* need a role for service tokens, " +
			"because a batch token cannot be rotated or revoked: change token_type")
	case ro.IssuesCustomerKeys() && !ro.Orphan:
		rq.Advise("Each key of this role ends with the token that creates it, also when a person signs out: " +
			"set orphan=true for the keys of customers")
	}
	return nil
}

// showKeyFields adds the fields of keyGroup to the data of a role that uses one of them.
func (ro *tokenRole) showKeyFields(data map[string]any) {
	if ro.HasKeyFields() {
		data["key_prefix"], data["key_disable_leak_reports"] = string(ro.KeyPrefix), ro.KeyDisableLeakReports
		data["key_ttl"], data["key_max_ttl"] = wire.Seconds(ro.KeyTTL), wire.Seconds(ro.KeyMaxTTL)
	}
	if ro.KeyPlan != "" {
		data["key_plan"], data["key_known_customers_only"] = ro.KeyPlan, ro.KeyKnownCustomersOnly
	}
	if ro.KeyActsForCreator {
		data["key_acts_for_creator"] = true
	}
}

// ttls returns the default and the maximum TTL of the role's tokens. ro may be nil.
func (ro *tokenRole) ttls(rq *request.Context) (defaultTTL, maxTTL time.Duration) {
	defaultTTL, maxTTL = rq.Scope().MountTTLs(request.TokenMount)
	if ro == nil {
		return defaultTTL, maxTTL
	}
	maxTTL = cmp.Or(ro.KeyMaxTTL, maxTTL)
	return min(cmp.Or(ro.KeyTTL, defaultTTL), maxTTL), maxTTL
}

// keyPrefix returns the prefix of the role's keys. ro may be nil.
func (ro *tokenRole) keyPrefix() token.KeyPrefix {
	if ro == nil {
		return ""
	}
	return ro.KeyPrefix
}

// checkKeyRole refuses a token that would evade the role's fields for API keys.
func (d *tokenDraft) checkKeyRole() error {
	switch {
	case d.role == nil:
	case d.role.HasKeyFields() && d.rec.Type == token.Batch:
		return apierror.BadRequest("the role %q issues API keys, which cannot be batch tokens", d.role.Name)
	case d.role.KeyPrefix != "" && d.rq.Fields.Text("id") != "":
		return apierror.BadRequest("the role %q has a key prefix, so its tokens cannot have a custom ID", d.role.Name)
	}
	return nil
}
