package diagnoseapi

import (
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// An upgrade neither grants nor refuses anything by itself, and leaves such steps to the operator. The checks of
// this file find the steps that are still open.

// rolesWithUnboundTokens returns the roles with live tokens from before their token_bind_certificate.
func rolesWithUnboundTokens(state fsm.FrozenScope, now token.Instant) (found []string, err error) {
	search := sync.OnceValue(func() *fsm.Search { return state.Search(now) })
	for name, ro := range state.Roles {
		if !ro.TokenBindCertificate {
			continue
		}
		ofRole, err := filter.Parse(roleFilter(name))
		if err != nil {
			return nil, err
		}
		tokens, err := search().Select(ofRole)
		if err != nil {
			return nil, err
		}
		for ref := range tokens.All {
			if search().View.Record(ref).Constraints.Binding().IsZero() {
				found = append(found, name)
				break
			}
		}
	}
	return found, nil
}

func roleFilter(name string) string { return fmt.Sprintf("role == %q", name) }

func checkUnboundTokens(f *facts) (found []diagnosis.Finding) {
	for _, name := range f.unbound {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The role %s binds its tokens, but has unbound ones.", name),
			Consequence: "They work without a certificate, and their keys cannot be rotated.",
			Advice:      "Give their holders new tokens, and revoke those that are older than the setting.",
			Commands:    []string{"grove token list -sort=created -filter=" + diagnosis.ShellWord(roleFilter(name))},
		})
	}
	return found
}

// earlierFilters returns the paths of the locks and notices that a release before 0.3.0 has stored.
func earlierFilters(v fsm.ClusterView, f *facts) (paths []string) {
	if v.FilterDialect() == filter.Original {
		return nil // writing them again would change nothing yet
	}
	for _, l := range v.Tokens().Locks(f.now) {
		if l.Dialect == filter.Original && l.Filter != "" {
			paths = append(paths, "sys/grove/locks/"+l.Name)
		}
	}
	for name, n := range v.Notices().All {
		if n.Dialect == filter.Original && n.Filter != "" {
			paths = append(paths, "sys/grove/notices/"+name)
		}
	}
	return paths
}

func checkFilters(f *facts) (found []diagnosis.Finding) {
	for _, path := range f.earlierFilters {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The filter of %s follows the rules of an earlier release.", path),
			Consequence: "A missing key counts as an empty value, letter case matters, and the filter's cost has no bound.",
			Advice:      "Write it again with the same fields. Give the lock of a team or a customer descendants=true.",
			Commands:    []string{"grove read " + diagnosis.ShellWord(path)},
		})
	}
	return found
}

// defaultRules are the rules that later releases have added to the policy default of new clusters.
var defaultRules = []struct{ path, capabilities, loss string }{
	{"sys/grove/own/*", `"read", "update", "delete", "list"`, "list, lock or revoke their own tokens"},
	{"sys/grove/why", `"update"`, "ask why a descendant is refused"},
}

// checkDefaultPolicy accepts any rule for the path, so a deny records that the operator has decided.
func checkDefaultPolicy(f *facts) (found []diagnosis.Finding) {
	i := slices.IndexFunc(f.policies, func(p policy.Policy) bool { return p.Name == policy.Default })
	for _, want := range defaultRules {
		if i < 0 || slices.ContainsFunc(f.policies[i].Rules, func(r policy.Rule) bool {
			return acl.PatternText(&r) == want.path
		}) {
			continue
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The policy default has no rule for %s.", want.path),
			Consequence: "Holders cannot " + want.loss + ".",
			Advice:      "Add the rule that new clusters have.",
			Commands: []string{fmt.Sprintf(`old=$(grove policy read default) && `+
				`printf '%%s\n' "$old" 'path "%s" { capabilities = [%s] }' | grove policy write default -`,
				want.path, want.capabilities)},
		})
	}
	return found
}

// emergencyRights are the rights that no wildcard grants.
var emergencyRights = []struct{ action, path, rules string }{
	{"undo a request", acl.UndoPath + "/", `'path "sys/grove/undo/*" { capabilities = ["update", "sudo"] }'`},
	{
		"contain an incident", "sys/grove/incidents/",
		`'path "sys/grove/incidents/*" { capabilities = ["read", "list", "update", "sudo"] }' ` +
			`'path "sys/grove/descendants" { capabilities = ["update", "sudo"] }'`,
	},
}

func checkEmergencyRights(f *facts) (found []diagnosis.Finding) {
	for _, right := range emergencyRights {
		if slices.ContainsFunc(f.policies, func(p policy.Policy) bool { return grantsBelow(p, right.path) }) {
			continue
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("No policy grants the right to %s.", right.action),
			Consequence: "Only a root token can do it, because a rule for * or sys/* does not count.",
			Advice:      "Add the right to the policy of your administrators, who can become root with it.",
			Commands: []string{`old=$(grove policy read POLICY) && printf '%s\n' "$old" ` + right.rules +
				" | grove policy write POLICY -"},
		})
	}
	return found
}

// grantsBelow reports whether a rule allows updates with sudo for every name below a path, and spells that path out.
func grantsBelow(p policy.Policy, path string) bool {
	const needed = policy.Update | policy.Sudo
	return slices.ContainsFunc(p.Rules, func(r policy.Rule) bool {
		return (r.Glob && r.Path == path || r.Path == path+"+") && r.Capabilities&(needed|policy.Deny) == needed
	})
}

func checkOrigins(f *facts) []diagnosis.Finding {
	if f.withoutOrigin.Total() == 0 {
		return nil
	}
	return []diagnosis.Finding{{
		Severity:    diagnosis.Warning,
		Problem:     fmt.Sprintf("Some credentials have no origin: %s.", wire.CountsText(f.withoutOrigin)),
		Consequence: "They were adopted, or made before release 0.7.0. An incident may not find that they descend from its source.",
		Advice: "Replace them, or let them expire. Until then, follow an incident for a login method with one for " +
			"each affected -owner. The command lists only tokens; auth/MOUNT/role/ROLE/secret-id lists secret IDs.",
		Commands: []string{"grove token list -filter='orphan == true'"},
	}}
}

func checkIssuerUsages(f *facts) (found []diagnosis.Finding) {
	for _, i := range f.issuersWithoutCRL {
		path := diagnosis.ShellWord(i.mount + "issuer/" + i.id)
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The issuer %.64q of %s signs no revocation list.", i.certificate.Subject.CommonName, i.mount),
			Consequence: "Clients do not learn that one of its certificates is revoked.",
			Advice:      "Earlier releases withheld that usage from an imported authority without key usages. Add it.",
			Commands: []string{
				"grove read " + path, "grove patch " + path + " usage=issuing-certificates,crl-signing,ocsp-signing",
			},
		})
	}
	return found
}
