package recovery

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

var editedSince = verdict{restore.AwayUnknown, "Its settings were changed again since, and stay as they are."}

var keyNameTaken = verdict{restore.AwayTaken, "A new key has its name. To decrypt the older data, stop the clients that " +
	"encrypt, delete the new key, and undo again. To get the new key back, delete the older one and undo the deletion " +
	"of the new one, while the archive still has that request."}

// entryPlan judges an entryLoss by the present storage of its mount.
type entryPlan struct {
	*entryLoss
	u       *undoNotes
	at      mount.Mount // zero if it is disabled
	present storage.Store
	owners  []EntryDigest // of the Issued entries
}

func (l *entryLoss) plan(u *undoNotes) (things []restore.Thing) {
	mounts := &u.History.Mounts
	p := entryPlan{entryLoss: l, u: u, at: mounts.MountByUUID(l.mount.UUID), present: mounts.Storage(l.mount.UUID)}
	var v verdict
	if p.at.Path == "" {
		v = mountDisabled
	}
	if !slices.ContainsFunc(l.deleted, l.isObject) {
		// A mere edit may have changed something outside, such as a password.
		return append(l.things(notUndone, l.edited), p.planIssued(v)...)
	}
	for _, key := range l.deleted {
		if !p.isBack(key) {
			v = cmp.Or(v, l.missed[key], l.missed[l.secondKey(key)])
		}
	}
	v = cmp.Or(v, p.judgeObject())
	things = l.things(v, l.deleted)
	source := p.present
	switch v {
	case returns:
		things, source = p.planObject(things), l.before
	case alreadyBack:
		v = returns
	}
	for _, key := range l.deleted {
		if len(l.issued) > 0 && l.isObject(key) {
			p.owners = append(p.owners, EntryDigest{key, sha256.Sum256(source.Find(key).Value)})
		}
	}
	return append(things, p.planIssued(v)...)
}

func (p *entryPlan) judgeObject() (v verdict) {
	if slices.ContainsFunc(p.deleted, func(key string) bool { return p.isName(key) && p.isBack(key) }) ||
		!slices.ContainsFunc(p.deleted, func(key string) bool { return p.isObject(key) && !p.isBack(key) }) {
		return alreadyBack
	}
	if slices.ContainsFunc(p.created, p.isObject) {
		return verdict{restore.AwayTaken, "The request has put another one in its place."}
	}
	for _, key := range p.deleted {
		v = cmp.Or(v, p.judgeEntry(key))
	}
	for _, key := range p.edited {
		if _, complete := p.reverted(key); !complete && p.layout.Find(key).Class == storage.Kept {
			v = cmp.Or(v, editedSince)
		}
	}
	return v
}

func (p *entryPlan) isBack(key string) bool {
	e := p.present.Find(key)
	return e.Version != 0 && (p.later[key] == alreadyBack || bytes.Equal(e.Value, p.before.Find(key).Value))
}

func (p *entryPlan) judgeEntry(key string) verdict {
	o, value := p.layout.Find(key), p.before.Find(key).Value
	taken := p.present.Find(key).Version != 0
	if second := p.secondKey(key); second != key {
		p.present.Walk(o.Prefix, func(_ string, e storage.Entry) bool {
			taken = taken || o.Prefix+storage.Field[string](e.Value, o.NameField) == second
			return !taken
		})
	}
	switch {
	case taken && o.NamesKey:
		return keyNameTaken
	case taken:
		return verdict{restore.AwayTaken, "Another " + entryKind(&p.mount, key) + " has its name by now."}
	case p.later[key] != returns || p.later[p.secondKey(key)] != returns: // nothing returns twice
		return deletedAgain
	}
	return cmp.Or(p.missed.judge(o, key, value), judgeCredential(p.u, o, key, value), p.accounts.judge(o, value))
}

// reverted returns an edited entry without the edit, or nil if it stays as it is. complete is false if a
// later write has decided a part of the edit anew.
func (p *entryPlan) reverted(key string) (value []byte, complete bool) {
	o, before, after, now := p.layout.Find(key), p.before.Find(key), p.after.Find(key), p.present.Find(key)
	switch untouched := now.Version == after.Version && bytes.Equal(now.Value, after.Value); {
	case untouched && o.CounterField == "", o.Tombstone:
		return append([]byte{}, before.Value...), true
	case now.Version == 0 || o.Class == storage.Credential: // a later write may have repeated the edit
		return nil, false
	}
	return revertFields(before.Value, after.Value, now.Value, o.CounterField)
}

// revertFields takes an edit back from those fields of a JSON object that have not changed again, and
// increments the field counter.
func revertFields(beforeJSON, afterJSON, nowJSON []byte, counter string) (value []byte, complete bool) {
	var before, after, now map[string]json.RawMessage
	err := cmp.Or(json.Unmarshal(beforeJSON, &before), json.Unmarshal(afterJSON, &after), json.Unmarshal(nowJSON, &now))
	if err != nil || now == nil {
		return nil, false
	}
	complete = true
	for _, name := range append(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))...) {
		switch {
		case name == counter:
			now[name] = strconv.AppendUint(nil, storage.Field[uint64](nowJSON, name)+1, 10)
		case bytes.Equal(before[name], after[name]), bytes.Equal(before[name], now[name]):
		case !bytes.Equal(after[name], now[name]):
			complete = false
		case before[name] == nil:
			delete(now, name)
		default:
			now[name] = before[name]
		}
	}
	value, err = json.Marshal(now)
	return value, complete && err == nil
}

