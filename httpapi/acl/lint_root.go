package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// rootGrant describes routes with which a writer can obtain all other rights, for the warnings of a policy's
// write. These avoid false alarms. Administration has the whole list.
type rootGrant struct {
	patterns []string
	reason   string
	sudo     bool   // the rule must have sudo
	start    string // the text with which the rule's path must start; see NamedStart
	// assigns says that the writer names policies, which a constraint on parameters can limit.
	assigns bool
}

const undoReason = "an undo brings revoked tokens and deleted policies back"

var rootGrants = []rootGrant{
	{patterns: []string{"sys/policies/acl/*", "sys/policy/*"}, reason: "a policy of any name can grant every path"},
	{
		patterns: []string{
			"auth/token/roles/+", "auth/+/role/+", "auth/+/users/+", "auth/+/groups/+", "auth/+/certs/+", "auth/+/map/+/+",
			"auth/+/role/+/policies", "auth/+/users/+/policies",
		},
		reason: "a role or an account of any name can have every policy", assigns: true,
	},
	{
		patterns: []string{
			"identity/entity", "identity/entity/+/+", "identity/entity-alias*",
			"identity/group", "identity/group/+/+", "identity/group-alias*",
		},
		reason: "an entity, a group or an alias can lead to every policy", assigns: true,
	},
	{
		patterns: []string{"auth/token/create", "auth/token/create-orphan"},
		reason:   "a creator with sudo can choose the policies of its tokens", sudo: true, assigns: true,
	},
	{patterns: []string{"sys/auth/+"}, reason: "its holder can enable a login method that it controls", sudo: true},
	{
		patterns: []string{
			"sys/storage/raft/snapshot", "sys/storage/raft/snapshot-force", "sys/storage/raft/snapshot-rehearsal",
		},
		reason: "its holder can replace the whole state", sudo: true,
	},
	{
		patterns: []string{"sys/grove/undo/+"}, start: "sys/grove/undo/",
		reason: undoReason, sudo: true,
	},
	{
		patterns: []string{OffersPath + "/+"}, start: OffersPath,
		reason: "an offer of any name can hand out every policy", assigns: true,
	},
}

// rootReason returns why r can amount to root, or "". partial reports that r selects objects by the start
// of their names, so that it looks like a safe delegation.
func (l *linter) rootReason(r *lintedRule) (reason string, partial bool) {
	area, _, _ := strings.Cut(r.Path, "/")
	if !slices.Contains([]string{"sys", "auth", "identity", "+"}, area) { // the author of "*" means root
		return "", false
	}
	if r.denies() || r.Capabilities&(policy.Create|policy.Update) == 0 {
		return "", false
	}
	for _, g := range rootGrants {
		lacksSudo := g.sudo && r.Capabilities&policy.Sudo == 0
		limitsPolicies := g.assigns && mayLimitPolicies(r.AllowedParameters, r.DeniedParameters)
		if lacksSudo || limitsPolicies || !strings.HasPrefix(r.Path, g.start) {
			continue
		}
		for _, pattern := range g.patterns {
			route := parseShape(pattern)
			if common, ok := r.intersect(route); ok && l.decidingRule(common.example()).grants() {
				last := len(route.segments) - 1
				namesObject := route.segments[last] == "+" || route.segments[last] == ""
				selectsByPrefix := r.glob && len(r.segments) > last && r.segments[last] != ""
				return g.reason, namesObject && selectsByPrefix
			}
		}
	}
	return "", false
}

// mayLimitPolicies reports whether a rule lists its parameters, or denies one that names policies.
func mayLimitPolicies[M ~map[string]V, V any](allowed, denied M) bool {
	for name := range denied { // order: any one decides
		if name == "*" || strings.Contains(name, "policies") {
			return true
		}
	}
	return len(allowed) > 0
}

// partialRootProblem reports a grant that is restricted to names with a certain start, and can
// still amount to root.
func (l *linter) partialRootProblem(r *lintedRule) string {
	if reason, partial := l.rootReason(r); partial {
		return "can amount to root, because " + reason
	}
	return ""
}

// RootAdvice returns an ASCII text about the first grant of p that can amount to root and that
// Review does not report, or "". Such a grant is usually intended, so the advice should not change
// the status of a response. The text also names a later grant of undo, which is the only one of
// these grants that looks harmless.
func RootAdvice(p *policy.Policy) string {
	l := &linter{policies: []policy.Policy{*p}}
	var advice []string
	for _, r := range l.allRules() {
		reason, partial := l.rootReason(r)
		if reason == "" || partial {
			continue
		}
		if advice == nil || reason == undoReason {
			advice = append(advice, rootAdvice(r.written, reason))
		}
		if reason == undoReason {
			break
		}
	}
	return strings.Join(advice, ". ")
}

// InlineRootAdvice is RootAdvice for the inline rules of a new token that grant undo.
func InlineRootAdvice(allow []string) string {
	for _, text := range allow {
		r, _ := parseAllow(text) // the creation has refused a malformed rule
		if strings.HasPrefix(r.Path, UndoPath+"/") && r.Capabilities&policy.Update != 0 && r.Capabilities&policy.Sudo != 0 {
			return rootAdvice(PatternText(&r), undoReason)
		}
	}
	return ""
}

func rootAdvice(pattern, reason string) string {
	return fmt.Sprintf("The rule for %+.64q can amount to root, because %s", pattern, reason)
}
