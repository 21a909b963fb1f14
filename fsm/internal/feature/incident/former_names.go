package incident

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// FormerPaths returns what has stood for a path before its mounts moved, the latest first. It stops after more
// than MaxMoves results.
func (h History) FormerPaths(path string) []token.Move {
	places := []token.Move{{Path: path}}
	for _, c := range slices.Backward(h.moves.Values()) {
		for i, p := range places {
			if c.To == "" || p.At != 0 || len(places) > MaxMoves+1 {
				continue
			}
			if former, moved := movedPath(p.Path, c.To, c.From); moved && !core.IsAtOrBelow(former, p.Path) {
				places = append(places, token.Move{Path: former, Until: c.At + 1})
			}
			if core.IsAtOrBelow(p.Path, c.To) || core.IsAtOrBelow(p.Path, c.From) { // another mount was there before
				places[i].At = c.At
			}
		}
	}
	return places[1:]
}

// Vacancies returns the changes in which a mount has left a path, the oldest first. They are immutable.
func (h History) Vacancies(path string) (changes []*Change) {
	for _, c := range h.moves.Values() {
		if core.IsAtOrBelow(path, c.From) {
			changes = append(changes, c)
		}
	}
	return changes
}

// HasHadMount reports whether the key of a path overlaps a present or former mount. The history lacks
// disabled secrets engines, but their disabling has revoked their paths. A revoked path also stands for
// tokens that had no mount.
func HasHadMount(m *core.Machine, key string) bool {
	overlaps := func(other string) bool {
		other = strings.TrimSuffix(other, "/")
		return namespace.Of(other+"/") == namespace.Of(key+"/") && (core.IsAtOrBelow(key, other) || core.IsAtOrBelow(other, key))
	}
	ofMount := func(mt mount.Mount) bool { return overlaps(mt.Path) }
	if slices.ContainsFunc(m.Mounts.All(), ofMount) || slices.ContainsFunc(ordered.Values(m.Mounts.Disabled), ofMount) {
		return true
	}
	if slices.ContainsFunc(HistoryOf(m).moves.Values(), func(c *Change) bool { return overlaps(c.From) }) {
		return true
	}
	return slices.ContainsFunc(m.RevokedPaths.All(), func(e revokedpath.Entry) bool {
		name := namespace.NameOf(e.Prefix + "/")
		coversEveryMethod := name == "" || name == "/" || name == "auth/"
		return !coversEveryMethod && overlaps(e.Prefix)
	})
}

// Lineage is what a user's accounts have been known as.
type Lineage struct {
	// Owners are the deleted entities that had one of the accounts.
	Owners []string
	// Logins are those of the accounts under other entities, the latest first. The Mount of each is an accessor.
	Logins []token.LoginSet
}

// present stands for the Number of a change that has not happened.
const present = math.MaxUint64

// TraceAccounts follows accounts back through the entities that they have left, and through their former names
// there. With owners, the accounts stand for a person, to whom the credentials of a deleted entity belong, but
// not its other accounts. isStored tells the entities that an undo has returned.
func (h History) TraceAccounts(accounts []FormerAccount, owners []string, isStored func(entity string) bool) Lineage {
	t := tracer{
		accounts: map[identity.Account]uint64{}, logins: map[token.LoginSet]*Change{},
		owners: map[string]bool{}, methods: map[string]bool{},
	}
	for _, a := range accounts {
		t.accounts[a.digest()], t.methods[a.Accessor] = present, true
	}
	for _, id := range owners {
		t.owners[id] = true
	}
	for _, c := range slices.Backward(h.departures.Values()) {
		if t.concerns(c) {
			t.follow(c, len(owners) > 0 && c.Deleted && !isStored(c.Entities[0]))
		}
	}
	for l, c := range t.logins { // order: sorted below
		if l.Until = c.At + 1; !t.owners[l.Owner] {
			t.Logins = append(t.Logins, l)
		}
	}
	slices.SortFunc(t.Logins, func(a, b token.LoginSet) int {
		return cmp.Or(cmp.Compare(b.Until, a.Until), cmp.Compare(a.Mount, b.Mount), cmp.Compare(a.Owner, b.Owner))
	})
	return t.Lineage
}

// tracer is the state of TraceAccounts.
type tracer struct {
	Lineage
	accounts map[identity.Account]uint64 // up to which change each was the user's
	logins   map[token.LoginSet]*Change  // likewise, by accessor and entity
	owners   map[string]bool
	methods  map[string]bool // the accessors of the present accounts
}

