package diagnoseapi

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

func checkNamespaceLimits(f *facts) []diagnosis.Finding {
	return append(checkFullNamespaces(f), checkSharedQuotas(f)...)
}

// checkFullNamespaces has one finding for each team, about its fullest limit. A team chooses the number of its
// namespaces, and must not flood the report.
func checkFullNamespaces(f *facts) (found []diagnosis.Finding) {
	near := slices.DeleteFunc(slices.Clone(f.namespaceUsages), func(u request.NamespaceUsage) bool { return !u.IsNear() })
	percent := func(u request.NamespaceUsage) int64 { return u.Used * 100 / u.Most }
	slices.SortStableFunc(near, func(a, b request.NamespaceUsage) int { return cmp.Compare(percent(b), percent(a)) })
	reported := map[string]bool{}
	for _, u := range near {
		team, _, _ := strings.Cut(u.Namespace.Path, "/")
		if reported[team] {
			continue
		}
		reported[team] = true
		limit := strconv.FormatInt(u.Most, 10)
		if u.Limit == request.MemoryLimit {
			limit = fsm.FormatBytes(u.Most)
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The namespace %s uses %d%% of its limit (%s: %s).", u.Namespace.Path, percent(u), u.Limit, limit),
			Consequence: "A full namespace refuses logins or writes with 429.",
			Advice:      "Let the team delete what it does not need, or raise the limit.",
			Commands:    []string{limitCommand(u.Namespace, u.Limit, 2*max(u.Used, u.Most))},
		})
	}
	return found
}

// limitCommand returns the command that sets a limit, which addresses the parent.
func limitCommand(n *namespace.Namespace, l request.NamespaceLimit, value int64) string {
	parent, name := path.Split(path.Clean(n.Path))
	command := fmt.Sprintf("grove namespace limits -%s=%d", l, value)
	if parent != "" {
		command += " -namespace=" + path.Clean(parent)
	}
	if strings.HasPrefix(name, "-") {
		command += " --"
	}
	return command + " " + name
}

// checkSharedQuotas names a lease count quota without a path that the tokens of one team can fill.
func checkSharedQuotas(f *facts) (found []diagnosis.Finding) {
	for _, q := range f.leaseQuotas {
		if !q.Scope.Global() || q.Max == 0 {
			continue
		}
		var teams []string
		var most int64
		for _, u := range f.namespaceUsages {
			if u.Limit == request.TokenLimit && u.Namespace.Parent == namespace.Root && u.Most >= int64(q.Max) {
				teams, most = append(teams, u.Namespace.Path), max(most, u.Most)
			}
		}
		if len(teams) == 0 {
			continue
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("One team can fill the quota %s, which all namespaces share: %s.", q.Name, request.ListNames(teams)),
			Consequence: "A full quota refuses the logins of all teams.",
			Advice:      "Lower the teams' limits of tokens, give the quota a path, or raise it.",
			Commands:    []string{fmt.Sprintf("grove write sys/quotas/lease-count/%s max_leases=%d", q.Name, 2*most)},
		})
	}
	return found
}
