package recovery

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// entryLoss is an object that a transaction of an engine has deleted. Only its storage.Layout tells what
// the entries mean.
//
// The deleted entries return together or not at all, and the edits of the transaction are taken back with
// them. The exception are the Issued entries, of which there can be any number: each is judged by itself.
type entryLoss struct {
	mount         mount.Mount
	layout        storage.Layout
	before, after storage.Store
	sets          []string          // see core.Transact.Sets
	issuers       []certificate.Row // those that the transaction has removed

	deleted, issued, edited, created []string // keys

	later    map[string]verdict // by key: deletedAgain, or alreadyBack
	accounts laterAccounts
	missed   missedEntries
}

func newEntryLoss(u *undoNotes, c core.Command) loss {
	t := transactionOf(c)
	l := &entryLoss{before: u.storage, sets: t.Sets, later: map[string]verdict{}, accounts: laterAccounts{}, missed: missedEntries{}}
	l.mount, _ = u.History.Mounts.Get(t.Mount)
	l.layout = core.LayoutOf(u.History.Mounts.Layouts, &l.mount)
	if c, ok := c.(*leases.ChangeCertificates); ok {
		for _, id := range c.RemovedIssuers {
			if r := leases.CertificatesOf(u.History).Table.Find(certificate.IssuerID(t.UUID, id)); r != nil {
				l.issuers = append(l.issuers, r.Row())
			}
		}
	}
	return l
}

func (l *entryLoss) settle(u *undoNotes) {
	l.after = u.History.Mounts.Storage(l.mount.UUID)
	l.before.Differences(l.after, func(key string, existed, exists bool) {
		switch {
		case !existed:
			l.created = append(l.created, key)
		case exists:
			l.edited = append(l.edited, key)
		case l.layout.Find(key).Issued:
			l.issued = append(l.issued, key)
		default:
			l.deleted = append(l.deleted, key)
		}
	})
}

func (l *entryLoss) isLost(key string) bool {
	return l.before.Find(key).Version != 0 && l.after.Find(key).Version == 0
}

// secondKey returns the key under which the engine deletes a missing entry by its name, or else key.
func (l *entryLoss) secondKey(key string) string {
	if o := l.layout.Find(key); o.NameField != "" {
		if name := storage.Field[string](l.before.Find(key).Value, o.NameField); name != "" {
			return o.Prefix + name
		}
	}
	return key
}

func (l *entryLoss) follow(u *undoNotes, c core.Command) {
	l.accounts.follow(u, &l.mount, c)
	if miss, ok := u.missIn(&l.mount, c); ok {
		l.missed.add(u, &l.mount, &miss)
	}
	t := transactionOf(c)
	if t == nil || t.UUID != l.mount.UUID {
		return
	}
	for _, r := range t.Reads { // a return reads the keys that it writes, also the staged ones
		e := u.History.Mounts.Storage(t.UUID).Find(r.Key)
		if r.Version == 0 && e.Version != 0 && l.isLost(r.Key) && bytes.Equal(e.Value, l.before.Find(r.Key).Value) {
			l.later[r.Key] = cmp.Or(l.later[r.Key], alreadyBack)
		}
	}
	if !u.Step.Undone {
		for _, w := range t.Writes {
			l.followWrite(u, t, &w)
		}
	}
}

func (l *entryLoss) followWrite(u *undoNotes, t *core.Transact, w *core.Write) {
	end := func(key string, _ storage.Entry) bool {
		l.later[key] = deletedAgain
		return true
	}
	switch o := l.layout.Find(w.Key); {
	case w.Kind == core.WriteDeletePrefix:
		l.before.Walk(w.Key, end)
	case o.NamesKey: // it may name other key material; the end of the lost one deletes further entries
	case w.Kind == core.WriteDelete && o.NameField != "":
		l.later[w.Key] = deletedAgain
		l.later[o.Prefix+storage.Field[string](u.storage.Find(w.Key).Value, o.NameField)] = deletedAgain
	case w.Kind == core.WriteDelete && l.isLost(w.Key) && o.Class != storage.Auxiliary:
		l.later[w.Key] = deletedAgain
	case o.Class == storage.Kept && slices.Contains(l.edited, w.Key) &&
		slices.ContainsFunc(t.Sets, func(field string) bool { return slices.Contains(l.sets, field) }):
		for _, key := range l.deleted { // such as a second trim, which finds nothing to delete
			l.later[key] = deletedAgain
		}
	}
}

