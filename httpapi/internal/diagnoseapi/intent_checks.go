package diagnoseapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// intentFacts counts the requests that plugins have not answered.
type intentFacts struct {
	listed, unlisted map[string]uint64 // by the path of the mount
	fullListRefuses  bool
}

func countIntents(n request.Cluster) intentFacts {
	f := intentFacts{listed: map[string]uint64{}, unlisted: map[string]uint64{}}
	var namespaces namespace.Table
	n.View(func(v fsm.ClusterView) { namespaces = v.Namespaces() })
	f.fullListRefuses = !n.SupportsVersion(fsm.PluginUsesVersion)
	for in := range n.Root().UnansweredIntents() {
		f.listed[namespaces.Show(in.MountPath)]++
	}
	for _, u := range n.Root().UnlistedIntents() {
		f.unlisted[namespaces.Show(u.MountPath)] += u.Count
	}
	return f
}

// checkIntents finds the mounts whose plugins may have made accounts that no lease names.
func checkIntents(f *facts) (found []diagnosis.Finding) {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(f.intents.listed)), maps.Keys(f.intents.unlisted))
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		listed, unlisted := f.intents.listed[path], f.intents.unlisted[path]
		finding := diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The plugin of %s has left requests unanswered (%d).", path, listed+unlisted),
			Consequence: "Each may have made an account that has no lease, and that nothing revokes.",
			Advice:      "Look for such accounts in the other system, remove them, and dismiss the intents.",
			Commands: []string{
				"grove read -format=json sys/grove/plugin-intents " + diagnosis.ShellWord("mount="+path),
				"grove write sys/grove/plugin-intents/dismiss " + diagnosis.ShellWord("mount="+path),
			},
		}
		if unlisted > 0 {
			finding.Consequence += fmt.Sprintf(" The list was full, so Grove has only counted %d of them.", unlisted)
		}
		if f.intents.fullListRefuses && listed >= fsm.MaxPluginIntents/2 {
			finding.Severity = diagnosis.Critical
			finding.Consequence += fmt.Sprintf(" At %d, the mount refuses requests, until all nodes are upgraded.", fsm.MaxPluginIntents)
		}
		found = append(found, finding)
	}
	return found
}
