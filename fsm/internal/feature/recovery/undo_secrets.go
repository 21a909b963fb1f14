package recovery

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

// The kinds of things in KV mounts.
const (
	kindSecret  = "secret"
	kindVersion = "secret_version"
)

var (
	destroyedAgain = verdict{restore.AwayEnded, "A later request has destroyed it."}
	displaced      = verdict{restore.AwayEnded, "Later writes have pushed it out of the history."}
	movedAway      = verdict{restore.AwayUnknown, "A later request has moved the secret or its folder. Recover it instead."}
)

// secretLoss is an erased selection, or some deleted or destroyed versions of one secret.
type secretLoss struct {
	mount         mount.Mount
	path          kvstore.SecretPath
	action        kv.Action // 0 for an erasure
	before, after kv.Table
	// wanted is before with the later deletions and destructions of versions.
	wanted kv.Table
	ended  map[string]verdict // by the selections of later erasures and moves
}

func newSecretLoss(u *undoNotes, p kvstore.SecretPath, a kv.Action) loss {
	t := kvstore.Of(u.History).Table(p.UUID)
	mt := u.History.Mounts.MountByUUID(p.UUID)
	return &secretLoss{mount: mt, path: p, action: a, before: t, wanted: t, ended: map[string]verdict{}}
}

func (l *secretLoss) present(u *undoNotes) kv.Table { return kvstore.Of(u.History).Table(l.path.UUID) }
func (l *secretLoss) settle(u *undoNotes)           { l.after = l.present(u) }

func (l *secretLoss) follow(u *undoNotes, c core.Command) {
	if miss, ok := u.missIn(&l.mount, c); ok {
		if name, ok := miss.selection(&l.mount); ok {
			l.ended[name] = u.endedByStep()
		}
	}
	p, ends := endedSecrets(c)
	if !ends || u.Step.Undone || p.UUID != l.path.UUID || !kv.Selection(p.Name).Overlaps(kv.Selection(l.path.Name)) {
		return
	}
	switch c := c.(type) {
	case *kvstore.ChangeSecretVersions:
		numbers := c.Versions
		if len(numbers) == 0 {
			s, exists := l.present(u).Secret(p.Name)
			if !exists {
				s, _ = l.wanted.Secret(p.Name)
			}
			numbers = []uint64{s.Current}
		}
		l.wanted = l.wanted.ChangeVersions(p.Name, c.Action, numbers, u.History.Meta.At)
	case *kvstore.CopySecrets:
		l.ended[p.Name] = movedAway
	default:
		l.ended[p.Name] = deletedAgain
	}
}

// laterEnd returns the verdict of the later requests on a whole secret. at is the present place of the loss.
func (l *secretLoss) laterEnd(at kvstore.SecretPath, name string) (v verdict) {
	if at.Mount == "" {
		return mountDisabled
	}
	for _, selection := range withFolders(name) {
		v = cmp.Or(v, l.ended[selection])
	}
	return v
}

// wantedSecret returns a table with one secret as it is to return. The Rewind knows the values that were
// destroyed under another name.
func (l *secretLoss) wantedSecret(u *undoNotes, name string) kv.Table {
	var destroyed []uint64
	kvstore.Of(u.Past).Table(l.path.UUID).Versions(name, func(v kv.Version) bool {
		if v.Destroyed {
			destroyed = append(destroyed, v.Number)
		}
		return true
	})
	return l.wanted.Only(kv.Selection(name), func(string) bool { return true }).ChangeVersions(name, kv.Destroy, destroyed, 0)
}

func (l *secretLoss) versionName(name string, v *kv.Version) string {
	return fmt.Sprint(l.path.Mount, name, " version ", v.Number)
}

func (l *secretLoss) plan(u *undoNotes) []restore.Thing {
	at := l.path
	at.Mount = u.History.Mounts.MountByUUID(at.UUID).Path
	if l.action != 0 {
		return l.planVersions(u, at)
	}
	p := erasurePlan{secretLoss: l, u: u, at: at}
	l.before.Names(kv.Selection(at.Name), func(name string) bool {
		if _, stayed := l.after.Secret(name); !stayed {
			p.addSecret(name)
		}
		return true
	})
	for _, b := range p.small.all {
		step := &kvstore.ReturnSecrets{Caller: u.caller(), Path: at, Rows: b.rows}
		p.things = append(p.things, withSteps(b.things, b.names, step)...)
	}
	return p.things
}

// erasurePlan collects the verdicts and steps for erased secrets.
type erasurePlan struct {
	*secretLoss
	u      *undoNotes
	at     kvstore.SecretPath
	small  batches[secretBatch] // the secrets that fit into one step
	things []restore.Thing      // all others
}