// isObject reports whether operators know an entry as an object, unlike an index, a mark or a use.
func (l *entryLoss) isObject(key string) bool {
	o := l.layout.Find(key)
	return !o.Tombstone && !o.Issued &&
		slices.Contains([]storage.Class{storage.Definition, storage.Credential, storage.Revocation, storage.Kept}, o.Class)
}

func (l *entryLoss) isName(key string) bool { return l.layout.Find(key).NamesKey }

// things returns a thing for each of the keys that is an object. A name stands for all its key material.
func (l *entryLoss) things(v verdict, keys []string) (things []restore.Thing) {
	if i := slices.IndexFunc(keys, l.isName); i >= 0 {
		keys = keys[i : i+1]
	}
	for _, key := range keys {
		if l.isObject(key) {
			things = append(things, l.thing(v, key))
		}
	}
	return things
}

func (l *entryLoss) thing(v verdict, key string) restore.Thing {
	return v.on(entryKind(&l.mount, key), entryName(&l.mount, l.layout.Find(key), l.secondKey(key)))
}

func entryKind(mt *mount.Mount, key string) string {
	segment, _, _ := strings.Cut(strings.TrimPrefix(key, storage.KeptPrefix), "/")
	return mt.Type + "/" + segment
}

// entryName names an entry for the operator, by its path in the API if the layout has that.
func entryName(mt *mount.Mount, o storage.Object, key string) string {
	if name, ok := strings.CutPrefix(key, o.Prefix); ok {
		key = o.APIPath() + name
	}
	return mt.Path + strings.TrimPrefix(key, storage.KeptPrefix)
}

// judgeCredential judges an entry that has a deadline and an origin.
func judgeCredential(u *undoNotes, o storage.Object, key string, entry []byte) verdict {
	if o.SecretID == nil {
		return returns
	}
	s := o.SecretID(key[len(o.Prefix):], entry)
	if s.Expires != 0 && s.Expires <= u.History.Meta.At {
		return expired
	}
	return judgeOrigin(u, s.Trail)
}

// judgeOrigin ignores a mere containment: the credential returns, and is contained.
func judgeOrigin(u *undoNotes, t token.Trail) verdict {
	for _, l := range u.History.Tokens.ContainmentsOf(t) {
		if in, _ := incident.Of(u.History).Get(strings.TrimPrefix(l.Name, core.ContainmentPrefix)); in.EndedAt != 0 {
			return verdict{restore.AwayEnded, "The incident " + in.Name + " has ended its origin."}
		}
	}
	return returns
}

// laterAccounts has the outside accounts for which an object was created after a loss, in any mount of
// the same type. Grove has then changed their passwords. It cannot tell whether two servers are the same.
type laterAccounts map[string]bool

func (a laterAccounts) follow(u *undoNotes, mt *mount.Mount, c core.Command) {
	t := transactionOf(c)
	if t == nil || c.Kind() == KindReturnEntries || ordered.At(u.History.Mounts.Enabled, t.Mount).Type != mt.Type {
		return
	}
	for _, w := range t.Writes {
		o := core.LayoutOf(u.History.Mounts.Layouts, mt).Find(w.Key)
		if o.AccountField != "" && w.Kind == core.WritePut && u.storage.Find(w.Key).Version == 0 {
			a[storage.Field[string](w.Value, o.AccountField)] = true
		}
	}
}

func (a laterAccounts) judge(o storage.Object, entry []byte) verdict {
	if o.AccountField != "" && a[storage.Field[string](entry, o.AccountField)] {
		return verdict{restore.AwayUnknown, "Another role has changed the password of an account with that name since."}
	}
	return returns
}
