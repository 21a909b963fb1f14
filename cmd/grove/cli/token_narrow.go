package cli

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// narrowFlags are the flags of `grove token create` that take rights away.
type narrowFlags struct {
	allow, deny, cidrs []string
	depth              int
	changed            func(flag string) bool
}

func addNarrowFlags(fl *pflag.FlagSet) *narrowFlags {
	f := &narrowFlags{changed: fl.Changed}
	fl.StringArrayVar(&f.allow, "allow", nil,
		"allow only this, as CAPABILITIES:PATH, for example read,list:secret/metadata/ci/*; repeatable")
	fl.StringArrayVar(&f.deny, "deny", nil, "path that the token may not use, whatever else allows it; repeatable")
	fl.StringArrayVar(&f.cidrs, "bound-cidr", nil,
		"address or block from which the token and all tokens made by it work; repeatable")
	fl.IntVar(&f.depth, "max-depth", 0,
		"generations of tokens that may follow this one; 0: it cannot create tokens (default: any number)")
	return f
}

// addTo sends empty values too. The server refuses them, so an unset variable yields no token.
func (f *narrowFlags) addTo(body map[string]any) {
	for field, values := range map[string][]string{"allow": f.allow, "deny": f.deny, "bound_cidrs": f.cidrs} {
		if len(values) > 0 {
			body[field] = values
		}
	}
	if f.changed("max-depth") {
		body["max_depth"] = f.depth
	}
}

var ignoredNarrowing = lazyregexp.New(
	`unrecognized parameters: \[[^]]*\b(allow|deny|bound_cidrs|max_depth|bind_certificate|bound_certificate|audience)\b`)

// refuseIgnoredNarrowing withholds a new token if the server has ignored its limits, as releases
// before 0.5.0 do.
func refuseIgnoredNarrowing(a *client.Response) error {
	if ignoredNarrowing.MatchString(output.Text(a.Fields["warnings"])) {
		return errors.New("the server does not support narrowing, so the new token has all rights and is not shown: " +
			"upgrade the server first")
	}
	return nil
}