type secretBatch struct {
	things []restore.Thing
	names  []string
	rows   []kvstore.SecretRow
}

func (p *erasurePlan) addSecret(name string) {
	s, _ := p.before.Secret(name)
	present, exists := p.present(p.u).Secret(name)
	v := p.laterEnd(p.at, name)
	if exists && present.Created != s.Created {
		v = verdict{restore.AwayTaken, "Another secret has its name by now. Recover it to another path instead."}
	}
	thing := v.on(kindSecret, p.path.Mount+name)
	if v != returns {
		p.things = append(p.things, thing)
		return
	}
	t, names := p.wantedSecret(p.u, name), append(dataNames(p.at.UUID, name), missName(p.at.Mount))
	p.listEndedVersions(t, name)
	if !exists && sizeOfTable(t) <= MaxRecoveredBytes {
		b := p.small.withRoom(sizeOfTable(t))
		b.things, b.names, b.rows = append(b.things, thing), append(b.names, names...), append(b.rows, kvstore.RowsOfTable(t)...)
		return
	}
	if thing.Names, thing.Steps = names, p.stepsOfSecret(t, name); len(thing.Steps) == 0 {
		thing.Away = restore.AlreadyBack
	}
	p.things = append(p.things, thing)
}

// stepsOfSecret returns the steps for what the present lacks of one secret, from its newest versions on.
func (p *erasurePlan) stepsOfSecret(t kv.Table, name string) (steps []core.Command) {
	at := kvstore.SecretPath{Mount: p.at.Mount, UUID: p.at.UUID, Name: name}
	partial, exists := p.present(p.u).Secret(name)
	if !exists {
		newest := t
		for sizeOfTable(newest) > MaxRecoveredBytes && newest.Usage().Versions > 1 {
			newest = newest.DropOldest(name)
		}
		partial, _ = newest.Secret(name)
		steps = append(steps, &kvstore.ReturnSecrets{Caller: p.u.caller(), Path: at, Rows: kvstore.RowsOfTable(newest)})
	}
	s, _ := t.Secret(name)
	return append(steps, VersionSteps(p.u.caller(), at, s, t.OlderVersions(name, partial, p.present(p.u).Config))...)
}

// listEndedVersions lists the versions of a returning secret that have become unreadable since.
func (p *erasurePlan) listEndedVersions(t kv.Table, name string) {
	_, then := p.u.Moment()
	p.before.Versions(name, func(old kv.Version) bool {
		wanted, _ := t.Version(name, old.Number)
		if v := endOfVersion(p.u, &old, &wanted); v != returns && (old.Readable(then) || wanted.Destroyed != old.Destroyed) {
			p.things = append(p.things, v.on(kindVersion, p.versionName(name, &old)))
		}
		return true
	})
}

func endOfVersion(u *undoNotes, old, wanted *kv.Version) verdict {
	switch {
	case wanted.Destroyed:
		return destroyedAgain
	case !wanted.Deleted(u.History.Meta.At):
		return returns
	case wanted.Deletion != old.Deletion:
		return deletedAgain
	}
	return expired
}

func (l *secretLoss) planVersions(u *undoNotes, at kvstore.SecretPath) (things []restore.Thing) {
	var returning []restore.Thing
	var versions []kv.Version
	t := l.wantedSecret(u, at.Name)
	l.before.Versions(at.Name, func(old kv.Version) bool {
		if after, _ := l.after.Version(at.Name, old.Number); after == old {
			return true
		}
		wanted, _ := t.Version(at.Name, old.Number)
		v := cmp.Or(l.laterEnd(at, at.Name), l.judgeVersion(u, &old, &wanted))
		if thing := v.on(kindVersion, l.versionName(at.Name, &old)); v == returns {
			returning, versions = append(returning, thing), append(versions, wanted)
		} else {
			things = append(things, thing)
		}
		return true
	})
	if len(returning) == 0 {
		return things
	}
	s, _ := l.present(u).Secret(at.Name)
	return append(things, withSteps(returning, dataNames(at.UUID, at.Name), VersionSteps(u.caller(), at, s, versions)...)...)
}

func (l *secretLoss) judgeVersion(u *undoNotes, old, wanted *kv.Version) verdict {
	switch present, stored := l.present(u).Version(l.path.Name, old.Number); {
	case !stored || present.Created != old.Created:
		return displaced
	case wanted.Destroyed, l.action == kv.Delete && present.Destroyed:
		return destroyedAgain
	case l.action == kv.Destroy && present.Destroyed:
		return returns // even as a deleted version, which can be undeleted
	case l.action == kv.Destroy || present.Readable(u.History.Meta.At):
		return alreadyBack
	}
	return endOfVersion(u, old, wanted)
}