func (a FormerAccount) digest() identity.Account {
	return identity.AccountAt(a.Accessor, a.Accessor, a.Name)
}

func (t *tracer) concerns(c *Change) bool {
	return slices.ContainsFunc(c.Accounts, func(a FormerAccount) bool { return t.wasOwn(a, c) })
}

// wasOwn reports whether an account was the user's when it left its entity.
func (t *tracer) wasOwn(a FormerAccount, c *Change) bool {
	return t.accounts[a.digest()] >= c.Number || slices.ContainsFunc(c.Entities, func(id string) bool {
		later := t.logins[token.LoginSet{Mount: a.Accessor, Owner: id}]
		renamed := t.owners[id] && t.methods[a.Accessor] && !c.Deleted
		return renamed || later != nil && later.Number >= c.Number
	})
}

func (t *tracer) follow(c *Change, asWhole bool) {
	for _, id := range c.Entities {
		if asWhole && !t.owners[id] {
			t.owners[id], t.Owners = true, append(t.Owners, id)
		}
	}
	for _, a := range c.Accounts {
		if key := a.digest(); t.wasOwn(a, c) {
			t.accounts[key] = max(t.accounts[key], c.Number)
			for _, id := range c.Entities {
				if l := (token.LoginSet{Mount: a.Accessor, Owner: id}); t.logins[l] == nil || t.logins[l].Number < c.Number {
					t.logins[l] = c
				}
			}
		}
	}
}

// LastAccounts returns the accounts that an entity had at its latest deletion.
func (h History) LastAccounts(entity string) []FormerAccount {
	for _, c := range slices.Backward(h.departures.Values()) {
		if c.Deleted && slices.Contains(c.Entities, entity) {
			return c.Accounts
		}
	}
	return nil
}

// Departures returns the changes in which accounts have left an entity, the oldest of each namespace first.
// They are immutable.
func (h History) Departures() []*Change { return h.departures.Values() }

// lostAccounts returns the further accounts that an incident for owners refuses: the last ones of a deleted first
// owner, and those that have left an owner and have had no entity since.
func lostAccounts(m *core.Machine, owners []string) (accounts []FormerAccount) {
	if len(owners) == 0 {
		return nil
	}
	if _, stored := m.Identities().OfToken(owners[0]); !stored {
		accounts = slices.Clone(HistoryOf(m).LastAccounts(owners[0]))
	}
	owners = slices.Sorted(slices.Values(owners))
	seen := map[identity.Account]bool{}
	for _, c := range slices.Backward(HistoryOf(m).Departures()) {
		_, named := slices.BinarySearch(owners, c.Entities[0])
		for _, a := range c.Accounts {
			key := a.digest()
			if named && !seen[key] {
				if _, taken := m.Identities().EntityByAlias(a.Accessor, a.Name); !taken {
					accounts = append(accounts, a)
				}
			}
			seen[key] = true
		}
	}
	return accounts
}

// MethodsAt returns the accessors of the mounts that have had a path, the oldest first.
func MethodsAt(m *core.Machine, path string) (accessors []string) {
	for _, c := range HistoryOf(m).Vacancies(path) {
		accessors = append(accessors, c.Accessor)
	}
	if mt, enabled := m.Mounts.Containing(path); enabled {
		accessors = append(accessors, mt.Accessor)
	}
	return accessors
}

// RelatedMethods returns an accessor, followed by those of the mounts that have shared a path with its mount, or with
// such a mount.
func RelatedMethods(m *core.Machine, accessor string) []string {
	paths, mounts := map[string][]string{}, map[string][]string{} // by accessor, and by path
	link := func(accessor, path string) {
		paths[accessor], mounts[path] = append(paths[accessor], path), append(mounts[path], accessor)
	}
	for _, c := range HistoryOf(m).moves.Values() {
		link(c.Accessor, c.From+"/")
	}
	for _, mt := range m.Mounts.All() {
		link(mt.Accessor, mt.Path)
	}
	related, seen := []string{accessor}, map[string]bool{accessor: true}
	for i := 0; i < len(related); i++ {
		for _, path := range paths[related[i]] {
			for _, other := range mounts[path] {
				if !seen[other] {
					related, seen[other] = append(related, other), true
				}
			}
			delete(mounts, path)
		}
	}
	return related
}