func (p *entryPlan) newStep() *ReturnEntries {
	return &ReturnEntries{Step: core.Transact{Caller: p.u.caller(), Mount: p.at.Path, UUID: p.at.UUID}, Owners: p.owners}
}

// read makes a step stale if an entry changes after the plan.
func (p *entryPlan) read(c *ReturnEntries, key string) {
	c.Step.Reads = append(c.Step.Reads, core.Read{Key: key, Version: p.present.Find(key).Version})
}

func (p *entryPlan) write(c *ReturnEntries, kind core.WriteKind, key string, value []byte) {
	p.read(c, key)
	c.Step.Writes = append(c.Step.Writes, core.Write{Kind: kind, Key: key, Value: value})
}

// planObject gives the things of the deleted entries their steps.
func (p *entryPlan) planObject(things []restore.Thing) []restore.Thing {
	c := p.newStep()
	c.Issuers = p.issuers
	kept := p.revertEdits(c)
	var content storage.Store
	names := []string{missName(p.at.Path)}
	for _, key := range p.deleted {
		content = content.Put(key, p.before.Find(key))
		names = append(append(names, dataName(p.at.UUID, p.secondKey(key))), dataNames(p.at.UUID, key)...)
		if o := p.layout.Find(key); o.NameField != "" || o.AccountField != "" { // a new entry can take the name
			c.Step.Listed = append(c.Step.Listed, core.Listing{Prefix: o.Prefix, Sum: p.present.SumOf(o.Prefix)})
		}
	}
	var steps []core.Command
	staged := RecoveredSize(content.Bytes(), content.Len()) > MaxRecoveredBytes
	if staged {
		steps, c.Stage = stageSteps(p.u.History, p.u.caller(), &p.at, content, kv.Table{}, nil)
	}
	for key, e := range content.All {
		if staged {
			p.read(c, key)
		} else {
			p.write(c, core.WritePut, key, e.Value)
		}
	}
	return append(withSteps(things, names, append(steps, c)...), kept...)
}

// revertEdits adds the writes that take back the rest of the transaction, and lists the edits that stay.
func (p *entryPlan) revertEdits(c *ReturnEntries) (kept []restore.Thing) {
	for _, key := range p.edited {
		value, complete := p.reverted(key)
		if value != nil {
			p.write(c, core.WritePut, key, value)
		}
		if !complete {
			kept = append(kept, p.thing(editedSince, key))
		}
	}
	for _, key := range p.created {
		if o := p.layout.Find(key); o.Tombstone && o.Class == storage.Kept {
			p.write(c, core.WritePut, key, nil) // a restore would bring a deleted mark back
		} else if o.Tombstone {
			p.write(c, core.WriteDelete, key, nil)
		}
	}
	return kept
}

// issuedBatch holds the Issued entries of one step.
type issuedBatch struct {
	things []restore.Thing
	keys   []string
}

// planIssued judges each Issued entry together with its index entry. owner is the verdict on what they belong to.
func (p *entryPlan) planIssued(owner verdict) (things []restore.Thing) {
	var parts batches[issuedBatch]
	for _, keys := range p.issuedWithIndexes() {
		v, size := owner, 0
		if v == returns && p.isBack(keys[0]) {
			v = alreadyBack
		}
		for _, key := range keys {
			v, size = cmp.Or(v, p.judgeEntry(key)), size+RecoveredSize(2*len(key)+len(p.before.Find(key).Value), 2)
		}
		// Operators know the index entry, such as the accessor of a secret ID.
		if thing := v.on(entryKind(&p.mount, keys[0]), p.mount.Path+keys[len(keys)-1]); v == returns {
			b := parts.withRoom(size)
			b.things, b.keys = append(b.things, thing), append(b.keys, keys...)
		} else {
			things = append(things, thing)
		}
	}
	for _, b := range parts.all {
		c := p.newStep()
		names := []string{missName(p.at.Path)}
		for _, key := range b.keys {
			p.write(c, core.WritePut, key, p.before.Find(key).Value)
			names = append(names, dataNames(p.at.UUID, key)...)
		}
		things = append(things, withSteps(b.things, names, c)...)
	}
	return things
}

// issuedWithIndexes returns the key of each Issued entry, followed by that of its index entry if it has one.
func (p *entryPlan) issuedWithIndexes() (all [][]string) {
	isIndex := map[string]bool{}
	for _, key := range p.issued {
		keys := []string{key}
		if index := p.layout.Find(key).IndexOf(key, p.before.Find(key).Value); p.isLost(index) {
			keys, isIndex[index] = append(keys, index), true
		}
		all = append(all, keys)
	}
	return slices.DeleteFunc(all, func(keys []string) bool { return isIndex[keys[0]] })
}
