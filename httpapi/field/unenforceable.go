package field

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// restriction is a field by which a request restricts something or changes a login in Vault or OpenBao,
// and which no route of Grove has.
type restriction struct {
	kind engine.Kind
	// key, if it is set, is the only one of the field's pairs that restricts.
	key string
	// usual is the value of a Text field that asks for what Grove does anyway.
	usual   string
	instead string
}

// unenforceable lists these fields. Any other unknown field gets only a warning, as in Vault, unless
// it is a near miss.
var unenforceable = map[string]restriction{
	"token_strictly_bind_ip": {
		kind: engine.Boolean, instead: "use token_bound_cidrs or token_bind_certificate",
	},
	"token_policies_template_claims": {
		kind: engine.Boolean, instead: "give the policies to external groups, and set groups_claim",
	},
	"override_allowed_server_names": {
		kind: engine.Strings, instead: "the provider's certificate must name the host of its URL",
	},
	"callback_mode": {
		kind: engine.Text, usual: "client", instead: "only the mode client exists, in which the browser returns to the client",
	},
	"oauth2_metadata": {
		kind: engine.Strings, instead: "a login never returns the provider's tokens, but claim_mappings copies their claims",
	},
	"enable_samaccountname_login": {
		kind: engine.Boolean, instead: "set userattr=sAMAccountName and a binddn, without upndomain",
	},
	"allowed_organizations": {
		kind: engine.Strings, instead: "use allowed_organizational_units, or an authority for each organization",
	},
	"credential_config": {
		kind: engine.Pairs, key: "password_policy", instead: "set password_policy on the connection",
	},
}

// restricts reports whether a value asks for the restriction. One that does not convert may mean to.
func (r restriction) restricts(raw any) bool {
	if raw == nil || raw == "" {
		return false
	}
	switch converted, err := convert(r.kind, raw); v := converted.(type) {
	case bool:
		return err != nil || v
	case string:
		return err != nil || v != r.usual
	case []string:
		return err != nil || slices.ContainsFunc(v, func(text string) bool { return text != "" })
	case map[string]string:
		return err != nil || v[r.key] != ""
	}
	return true
}

// Unenforceable returns the sorted names of the fields in data that ask for a restriction which Grove lacks.
// The defaults that clients send unasked ask for none.
func Unenforceable(data map[string]any) (names []string) {
	for name, r := range unenforceable { // order: sorted below
		if r.restricts(data[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// CheckIgnored returns an error if one of the fields of data that a route ignores is Unenforceable, or
// is a near miss of a restriction among the route's fields.
func CheckIgnored(fields engine.Fields, data map[string]any, ignored []string) error {
	for _, name := range ignored {
		if r, listed := unenforceable[name]; listed && r.restricts(data[name]) {
			return apierror.BadRequest("Grove cannot enforce %s, and nothing was done: %s", name, r.instead)
		}
	}
	return CheckNearMisses(fields, data, ignored)
}
