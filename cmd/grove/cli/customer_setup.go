package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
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
	gateway, err := f.gatewayStep(name)
	if err != nil {
		return err
	}
	if err := s.refuseEmptyFlags("policy"); err != nil {
		return err
	}
	if f.policy == "" {
		steps = append(steps, s.keyPolicyStep(name))
	} else if err := f.checkPolicy(s); err != nil {
		return err
	}
	if err := s.runSetup(append(steps, f.roleStep(name), gateway)); err != nil {
		return err
	}
	return s.printLine("Success! Issue keys with: grove customer issue -role=%s CUSTOMER", name)
}

// keyPolicyStep refuses a name that something lists already, which would get the application without a plan.
func (s *session) keyPolicyStep(name string) setupStep {
	const remedy = "choose another name, or write a policy and name it with -policy"
	step := policyStep(name, `path "app/`+name+`/*" { capabilities = ["create", "read", "update", "patch", "delete"] }`)
	step.remedy = remedy
	step.find = func() (map[string]any, error) {
		if stored, err := s.readIfExists(step.path); stored != nil || err != nil {
			return stored, err
		}
		switch holder, err := s.findPolicyHolder(name, "auth/token/roles/"+name); {
		case err != nil:
			return nil, fmt.Errorf("%w\n\nNothing was changed, because others may list a policy %s already: "+
				"write a policy and name it with -policy", err, name)
		case holder != "":
			return nil, process.Exit(2, fmt.Errorf("nothing was changed, because %s lists a policy %s already, "+
				"and would get its rights: %s", holder, name, remedy))
		}
		return nil, nil
	}
	return step
}

// roleStep keeps a role only if it gives its keys no further rights and no longer life.
func (f *customerSetupFlags) roleStep(name string) setupStep {
	firstPlan, _, _ := strings.Cut(f.plans[0], "=")
	body := map[string]any{
		"allowed_policies": []any{cmp.Or(f.policy, name)}, "orphan": true, "token_no_default_policy": true,
		"key_prefix": name + "_live_", "key_ttl": 365 * 24 * 3600, "key_max_ttl": 365 * 24 * 3600, "key_plan": firstPlan,
	}
	return setupStep{
		title: "the token role " + name, path: "auth/token/roles/" + name, body: body,
		fits: hasOnlyValues(body, "allowed_policies_glob", "allowed_entity_aliases", "token_period", "period",
			"key_acts_for_creator", "key_disable_leak_reports"),
	}
}

func (f *customerSetupFlags) gatewayStep(name string) (setupStep, error) {
	var trusted []any
	for _, network := range f.trusted {
		_, prefixErr := netip.ParsePrefix(network)
		if _, addressErr := netip.ParseAddr(network); prefixErr != nil && addressErr != nil {
			return setupStep{}, fmt.Errorf("-trusted-address=%s: want an address or a network, such as 10.0.0.0/8", network)
		}
		trusted = append(trusted, network)
	}
	body := map[string]any{ // the names of headers have the form in which a read shows them
		"preset": "nginx", "path_prefix": "app/" + name, "token_from": []any{"bearer"}, "request_id_header": "X-Request-Id",
		"response_headers": []any{"accessor", "meta.customer"}, "client_address_header": "X-Real-Ip",
		"trusted_addresses": trusted,
	}
	path := "sys/grove/gateways/" + name
	// A repeat accepts charge=false, which an operator has chosen.
	fits := hasOnlyValues(maps.Clone(body), "allow_preflight", "allow_encoded_slash", "extra_methods")
	body["charge"] = true // not the default before release 0.10.0
	return setupStep{
		title: "the gateway " + name, path: path, body: body, fits: fits,
		remedy: "choose another name, or change it with grove write " + path,
	}, nil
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
		steps = append(steps, setupStep{
			title: "the plan " + name, path: path, body: map[string]any{"requests": p.Requests},
			remedy: "choose another name, or change it for all its customers with grove customer plan write",
		})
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
