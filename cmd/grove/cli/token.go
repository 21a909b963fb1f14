package cli

import (
	"errors"
	"fmt"
	"net/http"
	"sort"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// tokenArg returns the token or accessor argument, or "" if there is none.
func tokenArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return strings.TrimSpace(args[0])
}

func newTokenLookup(env *process.Env) *cobra.Command {
	var accessor bool
	c := clientCommand(env, "lookup [TOKEN | ACCESSOR]", "Show a token (default: the current token)", cobra.MaximumNArgs(1), func(s *session, args []string) error {
		r := request{action: "looking up token", method: http.MethodGet, path: "auth/token/lookup-self"}
		switch id := tokenArg(args); {
		case accessor && id == "":
			return errors.New("-accessor needs an accessor")
		case accessor:
			r.method, r.path, r.body = http.MethodPost, "auth/token/lookup-accessor", map[string]any{"accessor": id}
		case id != "":
			r.method, r.path, r.body = http.MethodPost, "auth/token/lookup", map[string]any{"token": id}
		}
		a, err := s.do(r)
		if err != nil {
			return err
		}
		return s.print.Response(a)
	})
	c.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	return c
}

func newTokenRenew(env *process.Env) *cobra.Command {
	var accessor bool
	var increment string
	c := clientCommand(env, "renew [TOKEN | ACCESSOR]", "Renew a token (default: the current token)", cobra.MaximumNArgs(1), func(s *session, args []string) error {
		path, body := "auth/token/renew-self", map[string]any{}
		switch id := tokenArg(args); {
		case accessor && id == "":
			return errors.New("-accessor needs an accessor")
		case accessor:
			path, body["accessor"] = "auth/token/renew-accessor", id
		case id != "":
			path, body["token"] = "auth/token/renew", id
		}
		if increment != "" {
			body["increment"] = increment
		}
		a, err := s.put("renewing token", path, body)
		if err != nil {
			return err
		}
		return s.print.Response(a)
	})
	c.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	c.Flags().StringVarP(&increment, "increment", "i", "", "requested TTL")
	return c
}

// revokeFlags are the flags of `grove token revoke`.
type revokeFlags struct {
	self, accessor bool
	mode, filter   string
	dryRun, yes    bool
	expect         uint64
	changed        func(flag string) bool
}

func newTokenRevoke(env *process.Env) *cobra.Command {
	f := &revokeFlags{}
	c := clientCommand(env, "revoke [TOKEN | ACCESSOR]", "Revoke a token, or all that match a filter, with their descendants", cobra.MaximumNArgs(1), func(s *session, args []string) error {
		if f.changed("filter") {
			return f.revokeByFilter(s, args)
		}
		path, body, err := f.request(args)
		if err != nil {
			return err
		}
		if f.dryRun {
			return s.printDryRun(path, body)
		}
		a, err := s.put("revoking token", path, body)
		if err != nil {
			return err
		}
		return s.printRevoked(a, "Success! Revoked token (if it existed)")
	})
	fl := c.Flags()
	fl.BoolVar(&f.self, "self", false, "revoke the token in use")
	fl.BoolVar(&f.accessor, "accessor", false, "the argument is an accessor")
	fl.StringVar(&f.mode, "mode", "", "orphan: keep the token's children; path: revoke every token issued below a path")
	fl.StringVar(&f.filter, "filter", "", filterUsage)
	fl.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	fl.BoolVar(&f.yes, "yes", false, "with -filter: do not ask for confirmation")
	fl.Uint64Var(&f.expect, "expect", 0, "with -filter and -yes: revoke nothing unless this is the number of tokens, with descendants")
	f.changed = fl.Changed
	return c
}

// request returns the API path and body for the flags and arguments.
func (f *revokeFlags) request(args []string) (string, map[string]any, error) {
	id := tokenArg(args)
	switch {
	case f.changed("expect"):
		return "", nil, errors.New("-expect needs -filter")
	case f.self && (f.accessor || f.mode != ""):
		return "", nil, errors.New("-self cannot be combined with -accessor or -mode")
	case f.self && len(args) > 0:
		return "", nil, errors.New("-self takes no argument")
	case f.self:
		return "auth/token/revoke-self", nil, nil
	case id == "":
		return "", nil, errors.New("want a token, an accessor with -accessor, a path with -mode=path, or -filter or -self alone")
	case f.accessor && f.mode != "":
		return "", nil, errors.New("-accessor and -mode are mutually exclusive")
	case f.accessor:
		return "auth/token/revoke-accessor", map[string]any{"accessor": id}, nil
	case f.mode == "path":
		return "sys/leases/revoke-prefix/" + id, nil, nil
	case f.mode == "orphan":
		return "auth/token/revoke-orphan", map[string]any{"token": id}, nil
	case f.mode != "":
		return "", nil, fmt.Errorf("-mode=%s: orphan and path are allowed", f.mode)
	}
	return "auth/token/revoke", map[string]any{"token": id}, nil
}

func newTokenCapabilities(env *process.Env) *cobra.Command {
	var accessor bool
	c := clientCommand(env, "capabilities [TOKEN | ACCESSOR] PATH", "Show a token's capabilities on a path", cobra.RangeArgs(1, 2), func(s *session, args []string) error {
		last := len(args) - 1
		path, body := "sys/capabilities-self", map[string]any{"path": args[last]}
		switch id := tokenArg(args[:last]); {
		case accessor && id == "":
			return errors.New("-accessor needs an accessor and a path")
		case accessor:
			path, body["accessor"] = "sys/capabilities-accessor", id
		case id != "":
			path, body["token"] = "sys/capabilities", id
		}
		a, err := s.do(request{action: "listing capabilities", method: http.MethodPost, path: path, body: body})
		if err != nil {
			return err
		}
		return s.printCapabilities(a.Data())
	})
	c.Flags().BoolVar(&accessor, "accessor", false, "the first argument is an accessor")
	return c
}

// createFlags are the flags of `grove token create`. texts maps request fields to string flags that
// are sent unchanged.
type createFlags struct {
	texts              map[string]*string
	role               string
	policies, metadata []string
	orphan, noDefault  bool
	renewable          bool
	trackUsage         bool
	uses               int
	budget             *budgetFlags
	narrow             *narrowFlags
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
	f.budget = addBudgetFlags(fl, "budget-")
	f.narrow = addNarrowFlags(fl)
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
	a, err := s.do(request{action: "creating token", method: http.MethodPost, path: path, body: body})
	if err != nil {
		return err
	}
	if err := refuseIgnoredNarrowing(a); err != nil {
		return err
	}
	if err := refuseIgnoredBudget(a); err != nil {
		return err
	}
	return s.print.Response(a)
}

func (f *createFlags) body() (map[string]any, error) {
	body := map[string]any{}
	f.budget.addTo(body)
	f.narrow.addTo(body)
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

func (s *session) printCapabilities(data map[string]any) error {
	list, _ := data["capabilities"].([]any)
	words := make([]string, len(list))
	for i, e := range list {
		words[i] = output.Text(e)
	}
	sort.Strings(words)
	if !s.print.IsTable() {
		return s.print.Encode(words)
	}
	return s.printLine("%s", strings.Join(words, ", "))
}
