// Package hosting keeps the state of the login methods and secrets engines that external plugins serve.
//
// Such a mount has one process, on its owner node. Each process has an epoch of its own, and only the writes of the
// present epoch commit. A request that may create something outside of Grove has an intent, from before it reaches
// the plugin until its answer is committed. So every account that a plugin makes has a lease or an intent.
// A mount with too many unanswered intents only counts further ones. The callers of each mount stay recorded, so that
// an incident can name the mounts that its source has used.
//
// The storage of such a mount is opaque: all values are encrypted, and no restore picks among them.
//
// # Decisions
//
// The storage calls of a plugin name no request, so they cannot join the transaction of one. Each
// write is therefore a log entry of its own, and a request that was dispatched is never repeated.
//
// A disabled mount leaves the mount table at once, so that its tokens end in the same log entry.
// Its owner keeps the epoch until the running calls have finished, because a fence in the middle of
// a rotation would lose the new password.
package hosting

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// version is the cluster version from which mounts have owners.
const version = 9

// UsesVersion is the cluster version from which Uses records the callers of plugins, and counts the unanswered intents
// beyond MaxIntents.
const UsesVersion = 10

// The kinds of the commands; see core.Kind.
const (
	KindSetPluginOwner     core.Kind = 626
	KindDescribePlugin     core.Kind = 627
	KindWritePluginStorage core.Kind = 628
	KindBeginPluginCall    core.Kind = 629
	KindEndPluginCall      core.Kind = 630
	KindDismissIntents     core.Kind = 631
	KindAmendAnswer        core.Kind = 632
	KindDrainPlugins       core.Kind = 633
)

// The kinds of the snapshot rows.
const (
	RowPluginOwner  core.RowKind = 240
	RowPluginIntent core.RowKind = 241
	RowPluginUse    core.RowKind = 242
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(SetPluginOwner), new(DescribePlugin), new(WritePluginStorage), new(DrainPlugins),
		new(BeginPluginCall), new(EndPluginCall), new(DismissIntents), new(AmendAnswer),
	},
	Areas: func() []core.Area { return []core.Area{new(Owners), new(Intents), new(Uses)} },
	AddHooks: func(h *core.Hooks) {
		h.MountLeft = append(h.MountLeft, leaveMount, followMove)
		h.MountDrains = append(h.MountDrains, drains)
		h.VersionRaised = append(h.VersionRaised, startRecording)
	},
}

func requirement() core.Requirement { return core.Since(version, refusal.PluginsUnsupported) }
