package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// issueFlags are the flags of `grove customer issue`.
type issueFlags struct {
	role, plan, keyName string
}

func newCustomerIssue(env *process.Env) *cobra.Command {
	f := new(issueFlags)
	c := clientCommand(env, "issue CUSTOMER…", "Issue a key to each of these customers", cobra.MinimumNArgs(1), f.run)
	c.Long = "Issue one key for each argument; repeat a name for several keys. An unknown customer is created, " +
		"unless the role has key_known_customers_only. The keys are shown only once. With -field=key, the command " +
		"prints only the keys, one in a line."
	fl := c.Flags()
	fl.StringVar(&f.role, "role", "", "token role of the keys (default: the only role that has a plan)")
	fl.StringVar(&f.plan, "plan", "", "plan of the customers that do not exist yet (default: that of the role)")
	fl.StringVar(&f.keyName, "display-name", "", "name of the keys")
	return c
}

func (f *issueFlags) run(s *session, customers []string) (err error) {
	switch {
	case s.client.WrapTTL != "":
		return errors.New("-wrap-ttl cannot wrap the results of several requests: use grove token create")
	case s.print.Field != "" && s.print.Field != "key":
		return errors.New("-field would drop keys that are shown only once: use -field=key or -format=json")
	}
	for _, name := range customers {
		if err := nameArg(0)(nil, []string{name}); err != nil {
			return err
		}
	}
	if err := s.refuseEmptyFlags("role", "plan"); err != nil {
		return err
	}
	if f.role, err = s.findKeyRole(f.role); err != nil {
		return err
	}
	if f.plan != "" {
		if err := f.createCustomers(s, customers); err != nil {
			return err
		}
	}
	var keys []any
	for _, name := range customers {
		body := map[string]any{
			"display_name": f.keyName, "meta": map[string]string{"customer": name}, "require_customer_budget": true,
		}
		a, err := s.query("issuing a key to "+name, http.MethodPost, "auth/token/create/"+f.role, body)
		if err != nil {
			return errors.Join(err, s.printKeys(keys)) // the earlier keys exist
		}
		auth, _ := a.Fields["auth"].(map[string]any)
		keys = append(keys, map[string]any{"customer": name, "key": auth["client_token"], "accessor": auth["accessor"]})
	}
	return s.printKeys(keys)
}

// refuseEmptyFlags refuses a flag that was given without a value, usually from an unset variable.
func (s *session) refuseEmptyFlags(names ...string) error {
	for _, name := range names {
		if f := s.flags.Lookup(name); f.Changed && f.Value.String() == "" {
			return fmt.Errorf("-%s is empty", name)
		}
	}
	return nil
}

// findKeyRole returns the role that has a plan. An issuer that names its role need not be able to read it,
// because the server checks it too.
func (s *session) findKeyRole(named string) (string, error) {
	names := []any{named}
	if named == "" {
		a, err := s.list("listing token roles", "auth/token/roles", nil)
		if err != nil {
			return "", replaceNotFound(err, "there is no token role: run grove customer setup first"+orAsk)
		}
		names, _ = a.Data()["keys"].([]any)
	}
	var found []string
	for _, name := range names {
		switch role, err := s.readIfExists("auth/token/roles/" + output.Text(name)); {
		case named != "" && hasStatus(err, http.StatusForbidden):
			return named, nil
		case err != nil:
			return "", err
		case role["key_plan"] != nil && role["key_plan"] != "":
			found = append(found, output.Text(name))
		}
	}
	if len(found) != 1 {
		return "", process.Exit(2, fmt.Errorf("-role: want one token role with key_plan, and found %q", found))
	}
	return found[0], nil
}

