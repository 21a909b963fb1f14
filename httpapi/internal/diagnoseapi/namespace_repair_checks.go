package diagnoseapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// restoreTraces holds what a restore by release 0.8.0 may have taken out of a namespace.
type restoreTraces struct {
	lost  []string // the names of the namespaces that the upgrade has made for such content
	moved []string // the paths of mounts in the root namespace
}

func findRestoreTraces(table namespace.Table, root fsm.FrozenScope) (t restoreTraces) {
	if table.Len() == 0 {
		return t
	}
	table.Children(namespace.Root, func(n *namespace.Namespace) bool {
		if _, isLost := n.Metadata[namespace.LostKey]; isLost {
			t.lost = append(t.lost, n.Name())
		}
		return true
	})
	for mt := range root.Mounts {
		if strings.TrimLeft(mt.Path, "_") == mt.Accessor+"/" {
			t.moved = append(t.moved, mt.Path)
		}
	}
	return t
}

// checkRestoreTraces cannot tell the origin of a displaced mount, because the restore has recorded none.
func checkRestoreTraces(f *facts) (found []diagnosis.Finding) {
	for _, name := range f.restoreTraces.lost {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("The namespace %s/ holds keys whose own namespace a restore has lost.", name),
			Consequence: "It started locked and without logins or policies, so its team cannot use these keys.",
			Advice: "Unlock it, find its team by its mounts, and give that team a login there. " +
				"Then remove the mark " + namespace.LostKey + " from its metadata, or delete the namespace.",
			Commands: []string{
				"grove namespace unlock " + name,
				"grove secrets list -namespace=" + name,
				"grove namespace patch -remove-custom-metadata=" + namespace.LostKey + " " + name,
			},
		})
	}
	for _, path := range f.restoreTraces.moved {
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     fmt.Sprintf("A restore has displaced the mount %s, which may have belonged to a namespace.", path),
			Consequence: "Release 0.8.0 moved such a mount into the root namespace, whose policies may now reach a team's keys.",
			Advice: "Find its owner in the audit log, by its accessor. Check which policies match its path, " +
				"and move it to a path that only its owner can use.",
			Commands: []string{"grove secrets move " + diagnosis.ShellWord(path) + " NEW_PATH"},
		})
	}
	return found
}
