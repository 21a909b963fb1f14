package recovery

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

// missIn returns a copy of c with a path relative to mt. It returns false unless c is a miss there that holds.
func (u *undoNotes) missIn(mt *mount.Mount, c core.Command) (miss RecordMiss, ok bool) {
	if c, isMiss := c.(*RecordMiss); isMiss && !u.Step.Undone {
		miss = *c
		miss.Path, ok = strings.CutPrefix(c.Path, cmp.Or(u.History.Mounts.MountByUUID(mt.UUID).Path, mt.Path))
	}
	return miss, ok
}

// endedByStep is the verdict on the target of the current command.
func (u *undoNotes) endedByStep() verdict {
	return verdict{restore.AwayEnded, "The later request " + u.Step.Request + " would have ended it too. " +
		"If it was not meant to, run: grove undo " + u.Step.Request + " && grove undo " + u.Config.Before +
		" (if its mount has returned without it, use `grove operator archive recover`, or write it again)"}
}

// selection returns the secrets that a miss in a KV mount names. A miss of some versions names their secret.
func (c *RecordMiss) selection(mt *mount.Mount) (name string, ok bool) {
	if c.Target == MissedSecrets {
		return c.Path, true
	} else if mt.Tuning.Options["version"] != "2" {
		return c.Path, kv.CheckName(c.Path) == nil
	}
	section, name, _ := strings.Cut(c.Path, "/")
	return name, kv.CheckName(name) == nil && slices.Contains([]string{"data", "metadata", "delete", "destroy"}, section)
}

// missedEntries has the verdicts of later misses on the entries of an engine, by key. A key with a final
// slash stands for all Issued entries of a role.
type missedEntries map[string]verdict

// add reports whether the miss names a kind of entry that a mount can return without.
func (m missedEntries) add(u *undoNotes, mt *mount.Mount, miss *RecordMiss) (separable bool) {
	layout := core.LayoutOf(u.History.Mounts.Layouts, mt)
	for _, o := range layout.Objects {
		name, inFolder := strings.CutPrefix(miss.Path, o.APIPath())
		if !inFolder || o.Issued || o.Tombstone {
			continue
		}
		if mt.Auth() {
			m.addName(u, mt, o, unicode15.ToLower(name), miss.Accessor)
		}
		m.addName(u, mt, o, name, miss.Accessor)
		separable = separable || isSeparable(o)
	}
	return separable
}

// addName takes the rest of a path after the folder of o, such as "web/secret-id/destroy".
func (m missedEntries) addName(u *undoNotes, mt *mount.Mount, o storage.Object, rest, accessor string) {
	name, action, _ := strings.Cut(rest, "/")
	if path.Base(action) != "destroy" {
		for _, key := range []string{o.Prefix + name, o.Prefix + rest} {
			if u.History.Mounts.Storage(mt.UUID).Find(key).Version == 0 { // or else the refusal had another cause
				m[key] = u.endedByStep()
			}
		}
		return
	}
	for _, issued := range core.LayoutOf(u.History.Mounts.Layouts, mt).Objects {
		if issued.Issued && accessor != "" {
			m[issued.Prefix+name+"/"+accessor] = u.endedByStep()
		} else if issued.Issued {
			m.addUnknownSecretID(u, issued.Prefix+name)
		}
	}
}

// addUnknownSecretID follows a destruction by value. Only the key of the lost role could hash that value.
func (m missedEntries) addUnknownSecretID(u *undoNotes, folder string) {
	m[folder+"/"] = verdict{restore.AwayUnknown,
		"The later request " + u.Step.Request + " was to destroy a secret ID of this role, and Grove cannot tell which."}
}

func (m missedEntries) judge(o storage.Object, key string, entry []byte) verdict {
	if o.Issued {
		return cmp.Or(m[key], m[o.IndexOf(key, entry)], m[path.Dir(key)+"/"])
	}
	return m[key]
}

// isSeparable reports whether a mount stays consistent without such an entry.
func isSeparable(o storage.Object) bool {
	return o.Prefix != "" && (o.Class == storage.Definition || o.Class == storage.Credential)
}
