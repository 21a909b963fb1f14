package diagnoseapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// checkPluginUses finds mounts and connections whose plugin is not registered, or runs on no node.
func checkPluginUses(f *facts) (found []diagnosis.Finding) {
	seen := map[catalog.Ref]bool{}
	for _, u := range f.pluginUses {
		if seen[u.Plugin] {
			continue
		}
		seen[u.Plugin] = true
		finding := diagnosis.Finding{
			Severity:    diagnosis.Critical,
			Consequence: "Requests fail at " + f.pluginUses.Of(u.Plugin).String() + ", and leases cannot be revoked there.",
			Commands:    []string{diagnosis.PluginStatusCommand},
		}
		if _, registered := f.plugins.Get(u.Plugin); !registered {
			finding.Problem = "The catalog lacks a plugin that is in use: " + u.Plugin.String()
			finding.Advice = "Register it again, or move its mounts and connections to a registered plugin_version."
			found = append(found, finding)
		} else if runsNowhere(f.nodes, u.Plugin) {
			finding.Problem = "No node can run a plugin that is in use: " + u.Plugin.String()
			finding.Advice = "Follow the findings of the single nodes."
			found = append(found, finding)
		}
	}
	return found
}

// runsNowhere reports whether some nodes have sent their details, and none of them can run a plugin.
func runsNowhere(nodes []diagnosis.Node, r catalog.Ref) bool {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n diagnosis.Node) bool { return n.Details == nil })
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n diagnosis.Node) bool {
		return n.Details.Plugins.Errors[r.String()] == ""
	})
}

func lacksPluginHashes(f *facts) error {
	for _, n := range f.nodes {
		if n.Details != nil && n.Details.Plugins.Incomplete {
			return fmt.Errorf("%s is still reading the binaries: run the diagnosis again", n.ID)
		}
	}
	return nil
}
