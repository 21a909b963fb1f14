package field

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
)

func TestNearMissesOfRestrictions(t *testing.T) {
	fields := engine.Fields{
		"token_bound_cidrs": engine.Strings, "token_policies": engine.Strings, "token_num_uses": engine.Integer,
		"token_ttl": engine.Seconds, "allow_ip_sans": engine.Boolean, "allowed_domains": engine.Strings,
		"bound_audiences": engine.Strings, "explicit_max_ttl": engine.Text, "max_depth": engine.Text,
		"cas": engine.Integer, "display_name": engine.Text,
	}
	for _, c := range []struct {
		name  string
		value any
		meant string // "": no refusal
	}{
		{"token_bound_cidr", "10.0.0.0/8", "token_bound_cidrs"},
		{"TOKEN_BOUND_CIDRS", "10.0.0.0/8", "token_bound_cidrs"},
		{"tokenBoundCidrs", "10.0.0.0/8", "token_bound_cidrs"},
		{"token-bound-cidrs", "10.0.0.0/8", "token_bound_cidrs"},
		{"token_bound_cidrs[]", "10.0.0.0/8", "token_bound_cidrs"},
		{"tokn_bound_cdirs", "10.0.0.0/8", "token_bound_cidrs"},
		{"bound_cidrs", []any{"10.0.0.0/8"}, "token_bound_cidrs"},
		{"-bound-cidr", "10.0.0.0/8", "token_bound_cidrs"},
		{"token_explicit_max_ttl", "1h", "explicit_max_ttl"},
		{"policy", "a", "token_policies"},
		{"polices", "a", "token_policies"},
		{"use-limit", json.Number("1"), "token_num_uses"},
		{"num_use", "many", "token_num_uses"},
		{"tll", "1h", "token_ttl"},
		{"audience", "a", "bound_audiences"},
		{"allow_domain", "a", "allowed_domains"},
		{"allowed_ip_sans", false, "allow_ip_sans"},
		{"maxdepth", json.Number("0"), "max_depth"},
		{"CAS", json.Number("0"), "cas"},

		{"token_bound_cidr", "", ""},
		{"token_bound_cidr", []any{}, ""},
		{"policy", nil, ""},
		{"ttl", json.Number("0"), ""},
		{"num_uses", json.Number("0"), ""},
		{"display_nam", "a", ""},
		{"token", "a", ""},
		{"token_type", "batch", ""},
		{"password_policy", "a", ""},
		{"allow_subdomains", true, ""},
		{"tls", true, ""},
		{"", "a", ""},
		{strings.Repeat("token_ttl", 1000), "a", ""},
	} {
		err := CheckNearMisses(fields, map[string]any{c.name: c.value}, []string{c.name})
		if (err == nil) != (c.meant == "") || (err != nil && !strings.HasSuffix(err.Error(), "use "+c.meant)) {
			t.Errorf("%.30s=%v: got %v, want a refusal only for %q", c.name, c.value, err, c.meant)
		}
	}
	both := map[string]any{"policies": "a", "token_policies": "a"}
	if err := CheckNearMisses(fields, both, []string{"policies"}); err != nil {
		t.Errorf("one value under two names: got %v, want no error", err)
	}
}
