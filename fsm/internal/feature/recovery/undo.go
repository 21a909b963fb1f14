package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
)

// loss is what one command of a mistaken request has ended.
type loss interface {
	// settle runs after that command was applied to the history.
	settle(u *undoNotes)
	// follow runs after each later command that the history has accepted.
	follow(u *undoNotes, c core.Command)
	// plan judges each thing by the end of the history. It changes nothing.
	plan(u *undoNotes) []restore.Thing
}

// undoNotes is the part of a Rewind that follows the losses of a request through the later log.
type undoNotes struct {
	restore.Part
	losses []loss
	reach  namespace.ID // of the request; see core.ReachOf

	// These fields describe the current command. They are set before it is applied.
	pending  loss
	storage  storage.Store // of the mount of its transaction
	disabled mount.Mount   // the mount that it disables
}

// beforeCommand implements Hooks.BeforeLaterCommand.
func beforeCommand(p core.Past, c core.Command) {
	u := restore.PartOf[undoNotes](p)
	if u.Config.Mode != restore.RewindForUndo {
		return
	}
	if t := transactionOf(c); t != nil {
		u.storage = u.History.Mounts.Storage(t.UUID)
	} else if c, disables := c.(*core.DisableMount); disables {
		u.disabled, _ = u.History.Mounts.Get(c.Path)
	}
	if u.pending = nil; u.IsMistake() {
		u.pending = u.lossOf(c)
	}
}

// afterCommand implements Hooks.AfterLaterCommand.
func afterCommand(p core.Past, c core.Command, r *core.Result) {
	switch u := restore.PartOf[undoNotes](p); {
	case r.Code != 0:
	case u.pending != nil:
		u.pending.settle(u)
		u.losses, u.reach = append(u.losses, u.pending), u.Reach()
	case u.Reach() != namespace.All && u.Reach() != u.reach:
		// A namespace can name the IDs of another one, and must not keep its objects away by that.
	default:
		for _, l := range u.losses {
			l.follow(u, c)
		}
	}
}

// lossOf returns nil for a command that ends no object.
func (u *undoNotes) lossOf(c core.Command) loss {
	if kind, name, _ := namedTarget(c); kind != nil {
		return &namedLoss{kind: kind, name: name, before: kind.creation(u.History, name)}
	}
	switch c := c.(type) {
	case *core.DisableMount:
		return newMountLoss(u)
	case *core.DeleteNamespace:
		return newNamespaceLoss(u, c.ID)
	case *kvstore.DeleteSecret:
		return newSecretLoss(u, c.Path, 0)
	case *kvstore.DeleteSecrets:
		return newSecretLoss(u, c.Path, 0)
	case *kvstore.ChangeSecretVersions:
		if c.Action != kv.Undelete {
			return newSecretLoss(u, c.Path, c.Action)
		}
	case *core.Transact, *leases.ChangeCertificates:
		if t := transactionOf(c); t.Login == nil && t.Renew == nil {
			return newEntryLoss(u, c)
		}
	case *entity.DeleteEntities:
		return newEntityLoss(u, c.IDs)
	case *entity.PruneEntities:
		return newEntityLoss(u, c.IDs)
	case *entity.DeleteGroup:
		return newGroupLoss(u, c.ID)
	case *customer.DeleteCustomer:
		return nil // it returns with its tokens
	case *RecordMiss:
		return nil
	case *customer.DeletePlan:
		return &otherLoss{things: []restore.Thing{notUndone.on("plan", c.Name)}}
	case *core.MoveMount:
		return &otherLoss{things: []restore.Thing{{
			Kind: "mount_path", Name: c.From, Away: restore.AwayUnknown, Detail: "The mount is at " + c.To + ". Move it back.",
		}}}
	}
	if core.RevokesOtherTokens(c) {
		return nil
	}
	return &otherLoss{before: u.History.Freeze()}
}

// PlanUndo returns the objects that the request of a rewind has ended.
func PlanUndo(rw *restore.Rewind) (things []restore.Thing) {
	u := restore.PartOf[undoNotes](rw)
	for _, l := range u.losses {
		things = append(things, l.plan(u)...)
	}
	for i, t := range things {
		switch {
		case u.reach == namespace.All || t.Away != "":
		case !u.History.Namespaces.Table.IsWhole(u.reach):
			things[i] = namespaceDeleted.on(t.Kind, t.Name)
		case len(t.Steps) > 0: // the watch has the names of a namespace's commands as keys
			things[i].Names = slices.Concat(t.Names, u.reach.Keys(t.Names), []string{NamespaceName(u.reach)})
		}
	}
	return things
}

// caller makes a step stale if its mount changes after the plan.
func (u *undoNotes) caller() core.Caller { return core.Caller{Epoch: u.History.Epoch()} }

// verdict tells why a thing does not return. It is zero for one that does.
type verdict struct {
	away   restore.Absence
	detail string
}

// The verdicts that several kinds of things share.
var (
	returns          verdict
	alreadyBack      = verdict{away: restore.AlreadyBack}
	expired          = verdict{restore.AwayExpired, "It has expired since."}
	deletedAgain     = verdict{restore.AwayEnded, "A later request has deleted it too."}
	nameTaken        = verdict{restore.AwayTaken, "Another one has its name by now."}
	mountDisabled    = verdict{restore.AwayEnded, "Its mount was disabled since. Undo that request first."}
	namespaceDeleted = verdict{restore.AwayEnded, "Its namespace was deleted since. Undo that request first."}
	notUndone        = verdict{restore.AwayUnknown,
		"An undo does not take this kind of change back. Write it again, recover it, or restore the cluster."}
)

func (v verdict) on(kind, name string) restore.Thing {
	return restore.Thing{Kind: kind, Name: name, Away: v.away, Detail: v.detail}
}

// withSteps gives the steps to things that return together. names are those of EndedNames.
func withSteps(things []restore.Thing, names []string, steps ...core.Command) []restore.Thing {
	things[0].Names, things[0].Steps = slices.Compact(slices.Sorted(slices.Values(names))), steps
	return things
}

// otherLoss lists what a command has deleted or changed, and no undo brings back.
type otherLoss struct {
	before *core.Frozen
	things []restore.Thing
}

func (l *otherLoss) settle(u *undoNotes) {
	if l.before == nil {
		return
	}
	h := u.History
	c := core.RestoreComparison{
		Restored: l.before, Present: h.Freeze(), Now: h.Meta.At, SnapshotAt: h.Meta.At, Layouts: h.Mounts.Layouts,
	}
	c.CompareAreas()
	for _, change := range c.Changes {
		if change.Effect != core.RestoreReturns && change.Effect != core.RestoreReverts {
			continue
		}
		for _, name := range append(change.Names, slices.Repeat([]string{"…"}, change.Count-len(change.Names))...) {
			l.things = append(l.things, notUndone.on(change.Kind, name))
		}
	}
	l.before = nil
}

func (*otherLoss) follow(*undoNotes, core.Command)   {}
func (l *otherLoss) plan(*undoNotes) []restore.Thing { return l.things }
