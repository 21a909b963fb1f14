package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
)

// rewind has the mounts that RewindForRecovery has kept, by UUID, as they were when they were disabled.
type rewind struct {
	restore.Part
	disabledMounts ordered.Tree[*MountContent]
	departed       []mount.Mount // the mounts that were disabled or moved, with their former paths
}

// noteDisabling implements Hooks.BeforeLaterCommand.
func noteDisabling(p core.Past, c core.Command) {
	rw := restore.PartOf[rewind](p)
	if rw.Config.Mode != restore.RewindForRecovery {
		return
	}
	switch c := c.(type) {
	case *core.DisableMount:
		if mt, enabled := rw.History.Mounts.Get(c.Path); enabled {
			rw.disabledMounts = ordered.Put(rw.disabledMounts, mt.UUID, new(contentOf(rw.History, mt)), 0)
			rw.departed = append(rw.departed, mt)
		}
	case *core.MoveMount:
		if mt, enabled := rw.History.Mounts.Get(c.From); enabled {
			rw.departed = append(rw.departed, mt)
		}
	}
}

// isReplaced reports whether another mount has had the path of mt since the moment.
func (rw *rewind) isReplaced(mt mount.Mount) bool {
	present, _ := rw.History.Mounts.Get(mt.Path)
	replaces := func(other mount.Mount) bool { return other.Path == mt.Path && other.UUID != mt.UUID }
	return replaces(present) || slices.ContainsFunc(rw.departed, replaces)
}

// MountPlan is the recovery of a mount from a moment. It is valid as long as its Rewind is.
//
// Only the settings, entries and secrets are those of the moment. The rest comes from the end of the mount:
// the holders of later certificates still have them, and the groups and quotas are those of the present.
type MountPlan struct {
	MountContent // its group aliases lack their keys
	// Reverted names the later edits that the recovery undoes although they may have taken access away.
	Reverted []string
	// SkippedQuotas names the quotas that cannot return.
	SkippedQuotas []string
	// Refusal tells why the mount must not return yet, or is "".
	Refusal string
	// Replaced reports that another mount or namespace has had its path since the moment.
	Replaced bool

	present *core.Machine
}

// PlanMount plans the recovery of a mount of Rewind.Result. mt has its new path.
func PlanMount(rw *restore.Rewind, mt mount.Mount) *MountPlan {
	notes := restore.PartOf[rewind](rw)
	last := ordered.At(notes.disabledMounts, mt.UUID)
	if last == nil {
		last = new(contentOf(rw.Past, rw.Past.Mounts.MountByUUID(mt.UUID)))
	}
	p := &MountPlan{MountContent: *last, present: rw.History, Refusal: last.escapedMFA(rw.History)}
	p.Mount, p.GroupAliases = mt, slices.Clone(last.GroupAliases)
	for i := range p.GroupAliases {
		p.GroupAliases[i].Key = identity.ID{}
	}
	p.Replaced = notes.isReplaced(last.Mount) || notes.isReplaced(rw.Past.Mounts.MountByUUID(mt.UUID)) ||
		rw.IsReplaced(namespace.Of(last.Mount.Path))
	p.takeData(rw.Past)
	p.listReverted(last, core.LayoutOf(rw.Past.Mounts.Layouts, &mt))
	p.dropQuotas(func(kind *namedKind, name string) bool {
		skip := kind.exists(rw.History, name) || mt.Path == quota.Applications || !rw.History.Meta.Supports(core.UndoVersion)
		if skip {
			p.SkippedQuotas = append(p.SkippedQuotas, name)
		}
		return skip
	})
	return p
}

func (p *MountPlan) listReverted(last *MountContent, layout storage.Layout) {
	tuned := last.Mount
	if tuned.Path = p.Mount.Path; !sameCommand(p.present, &core.TuneMount{Mount: tuned}, &core.TuneMount{Mount: p.Mount}) {
		p.Reverted = append(p.Reverted, "sys/mounts/"+p.Mount.Path+"tune")
	}
	if p.Secrets.Config != last.Secrets.Config {
		p.Reverted = append(p.Reverted, p.Mount.Path+"config")
	}
	p.Entries.Differences(last.Entries, func(key string, returns, existed bool) {
		o := layout.Find(key)
		isSetting := key == o.Prefix // and not one of many objects
		if existed && o.Class != storage.Retired && (returns || o.Restricts || isSetting) {
			p.Reverted = append(p.Reverted, entryName(&p.Mount, o, key))
		}
	})
}

// Steps returns the commands of the recovery. It returns none if the cluster's version is too old for a
// mount of that size.
func (p *MountPlan) Steps(caller core.Caller) []core.Command {
	if p.present.Meta.Supports(core.UndoVersion) {
		return p.steps(p.present, caller)
	}
	if step, fits := p.oneStep(caller); fits {
		return []core.Command{step}
	}
	return nil
}

// MountRecovery returns the one command that brings back a mount of Rewind.Result. Its group aliases lack
// their keys. It returns false if the mount exceeds MaxRecoveredBytes.
func MountRecovery(rw *restore.Rewind, mt mount.Mount) (*RecoverMount, bool) {
	return PlanMount(rw, mt).oneStep(core.Caller{})
}
