package incidentapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// usedMounts are the mounts of plugins that a source has used or may have used, sorted by path.
type usedMounts []usedMount

type usedMount struct {
	wire.UsedPluginMount
	unlisted uint64 // the mount's count of unlisted intents, if it may include one of the source
}

// findUsedMounts names each mount by its present path. own is the step of a source that is one credential, or zero.
func findUsedMounts(rq *request.Context, s *token.Source, own token.Step) (all usedMounts) {
	uses := rq.Scope().PluginUses().Of(s, own)
	if len(uses) == 0 {
		return nil
	}
	paths := map[string]string{}
	rq.Cluster().View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			paths[mt.UUID] = mt.Path
		}
	})
	for _, u := range uses {
		path, enabled := paths[u.UUID]
		if u.UUID == "" { // it would match the mounts without a UUID
			path, enabled = "", false
		}
		all = append(all, usedMount{unlisted: u.Unlisted, UsedPluginMount: wire.UsedPluginMount{
			Path: rq.Names().Show(cmp.Or(path, u.Path)), Type: u.Type, Accessor: u.Accessor, Disabled: !enabled,
			Certain: u.Certain, LastUse: timeOf(rq.Clock().Calendar(), u.Last),
		}})
	}
	slices.SortStableFunc(all, func(a, b usedMount) int { return strings.Compare(a.Path, b.Path) })
	return all
}

func (all usedMounts) describe() []wire.UsedPluginMount {
	shown := []wire.UsedPluginMount{}
	for _, mt := range all {
		shown = append(shown, mt.UsedPluginMount)
	}
	return shown
}

// names returns all certain or all uncertain mounts. No number is too large, because each may hold a stolen secret.
func (all usedMounts) names(certain bool) (names []string) {
	for _, mt := range all {
		if mt.Certain == certain {
			names = append(names, mt.Name())
		}
	}
	return names
}

// beyondReach returns an entry for the certain mounts, and one for the others.
func (all usedMounts) beyondReach() (entries []wire.BeyondReach) {
	if names := all.names(true); len(names) > 0 {
		entries = append(entries, wire.BeyondReach{Kind: "plugin_mount", Count: uint64(len(names)), Text: fmt.Sprintf(
			"The source has used these mounts of plugins: %s. Grove cannot end what they issue without a lease, such as "+
				"static passwords, certificates and keys. Rotate or revoke those at each mount.", strings.Join(names, ", "))})
	}
	if names := all.names(false); len(names) > 0 {
		entries = append(entries, wire.BeyondReach{Kind: "undecided_plugin_mount", Count: uint64(len(names)), Text: fmt.Sprintf(
			"The source may have used these mounts of plugins, and got credentials without a lease: %s. Grove cannot tell, "+
				"because its records of them are too old or too coarse. The report finds the requests in the audit files.",
			strings.Join(names, ", "))})
	}
	return entries
}

// warn tells the reader of an ending about the mounts. Like secrets that were read, they do not make it incomplete,
// because Grove never learns that they were dealt with.
func (all usedMounts) warn(rq *request.Context) {
	if names := all.names(true); len(names) > 0 {
		rq.Warn("what these mounts of plugins have given the source without a lease still works: %s", strings.Join(names, ", "))
	}
	if names := all.names(false); len(names) > 0 {
		rq.Warn("the source may have got credentials without a lease from these mounts of plugins: %s", strings.Join(names, ", "))
	}
}

// unlistedIntents returns the largest number of the source's unanswered requests that Grove has only counted, and a
// description of them.
func (all usedMounts) unlistedIntents() (n uint64, text string) {
	var counts []string
	for _, mt := range all {
		if mt.unlisted > 0 {
			n += mt.unlisted
			counts = append(counts, fmt.Sprintf("%d at %s", mt.unlisted, mt.Name()))
		}
	}
	return n, "requests that a plugin has not answered, and that Grove has only counted because its list was full (remove " +
		"their accounts, and dismiss the mount's intents at sys/grove/plugin-intents): " + strings.Join(counts, ", ")
}
