package diagnoseapi

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// location names a policy or a token role of any namespace.
type location struct {
	namespace string // its path, or "" for the root namespace
	name      string
}

// findHiddenRules returns the policies of all namespaces that a write of their own text would change.
func findHiddenRules(n request.Cluster) (found []location) {
	for _, p := range n.All().Policies() {
		if acl.HasHiddenRules(p.Text) {
			found = append(found, location{n.NamespacePath(namespace.Of(p.Name)), namespace.NameOf(p.Name)})
		}
	}
	return found
}

func checkHiddenRules(f *facts) (found []diagnosis.Finding) {
	for _, p := range f.hiddenRules {
		subject, args := fmt.Sprintf("The policy %q", p.name), diagnosis.ShellWord(p.name)
		if p.namespace != "" {
			subject += " of the namespace " + p.namespace
			args = "-namespace=" + diagnosis.ShellWord(p.namespace) + " " + args
		}
		found = append(found, diagnosis.Finding{
			Severity: diagnosis.Warning,
			Problem:  subject + " has rules that an old Mac line end (CR) hides in a comment.",
			Consequence: "They neither grant nor deny, until any write of the policy activates them, " +
				"also one by Terraform.",
			Advice: "Review the policy in an editor, because a terminal overwrites such lines. Then write it again.",
			Commands: []string{
				"grove policy read " + args, "grove policy write -dry-run " + args + " FILE", "grove policy write " + args + " FILE",
			},
		})
	}
	return found
}
