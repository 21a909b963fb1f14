package recovery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

// replacement is a mount that has had the path of a disabled one. Operators have taken it for that one,
// so an undo must not drop the restrictions that they have made there.
type replacement struct {
	mount   mount.Mount
	entries storage.Store // as they were last at that path; empty for another type
	barred  []string      // the names of its aliases whose entities were offboarded or disabled
}

var (
	differsInReplacement = verdict{restore.AwayUnknown, "The replacement of its mount has another version of it. Write it again."}
	barredInReplacement  = verdict{restore.AwayEnded, "This user was disabled in the replacement of its mount."}
)

func (l *mountLoss) followReplacements(u *undoNotes, c core.Command) {
	lost := &l.content.Mount
	if id, bars := barredEntity(c); bars {
		l.followBar(u, id)
	}
	mt, enabled := u.History.Mounts.Get(lost.Path)
	if !enabled || mt.UUID == lost.UUID {
		return
	}
	i := slices.IndexFunc(l.replacements, func(r *replacement) bool { return r.mount.UUID == mt.UUID })
	if i < 0 {
		i, l.replacements = len(l.replacements), append(l.replacements, &replacement{mount: mt})
	}
	if mt.Type != lost.Type {
		return
	}
	l.replacements[i].entries = u.History.Mounts.Storage(mt.UUID)
	if t := transactionOf(c); t != nil && t.UUID == mt.UUID && !u.Step.Undone {
		for _, w := range t.Writes {
			if w.Kind == core.WriteDelete && l.layout.Find(w.Key).SecretID != nil && u.storage.Find(w.Key).Version == 0 {
				l.missed.addUnknownSecretID(u, path.Dir(w.Key))
			}
		}
	}
}

// barredEntity returns the entity that c offboards or disables.
func barredEntity(c core.Command) (identity.ID, bool) {
	switch c := c.(type) {
	case *entity.Offboard:
		return c.Entity, true
	case *entity.PutEntity:
		return c.Change.ID, c.Change.Disabled != nil && *c.Change.Disabled
	}
	return identity.ID{}, false
}

// followBar ends the lost tokens of the same account at the lost mount, where it has another entity.
func (l *mountLoss) followBar(u *undoNotes, id identity.ID) {
	e, _ := u.History.Identities().Entity(id)
	for _, r := range l.replacements {
		alias, has := e.Aliases.On(r.mount.Accessor)
		if !has {
			continue
		}
		r.barred = append(r.barred, alias.Name)
		if former, ok := u.History.Identities().EntityByAlias(l.content.Mount.Accessor, alias.Name); ok && former.ID != id {
			owned := u.MatchRevived(fmt.Sprintf("owner == %q", former.Name), u.History.FilterDialect())
			u.EndTrees(restore.LaterRevocation, "", owned...)
		}
	}
}

// judgeReplacement keeps the entries away that differ there. If the lack of an entry could widen access,
// it keeps the mount away.
func (p *mountReturn) judgeReplacement(r *replacement) {
	p.enforcements = slices.Concat(p.enforcements, enforcementsOf(p.u.History, &r.mount))
	for key, e := range r.entries.All {
		switch o, own := p.layout.Find(key), p.content.Entries.Find(key); {
		case o.Issued || o.Tombstone || own.Version != 0 && sameSettings(o, own.Value, e.Value):
		case o.Restricts || o.Class == storage.Revocation:
			p.verdict = verdict{restore.AwayUnknown, "Its replacement may have taken access away with " +
				entryName(&p.Mount, o, key) + ". Recover the mount instead, and write that again."}
		case isSeparable(o):
			p.away[key] = differsInReplacement
		}
	}
	for _, name := range r.barred {
		p.judgeAccount(r, name)
	}
}

// judgeAccount lets no account log in again whose entity at the replacement is disabled.
func (p *mountReturn) judgeAccount(r *replacement, name string) {
	later, _ := p.u.History.Identities().EntityByAlias(r.mount.Accessor, name)
	former, _ := p.u.History.Identities().EntityByAlias(p.Mount.Accessor, name)
	switch i := slices.IndexFunc(p.layout.Objects, func(o storage.Object) bool { return o.Users }); {
	case !later.Disabled || former.Disabled:
	case i >= 0:
		p.away[p.layout.Objects[i].Prefix+name] = barredInReplacement
	default:
		advice := "Recover the mount instead, and disable that account again."
		if former.Name != "" {
			advice = fmt.Sprintf("Disable its former entity %q too, and undo again.", former.Name)
		}
		p.verdict = verdict{restore.AwayUnknown,
			fmt.Sprintf("The disabled entity %q of its replacement could log in again. %s", later.Name, advice)}
	}
}

// sameSettings compares two entries without their Generated fields.
func sameSettings(o storage.Object, a, b []byte) bool {
	var first, second map[string]json.RawMessage
	if cmp.Or(json.Unmarshal(a, &first), json.Unmarshal(b, &second)) != nil {
		return bytes.Equal(a, b)
	}
	for _, field := range o.Generated {
		delete(first, field)
		delete(second, field)
	}
	return reflect.DeepEqual(first, second)
}
