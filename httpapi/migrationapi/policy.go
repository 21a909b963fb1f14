package migrationapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/request"
)

var errPoliciesHidden = errors.New("the token for the old server may not read sys/policies/acl/*, " +
	"so a token is only adopted if grove migrate has copied all its policies")

// policyFolder starts the names of policies in the inventory.
const policyFolder = "sys/policies/acl/"

// limitPolicies keeps an adopted token from gaining rights because only one server has a policy. It
// removes the names that grant nothing at the old server from c. It returns a refusal if a policy
// that may restrict the token there would not apply here.
func limitPolicies(
	ctx context.Context, rq *request.Context, old *adoption.OldServer, t *adoption.Token, c *fsm.AdoptToken,
) (refusal, err error) {
	own := slices.Concat(t.Policies, t.IdentityPolicies)
	names := policiesToCheck(t, own)
	texts, err := readPolicies(ctx, old, names)
	if errors.Is(err, adoption.ErrForbidden) {
		if texts, err = copiedPolicies(rq, names); err != nil {
			return err, nil
		}
	}
	if err != nil {
		return nil, err
	}
	missing := rq.Scope().MissingPolicies(own, rq.State.Now)
	onlyHere := func(name string) bool {
		_, there := texts[name]
		return !there && name != policy.Default && !slices.Contains(missing, name)
	}
	c.Token.Policies = slices.DeleteFunc(c.Token.Policies, onlyHere)
	c.IdentityPolicies = slices.DeleteFunc(slices.Clone(c.IdentityPolicies), onlyHere)
	// Even without a deny, a narrow rule overrides the wider ones of other policies.
	hasOthers := slices.ContainsFunc(own, func(name string) bool {
		return texts[name] != "" && !slices.Contains(missing, name)
	})
	for name, text := range texts {
		switch denies := strings.Contains(text, "deny") || strings.Contains(text, "denied_parameters"); {
		case slices.Contains(missing, name) && (denies || hasOthers):
			return fmt.Errorf("the token has the policy %q at the old server, which Grove lacks: "+
				"run grove migrate again", name), nil
		case !slices.Contains(own, name) && denies:
			return fmt.Errorf("the policy %q of an ancestor limits the token at the old server", name), nil
		}
	}
	return nil, nil
}

// policiesToCheck returns the policies of a token and its ancestors, except for those that every
// server has.
func policiesToCheck(t *adoption.Token, own []string) []string {
	names := slices.Clone(own)
	for _, ancestor := range t.Limits.Ancestors {
		names = append(names, ancestor.Policies...)
	}
	slices.Sort(names)
	builtIn := func(name string) bool { return name == policy.Default || name == policy.Root }
	return slices.DeleteFunc(slices.Compact(names), builtIn)
}

// readPolicies returns the texts of those of the named policies that the old server has.
func readPolicies(ctx context.Context, old *adoption.OldServer, names []string) (map[string]string, error) {
	texts := map[string]string{}
	for _, name := range names {
		text, exists, err := old.Policy(ctx, name)
		if err != nil {
			return nil, err
		}
		if exists {
			texts[name] = text
		}
	}
	return texts, nil
}

// copiedPolicies replaces readPolicies if the old server hides its policies. It returns Grove's copies,
// or a refusal if a name has none: that policy could grant more here, or restrict the token there.
func copiedPolicies(rq *request.Context, names []string) (texts map[string]string, refusal error) {
	texts = map[string]string{}
	for _, name := range names {
		var p policy.Policy
		var exists bool
		rq.Scope().View(func(v fsm.ScopeView) { p, exists = v.Rules().Policy(name) })
		if !exists || !inInventory(rq, policyFolder+name) {
			return nil, fmt.Errorf("the policy %q cannot be checked: %w", name, errPoliciesHidden)
		}
		texts[name] = p.Text
	}
	return texts, nil
}
