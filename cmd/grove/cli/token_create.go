package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// createFlags are the flags of `grove token create`. texts maps request fields to string flags that
// are sent unchanged.
type createFlags struct {
	texts              map[string]*string
	role               string
	policies, metadata []string
	orphan, noDefault  bool
	renewable          bool
	trackUsage         bool
	uses, count        int
	budget             *budgetFlags
	narrow             *narrowFlags
	constraints        *constraintFlags
	changed            func(flag string) bool
}

func newTokenCreate(env *process.Env) *cobra.Command {
	f := &createFlags{texts: map[string]*string{}}
	c := clientCommand(env, "create", "Create a token", cobra.NoArgs, f.run)
	fl := c.Flags()
	for _, t := range []struct{ flag, field, usage string }{
		{"id", "id", "value of the token (needs sudo)"},
		{"ttl", "ttl", "initial TTL, for example 1h30m"},
		{"explicit-max-ttl", "explicit_max_ttl", "maximum lifetime, including renewals"},
		{"period", "period", "create a periodic token: each renewal resets the TTL to this period (needs sudo)"},
		{"display-name", "display_name", "name for logs"},
		{"entity-alias", "entity_alias", "alias of an entity, for token roles"},
		{"type", "type", "service or batch; a batch token is not stored and cannot be renewed or revoked individually"},
	} {
		f.texts[t.field] = fl.String(t.flag, "", t.usage)
	}
	fl.StringVar(&f.role, "role", "", "token role to create the token with")
	fl.StringArrayVar(&f.policies, "policy", nil, "policy to attach; repeatable")
	fl.StringArrayVar(&f.metadata, "metadata", nil, "metadata as key=value; repeatable")
	fl.BoolVar(&f.orphan, "orphan", false, "create the token without a parent (needs sudo)")
	fl.BoolVar(&f.noDefault, "no-default-policy", false, "do not attach the default policy")
	fl.BoolVar(&f.renewable, "renewable", true, "allow renewal of the token")
	fl.BoolVar(&f.trackUsage, "track-usage", false, "count the token's requests by day")
	fl.IntVar(&f.uses, "use-limit", 0, "number of uses; 0: unlimited")
	fl.IntVar(&f.count, "count", 1, "create this many tokens with the same properties, and print one in each line")
	f.budget = addBudgetFlags(fl, "budget-")
	f.narrow = addNarrowFlags(fl)
	f.constraints = addConstraintFlags(fl)
	f.changed = fl.Changed
	return c
}

func (f *createFlags) run(s *session, _ []string) error {
	body, err := f.body()
	if err != nil {
		return err
	}
	path := "auth/token/create"
	if f.role != "" {
		path += "/" + f.role
	}
	if f.changed("count") {
		return s.createTokens(f.count, path, body)
	}
	if s.print.ForHumans() && !s.client.PrintsOnly() {
		s.client.SetHeader(wire.DescribeHeader, "limits")
	}
	a, err := s.post("creating token", path, body)
	if err != nil {
		return err
	}
	if err := cmp.Or(refuseIgnoredNarrowing(a), refuseIgnoredBudget(a)); err != nil {
		return err
	}
	return s.print.NewToken(a)
}

func (f *createFlags) body() (map[string]any, error) {
	body := map[string]any{}
	f.budget.addTo(body)
	f.narrow.addTo(body)
	if err := f.constraints.addTo(body); err != nil {
		return nil, err
	}
	for field, v := range f.texts {
		if *v != "" {
			body[field] = *v
		}
	}
	if len(f.policies) > 0 {
		body["policies"] = f.policies
	}
	if len(f.metadata) > 0 {
		meta := map[string]string{}
		for _, kv := range f.metadata {
			k, v, ok := strings.Cut(kv, "=")
			if !ok || k == "" {
				return nil, fmt.Errorf("-metadata=%s: want key=value", kv)
			}
			meta[k] = v
		}
		body["meta"] = meta
	}
	if f.orphan {
		body["no_parent"] = true
	}
	if f.trackUsage {
		body["track_usage"] = true
	}
	if f.noDefault {
		body["no_default_policy"] = true
	}
	if f.changed("renewable") {
		body["renewable"] = f.renewable
	}
	if f.uses != 0 {
		body["num_uses"] = f.uses
	}
	return body, nil
}
