package diagnoseapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// checkPolicies finds the rules without effect that earlier releases have stored.
func checkPolicies(f *facts) (found []diagnosis.Finding) {
	for i := range f.policies {
		p := &f.policies[i]
		add := func(problem, consequence, advice string) {
			name := diagnosis.ShellWord(p.Name)
			found = append(found, diagnosis.Finding{
				Severity: diagnosis.Warning, Problem: problem, Consequence: consequence, Advice: advice,
				Commands: []string{"grove policy read " + name, "grove policy write " + name + " FILE"},
			})
		}
		if err := acl.CheckRestrictions(p); err != nil {
			add(fmt.Sprintf("The policy %q has a restriction without effect (%v).", p.Name, err),
				"Its holders need neither the approval nor the second factor.",
				"Replace the rule as described, or remove the key if its holders may do without. Then write the policy again.")
		}
		if slices.Contains(f.missingSecrets, p.Name) {
			add(fmt.Sprintf("The policy %q has a deny that misses the secrets of a KV mount.", p.Name),
				"The mount's version of KV has other paths, so the deny does not protect them.",
				"Write the policy again, and correct the rule that the warning names.")
		}
		if p.HasInactiveTemplates() && slices.ContainsFunc(p.Rules, deniesByTemplate) {
			add(fmt.Sprintf("The policy %q has a deny with an inactive template.", p.Name),
				"The deny matches nothing.",
				"Review the policy and write it again, which activates all of its templates.")
		} else if p.HasInactiveTemplates() {
			add(fmt.Sprintf("The policy %q has grants with inactive templates.", p.Name),
				"They grant nothing, until any write of the policy activates them, also one by Terraform.",
				"Review the policy, and write it again.")
		}
	}
	return append(found, checkHiddenRules(f)...)
}

func deniesByTemplate(r policy.Rule) bool { return r.IsTemplate() && r.Capabilities == policy.Deny }
