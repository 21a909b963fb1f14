package field

import (
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// A field restricts something if its name has one of restrictingWords, or is one of restrictingNames.
// The prefix "token_" makes no difference.
var (
	restrictingWords = []string{
		"allow", "allowed", "audience", "bind", "bound", "budget", "cas", "cidr", "cidrs", "deny", "disable",
		"disabled", "disallowed", "enforce", "exclude", "excluded", "flag", "lockout", "max", "min", "permitted",
		"policies", "require", "required", "trusted", "ttl", "uses", "verify",
	}
	restrictingNames = []string{
		"assignments", "associated_data", "charge", "cn_validations", "context", "critical_options",
		"default_critical_options", "delete_version_after", "derived", "expiration", "ext_key_usage",
		"ext_key_usage_oids", "groupfilter", "iam_server_id_header_value", "key_known_customers_only", "key_usage",
		"lease", "no_default_policy", "not_after", "ocsp_enabled", "options", "period", "renewable", "scope",
		"userfilter", "valid_principals",
	}
)

func isRestriction(name string) bool {
	name = strings.TrimPrefix(name, "token_")
	return slices.Contains(restrictingNames, name) ||
		slices.ContainsFunc(strings.Split(name, "_"), func(word string) bool { return slices.Contains(restrictingWords, word) })
}

// otherNames maps the name of a flag, or the name that another route uses, to the restrictions that it
// stands for. Its keys are results of lettersOf. It omits the names that stemOf already relates.
var otherNames = map[string][]string{
	"uselimit":             {"num_uses", "token_num_uses", "secret_id_num_uses"},
	"tokenuselimit":        {"num_uses", "token_num_uses"},
	"secretiduselimit":     {"secret_id_num_uses"},
	"secretiduses":         {"secret_id_num_uses"},
	"tokenuses":            {"num_uses", "token_num_uses"},
	"uses":                 {"num_uses", "token_num_uses", "secret_id_num_uses"},
	"ttl":                  {"default_ttl", "default_lease_ttl", "key_ttl"},
	"maxttl":               {"explicit_max_ttl", "max_lease_ttl", "key_max_ttl"},
	"requests":             {"budget_requests", "token_budget_requests"},
	"tokens":               {"budget_tokens", "token_budget_tokens"},
	"refill":               {"budget_refill", "token_budget_refill"},
	"cas":                  {"cas_required", "metadata_cas"},
	"checkandset":          {"cas"},
	"secretidboundcidrs":   {"cidr_list"},
	"userlockoutthreshold": {"user_lockout_config"},
	"userlockoutduration":  {"user_lockout_config"},
}

// terraformTypo is a field that Terraform's provider sends to the configuration of every new transit key.
const terraformTypo = "min_encryption_versoin"

// maxNearName is the length from which a name resembles no field. It bounds the cost of a comparison.
const maxNearName = 64

// CheckNearMisses refuses an ignored field of data that is a near miss of a restriction among fields. The
// request would otherwise succeed without the restriction.
func CheckNearMisses(fields engine.Fields, data map[string]any, ignored []string) error {
	if len(ignored) == 0 {
		return nil
	}
	var restrictions []spelling
	for known := range fields { // order: meant is sorted
		if isRestriction(known) {
			restrictions = append(restrictions, spell(known))
		}
	}
	for _, name := range ignored {
		if len(name) > maxNearName || name == terraformTypo {
			continue
		}
		var meant []string
		sent, lost := spell(name), false
		for _, known := range restrictions {
			if sent.means(known) {
				meant = append(meant, known.name)
				lost = lost || !setsNothing(known.name, fields[known.name], data[name])
			}
		}
		// Some clients send a value under its old and its new name.
		repeated := slices.ContainsFunc(meant, func(known string) bool {
			return known != name && reflect.DeepEqual(data[known], data[name])
		})
		if lost && !repeated {
			slices.Sort(meant)
			return apierror.BadRequest("unknown field %q would restrict nothing, and nothing was done: use %s",
				name, strings.Join(meant, " or "))
		}
	}
	return nil
}

// setsNothing reports whether a value of a restriction is an empty one, as clients send them unasked.
func setsNothing(name string, kind engine.Kind, raw any) bool {
	v, converts := Used(name, kind, raw)
	return converts && v.Blank
}

// spelling is the name of a field in the forms that are compared.
type spelling struct{ name, letters, stem string }

func spell(name string) spelling {
	letters := lettersOf(name)
	return spelling{name, letters, stemOf(letters)}
}

// lettersOf returns a name in lower case, without separators.
func lettersOf(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("_-. []", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// stemOf removes the parts of a name that differ between routes, and the plural.
func stemOf(letters string) string {
	for _, prefix := range []string{"token", "secretid", "bound"} {
		letters = strings.TrimPrefix(letters, prefix)
	}
	letters = strings.Replace(letters, "allowed", "allow", 1)
	letters = strings.Replace(letters, "policies", "policy", 1)
	return strings.TrimSuffix(letters, "s")
}

// means reports whether a client that sends s probably means known.
func (s spelling) means(known spelling) bool {
	const shortestStem = 6 // shorter stems are one typo away from unrelated words
	switch {
	case s.stem == known.stem, slices.Contains(otherNames[s.letters], known.name):
		return true
	case len(known.stem) >= shortestStem && isTypo(s.stem, known.stem):
		return true
	}
	withoutPrefix := strings.TrimPrefix(known.letters, "token")
	return isTypo(s.letters, known.letters) || isTypo(strings.TrimPrefix(s.letters, "token"), withoutPrefix)
}

// isTypo reports whether one slip turns known into text, or two if known is long.
func isTypo(text, known string) bool {
	const longName = 12
	if len(known) >= longName {
		return withinEdits(text, known, 2)
	}
	return withinEdits(text, known, 1)
}

// withinEdits reports whether n edits make a and b equal. An edit adds, removes or replaces a letter, or
// swaps two neighbors.
func withinEdits(a, b string, n int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	switch {
	case a == "" || b == "":
		return len(a)+len(b) <= n
	case n == 0, len(a) > len(b)+n, len(b) > len(a)+n:
		return false
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	if swapped && withinEdits(a[2:], b[2:], n-1) {
		return true
	}
	return withinEdits(a[1:], b, n-1) || withinEdits(a, b[1:], n-1) || withinEdits(a[1:], b[1:], n-1)
}
