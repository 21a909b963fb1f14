package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/policy"
)

// customerSetupFlags are the flags of `grove customer setup`.
type customerSetupFlags struct {
	plans, trusted []string
	policy         string
}

func newCustomerSetup(env *process.Env) *cobra.Command {
	f := new(customerSetupFlags)
	c := clientCommand(env, "setup NAME", "Create the plans, policy, role and gateway for selling an API",
		setupNameArg, f.run)
	c.Long = "Create plans, and a policy, a token role and a gateway for nginx that are all called NAME. The keys of the " +
		"role may send every request to the application behind that gateway, and nothing else. They last a year. " +
		"The command changes no existing object, so it is safe to repeat."
	fl := c.Flags()
	fl.StringArrayVar(&f.plans, "plan", nil,
		"PLAN=REQUESTS: a plan with its requests a month; repeatable; new customers get the first one")
	fl.StringVar(&f.policy, "policy", "", "give the keys this existing policy, instead of one for all of app/NAME/")
	fl.StringArrayVar(&f.trusted, "trusted-address", []string{"127.0.0.1/32"},
		"network from which nginx connects to Grove; repeatable")
	return c
}

func (f *customerSetupFlags) run(s *session, args []string) error {
	name := args[0]
	steps, err := f.planSteps()
	if err != nil {
		return err
	}
	if f.policy == "" {
		steps = append(steps, policyStep(name,
			`path "app/`+name+`/*" { capabilities = ["create", "read", "update", "patch", "delete"] }`))
	} else if err := f.checkPolicy(s); err != nil {
		return err
	}
	firstPlan, _, _ := strings.Cut(f.plans[0], "=")
	role := map[string]any{
		"allowed_policies": []any{cmp.Or(f.policy, name)}, "orphan": true, "token_no_default_policy": true,
		"key_prefix": name + "_live_", "key_ttl": 365 * 24 * 3600, "key_max_ttl": 365 * 24 * 3600, "key_plan": firstPlan,
	}
	gateway := map[string]any{
		"preset": "nginx", "token_from": "bearer", "request_id_header": "X-Request-ID",
		"response_headers": "accessor,meta.customer", "client_address_header": "X-Real-IP", "trusted_addresses": f.trusted,
	}
	if err := s.runSetup(append(steps,
		setupStep{title: "the token role " + name, path: "auth/token/roles/" + name, body: role},
		setupStep{
			title: "the gateway " + name, path: "sys/grove/gateways/" + name, body: gateway,
			fits: hasValues(map[string]any{"path_prefix": "app/" + name}),
		},
	)); err != nil {
		return err
	}
	return s.printLine("Success! Issue keys with: grove customer issue -role=%s CUSTOMER", name)
}

func (f *customerSetupFlags) planSteps() (steps []setupStep, err error) {
	if len(f.plans) == 0 {
		return nil, errors.New("want at least one -plan, such as -plan=free=1000")
	}
	for _, flag := range f.plans {
		name, number, _ := strings.Cut(flag, "=")
		p := budget.NewPlan(name)
		p.Requests, err = strconv.ParseUint(number, 10, 64)
		path := plansPath + "/" + name
		if err != nil || !p.Valid() || slices.ContainsFunc(steps, func(s setupStep) bool { return s.path == path }) {
			return nil, fmt.Errorf("-plan=%s: want a new name in lower case and the requests a month, such as "+
				"-plan=free=1000; 0 sets no limit", flag)
		}
		steps = append(steps, setupStep{title: "the plan " + name, path: path, body: map[string]any{"requests": p.Requests}})
	}
	return steps, nil
}

func (f *customerSetupFlags) checkPolicy(s *session) error {
	f.policy = strings.ToLower(strings.TrimSpace(f.policy))
	if slices.Contains([]string{"", policy.Root, policy.Default, policy.Wrapping}, f.policy) {
		return errors.New("-policy: want a policy that you have written for your API")
	}
	_, err := s.get("reading the policy", "sys/policies/acl/"+f.policy)
	return replaceNotFound(err, "no policy is named %q", f.policy)
}
