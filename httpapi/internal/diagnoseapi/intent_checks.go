package diagnoseapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// checkIntents finds the mounts whose plugins may have made accounts that no lease names.
func checkIntents(f *facts) (found []diagnosis.Finding) {
	counts := map[string]int{}
	for _, in := range f.intents {
		counts[in.MountPath]++
	}
	for _, path := range slices.Sorted(maps.Keys(counts)) {
		finding := diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The plugin of %s has left requests unanswered (%d).", path, counts[path]),
			Consequence: "Each may have made an account that has no lease, and that nothing revokes.",
			Advice:      "Look for such accounts in the other system, remove them, and dismiss the intents.",
			Commands: []string{
				"grove read -format=json sys/grove/plugin-intents " + diagnosis.ShellWord("mount="+path),
				"grove write sys/grove/plugin-intents/dismiss " + diagnosis.ShellWord("mount="+path),
			},
		}
		if counts[path] >= fsm.MaxPluginIntents/2 {
			finding.Severity = diagnosis.Critical
			finding.Consequence += fmt.Sprintf(" At %d, the mount refuses requests.", fsm.MaxPluginIntents)
		}
		found = append(found, finding)
	}
	return found
}