// createCustomers creates the unknown customers on the plan. It changes the plan of none.
func (f *issueFlags) createCustomers(s *session, names []string) error {
	role, err := s.get("reading the role, which -plan needs", "auth/token/roles/"+f.role)
	if err != nil {
		return err
	}
	var unknown []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch customer, err := s.readIfExists(customersPath + "/" + name); {
		case err != nil:
			return err
		case customer == nil && role.Data()["key_known_customers_only"] == true:
			return process.Exit(2, fmt.Errorf("the role %s issues keys only to existing customers: check the name %q, "+
				"or create it with grove customer write"+orAsk, f.role, name))
		case customer == nil:
			unknown = append(unknown, name)
		case customer["plan"] != f.plan:
			return process.Exit(2, fmt.Errorf("the customer %q has the plan %v: change it with grove customer write"+orAsk,
				name, customer["plan"]))
		}
	}
	for _, name := range unknown {
		body := map[string]any{"plan": f.plan}
		if _, err := s.query("creating the customer "+name, http.MethodPost, customersPath+"/"+name, body); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) printKeys(keys []any) error {
	switch {
	case len(keys) == 0:
		return nil
	case s.print.ForHumans():
		return s.printColumns(keys, []column{{"Customer", "customer"}, {"Key", "key"}, {"Accessor", "accessor"}})
	case s.print.Field == "":
		return s.print.Encode(keys)
	}
	var values []any
	for _, k := range keys {
		values = append(values, k.(map[string]any)["key"])
	}
	return s.print.List(values, "")
}

// addKeysFlags are the flags of `grove customer add-keys`.
type addKeysFlags struct {
	filter, customer, plan string
	trustMetadata          bool
}

func newCustomerAddKeys(env *process.Env) *cobra.Command {
	f := new(addKeysFlags)
	c := clientCommand(env, "add-keys [ACCESSOR…]", "Add existing keys to customers", cobra.ArbitraryArgs, f.run)
	c.Long = "Add keys that belong to no customer, each with its descendants. A key cannot leave its customer again, so " +
		"check a filter with grove token list first. Earlier batch tokens that a key may have made end, " +
		"including all orphans that have one of its policies or name a customer. The command goes on after a " +
		"refused key, and is safe to repeat."
	fl := c.Flags()
	fl.StringVar(&f.filter, "filter", "", "add all tokens that match this filter, instead of the arguments")
	fl.StringVar(&f.customer, "customer", "", "customer of all keys")
	fl.BoolVar(&f.trustMetadata, "trust-metadata", false,
		"add each key to the customer in its metadata, which the creator of the key has chosen")
	fl.StringVar(&f.plan, "plan", "", "plan of the customers that do not exist yet; without it, they are refused")
	return c
}

func (f *addKeysFlags) run(s *session, accessors []string) (err error) {
	if err := s.refuseEmptyFlags("filter", "customer", "plan"); err != nil {
		return err
	}
	if (f.filter == "") == (len(accessors) == 0) {
		return errors.New("want either accessors or -filter")
	}
	if f.filter != "" {
		if accessors, err = s.matchingAccessors(f.filter); err != nil {
			return err
		}
	}
	var added, refused int64
	for _, accessor := range accessors {
		switch joined, err := f.add(s, accessor); {
		case hasStatus(err, http.StatusBadRequest) || hasStatus(err, http.StatusNotFound):
			refused++
			s.warn("%s: %v", accessor, err)
		case err != nil:
			return err
		case joined:
			added++
		}
	}
	summary := fmt.Sprintf("Added %s, and found %d added already", pluralize(added, "key"), int64(len(accessors))-added-refused)
	if refused > 0 {
		return process.Exit(2, fmt.Errorf("%s, but could not add %d", summary, refused))
	}
	return s.printLine("%s.", summary)
}

// add reports false for a key that its customer has already.
func (f *addKeysFlags) add(s *session, accessor string) (joined bool, err error) {
	body := map[string]any{"accessor": accessor}
	if f.trustMetadata {
		body["trust_metadata"] = true
	}
	for field, value := range map[string]string{"customer": f.customer, "plan": f.plan} {
		if value != "" {
			body[field] = value
		}
	}
	a, err := s.query("adding the key", http.MethodPost, "sys/grove/customer-keys", body)
	return err == nil && output.Text(a.Data()["tokens"]) != "0", err
}

// matchingAccessors returns the accessors of the tokens that match a filter, parents before their children.
func (s *session) matchingAccessors(filter string) (accessors []string, err error) {
	a, err := s.readPages("sys/grove/tokens", "tokens", url.Values{"filter": {filter}, "sort": {"created"}}, true)
	if err != nil {
		return nil, err
	}
	var list struct{ Tokens []struct{ Accessor string } }
	err = a.DecodeData(&list)
	for _, t := range list.Tokens {
		accessors = append(accessors, t.Accessor)
	}
	return accessors, err
}
