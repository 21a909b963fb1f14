package identity

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

const (
	userpass = "auth_userpass_0a1b2c3d"
	jwt      = "auth_jwt_0a1b2c3d"
)

// fixture is a store under test with a source of IDs.
type fixture struct {
	testing.TB
	*Store
	random *rand.ChaCha8
	epoch  uint64
}

func newFixture(t testing.TB) *fixture {
	return &fixture{TB: t, Store: NewStore(), random: rand.NewChaCha8([32]byte{})}
}

func (f *fixture) id() ID {
	id, _ := NewID(f.random)
	return id
}

func (f *fixture) stamp() Stamp {
	f.epoch++
	return Stamp{At: token.Instant(f.epoch), Epoch: f.epoch}
}

func (f *fixture) must(err error) {
	if err != nil {
		f.Helper()
		f.Fatal(err)
	}
}

func (f *fixture) entity(policies ...string) ID {
	c := &EntityChange{ID: f.id(), Create: true, Policies: &policies}
	f.must(f.PutEntity(c, f.stamp()))
	return c.ID
}

func (f *fixture) alias(entity ID, mount, name string) ID {
	c := &AliasChange{ID: f.id(), Create: true, Entity: entity, Mount: mount, Name: name}
	f.must(f.PutAlias(c, f.stamp()))
	return c.ID
}

func (f *fixture) group(policy string, members []ID, subgroups ...ID) ID {
	c := &GroupChange{ID: f.id(), Create: true, Policies: &[]string{policy}, Members: &members, Subgroups: &subgroups}
	f.must(f.PutGroup(c, f.stamp()))
	return c.ID
}

// external makes a group whose alias and policy have the given name.
func (f *fixture) external(mount, name string) *GroupAliasChange {
	c := &GroupAliasChange{ID: f.id(), Create: true, Mount: mount, Name: name, Group: f.id(), CreateGroup: true, Key: f.id()}
	f.must(f.PutGroupAlias(c, f.stamp()))
	f.must(f.PutGroup(&GroupChange{ID: c.Group, Policies: &[]string{name}}, f.stamp()))
	return c
}

func (f *fixture) login(mount, name string, groups ...string) ID {
	stamp := f.stamp()
	o := f.Preview(&Claim{Mount: mount, Name: name, Groups: groups, Entity: f.id(), NewAlias: f.id()}, stamp.At)
	f.RecordLogin(&o, stamp)
	return o.Entity.ID
}

func (f *fixture) wantPolicies(id ID, want ...string) {
	f.Helper()
	f.must(f.Check(f.epoch))
	e, ok := f.OfToken(id.String())
	if got := f.Policies(&e); !ok || !slices.Equal(got, want) {
		f.Errorf("got the policies %q (entity found: %v), want %q", got, ok, want)
	}
}

// rows returns the whole state in a comparable form.
func rows(z *Frozen) []any {
	return []any{slices.Collect(z.Groups), slices.Collect(z.EntityRows), slices.Collect(z.RetiredIDs), z.KeyDropped()}
}

func (f *fixture) restored() *Store {
	z, s := f.Freeze(), NewStore()
	for g := range z.Groups {
		f.must(s.RestoreGroup(g))
	}
	for row := range z.EntityRows {
		f.must(s.RestoreEntity(row))
	}
	for id := range z.RetiredIDs {
		f.must(s.RestoreRetiredID(id))
	}
	s.RestoreKeyDropped(z.KeyDropped())
	return s
}

func TestIDText(t *testing.T) {
	id := newFixture(t).id()
	if got, ok := ParseID(id.String()); !ok || got != id || !id.isRandom() {
		t.Errorf("%s: got %s, %v, want the same random ID", id, got, ok)
	}
	for _, bad := range []string{"", id.String()[1:], strings.ToUpper(id.String()), strings.ReplaceAll(id.String(), "-", "0"), "g" + id.String()[1:]} {
		if _, ok := ParseID(bad); ok {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestCaseOfAliasesFollowsTheLoginMethod(t *testing.T) {
	f := newFixture(t)
	if f.login(jwt, "Bob") == f.login(jwt, "bob") {
		t.Error("the JWT subjects Bob and bob share an entity")
	}
	if f.login(userpass, "Bob") != f.login(userpass, "bob") {
		t.Error("the userpass users Bob and bob have two entities")
	}
}

func TestPoliciesComeFromAllGroupsAbove(t *testing.T) {
	f := newFixture(t)
	e := f.entity("own", "a")
	direct := f.group("a", []ID{e}, f.group("below", nil))
	left, right := f.group("left", nil, direct), f.group("right", nil, direct)
	top := f.group("top", nil, left, right)
	f.wantPolicies(e, "a", "left", "own", "right", "top")
	f.DeleteGroup(left, f.stamp())
	f.wantPolicies(e, "a", "own", "right", "top")
	for range 2 * searchedGroups {
		top = f.group("top", nil, top, direct)
	}
	if entity, _ := f.Entity(e); len(f.Groups(&entity)) != 3+2*searchedGroups {
		t.Errorf("got %d groups, want each of the %d once", len(f.Groups(&entity)), 3+2*searchedGroups)
	}
	f.DeleteGroup(direct, f.stamp())
	f.wantPolicies(e, "a", "own")
}

func TestExternalMembershipEndsWithItsCause(t *testing.T) {
	for name, end := range map[string]func(f *fixture, group GroupAliasChange, alias AliasChange){
		"login without the group": func(f *fixture, _ GroupAliasChange, _ AliasChange) { f.login(jwt, "bob") },
		"group alias deleted":     func(f *fixture, g GroupAliasChange, _ AliasChange) { f.DeleteGroupAlias(g.ID, f.stamp()) },
		"group alias renamed": func(f *fixture, g GroupAliasChange, _ AliasChange) {
			g.Create, g.CreateGroup, g.Name, g.Key = false, false, "sre", f.id()
			f.must(f.PutGroupAlias(&g, f.stamp()))
		},
		"mount disabled": func(f *fixture, _ GroupAliasChange, _ AliasChange) { f.RemoveMount(jwt, f.stamp()) },
		"alias deleted":  func(f *fixture, _ GroupAliasChange, a AliasChange) { f.DeleteAlias(a.ID, f.stamp()) },
		"alias renamed": func(f *fixture, _ GroupAliasChange, a AliasChange) {
			a.Name = "amy"
			f.must(f.PutAlias(&a, f.stamp()))
		},
		"alias moved": func(f *fixture, _ GroupAliasChange, a AliasChange) {
			a.Entity = f.entity()
			f.must(f.PutAlias(&a, f.stamp()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			bob, ops := f.entity(), f.external(jwt, "ops")
			alias := f.alias(bob, jwt, "bob")
			f.alias(bob, userpass, "bob")
			f.external(userpass, "other")
			f.login(jwt, "bob", "ops", "other")
			f.login(userpass, "bob", "other")
			f.wantPolicies(bob, "ops", "other")
			end(f, *ops, AliasChange{ID: alias, Entity: bob, Mount: jwt, Name: "bob"})
			f.wantPolicies(bob, "other")
			if n := f.MemberCount(f.Group(ops.Group)); n != 0 {
				t.Errorf("the group still has %d members", n)
			}
		})
	}
}

func TestMerge(t *testing.T) {
	f := newFixture(t)
	to, from := f.entity("to"), f.entity("from")
	dropped, kept := f.alias(to, jwt, "bob"), f.alias(from, jwt, "robert")
	f.group("group", []ID{from})
	f.must(f.PutEntity(&EntityChange{ID: from, Disabled: new(true)}, f.stamp()))
	if err := f.Merge(&Merge{To: to, From: []ID{from}}, f.stamp()); err == nil || !strings.Contains(err.Error(), "conflicting_alias_ids_to_keep") {
		t.Fatalf("two aliases for one mount: got %v, want a refusal", err)
	}
	f.must(f.Merge(&Merge{To: to, From: []ID{from, from}, Keep: []ID{kept}}, f.stamp()))
	f.wantPolicies(from, "group", "to")
	_, hasDropped := f.EntityByAliasID(dropped)
	if e, _ := f.EntityByAlias(jwt, "robert"); e.ID != to || hasDropped || f.Len() != 1 || f.Standing(from.String()) != Disabled {
		t.Errorf("got %+v of %d entities, want one disabled entity with the kept alias", e, f.Len())
	}
	if f.DeleteEntity(from) || !f.DeleteEntity(to) || f.Standing(from.String()) != Deleted {
		t.Error("want the merged ID to end with its entity, and only with that")
	}
}

// TestRandomWrites checks that every write keeps the invariants, that a refused one changes nothing,
// and that frozen copies and restored stores are exact.
func TestRandomWrites(t *testing.T) {
	f := newFixture(t)
	r := rand.New(f.random)
	var entities, aliases, groups, groupAliases []ID
	pick := func(ids *[]ID, create bool) ID {
		if create || len(*ids) == 0 {
			*ids = append(*ids, f.id())
			return (*ids)[len(*ids)-1]
		}
		return (*ids)[max(0, len(*ids)-1-r.IntN(12))]
	}
	some := func(ids *[]ID) *[]ID { return new([]ID{pick(ids, false), pick(ids, false)}[:r.IntN(3)]) }
	refused := 0
	for i := range 1500 {
		before := f.Freeze()
		want := rows(before)
		name, mount, create := fmt.Sprintf("%c%d", "nN"[r.IntN(2)], r.IntN(12)), []string{jwt, userpass}[r.IntN(2)], r.IntN(3) == 0
		var err error
		switch r.IntN(10) {
		case 0:
			err = f.PutEntity(&EntityChange{ID: pick(&entities, create), Create: create, Name: &name}, f.stamp())
		case 1:
			err = f.PutAlias(&AliasChange{ID: pick(&aliases, create), Create: create, Entity: pick(&entities, false), Mount: mount, Name: name}, f.stamp())
		case 2, 3:
			err = f.PutGroup(&GroupChange{ID: pick(&groups, create), Create: create, Members: some(&entities), Subgroups: some(&groups)}, f.stamp())
		case 4:
			fresh := r.IntN(2) == 0
			err = f.PutGroupAlias(&GroupAliasChange{ID: pick(&groupAliases, create), Create: create, Group: pick(&groups, fresh), CreateGroup: fresh, Mount: mount, Name: name, Key: f.id()}, f.stamp())
		case 5:
			err = f.Merge(&Merge{To: pick(&entities, false), From: *some(&entities), Keep: *some(&aliases)}, f.stamp())
		case 6:
			f.DeleteEntity(pick(&entities, false))
			f.DeleteAlias(pick(&aliases, false), f.stamp())
		case 7:
			f.DeleteGroup(pick(&groups, false), f.stamp())
		default:
			entities = append(entities, f.login(mount, name, name, "n1", "n2"))
		}
		f.must(f.Check(f.epoch))
		if !reflect.DeepEqual(rows(before), want) || err != nil && !reflect.DeepEqual(rows(f.Freeze()), want) {
			t.Fatalf("write %d (%v) changed a frozen copy, or the state in spite of its refusal", i, err)
		}
		if err != nil {
			refused++
		}
		if i%50 == 0 {
			s := f.restored()
			if s.entityBytes != f.entityBytes || !reflect.DeepEqual(rows(s.Freeze()), rows(f.Freeze())) {
				t.Fatalf("the restored store differs after write %d", i)
			}
			f.Store = s
		}
	}
	if refused < 100 || refused > 900 {
		t.Errorf("%d writes were refused, want a mix", refused)
	}
}

func TestIndexSurvivesGrowthAndShrinking(t *testing.T) {
	var x index
	r := rand.New(rand.NewPCG(1, 2))
	hashes := make([]uint64, 3000)
	for i := range hashes {
		hashes[i] = uint64(r.Uint32N(5000)) // one shard, with collisions
		x.add(hashes[i], slot(i+1))
	}
	for removed := range hashes {
		x.remove(hashes[removed], slot(removed+1))
		for i := removed % 50; i < len(hashes); i += 50 {
			if found := x.find(hashes[i], func(s slot) bool { return s == slot(i+1) }) != 0; found != (i > removed) {
				t.Fatalf("after %d removals, entry %d found: %v", removed+1, i, found)
			}
		}
	}
	if cells := len(x.shards[0].cells); cells != minShardCells {
		t.Errorf("the empty shard has %d cells, want %d", cells, minShardCells)
	}
}

// populate adds n entities with two aliases and one of n/100 groups each, and returns their IDs.
func (f *fixture) populate(n int) (ids []ID) {
	for i := range n / 100 {
		f.external(jwt, fmt.Sprint("group-", i))
	}
	for i := range n {
		stamp := f.stamp()
		o := f.Preview(&Claim{
			Mount: jwt, Name: fmt.Sprintf("user-%07d@example.com", i), Metadata: map[string]string{"role": "staff", "team": "payments"},
			Groups: []string{fmt.Sprint("group-", i/100)}, Entity: f.id(), NewAlias: f.id(),
		}, stamp.At)
		f.RecordLogin(&o, stamp)
		f.alias(o.Entity.ID, "auth_approle_0a1b2c3d", f.id().String())
		ids = append(ids, o.Entity.ID)
	}
	return ids
}

func liveHeap() int {
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	return int(s.HeapAlloc)
}

// The size is one at which the index has just doubled. The test is not parallel, because it measures
// the heap.
func TestMemoryOfAnEntity(t *testing.T) {
	const n, most = 17_000, 600
	f, before := newFixture(t), liveHeap()
	f.populate(n)
	heap := (liveHeap() - before) / n
	entities, groups := f.Footprint()
	counted := (entities + groups) / n
	t.Logf("an entity with two aliases and a group takes %d bytes, and counts as %d", heap, counted)
	if max(heap, counted) > most || counted < heap*9/10 {
		t.Errorf("got %d bytes an entity, counted as %d, want at most %d and about the same", heap, counted, most)
	}
}

func TestRequestsAllocateOnlyTheirPolicies(t *testing.T) {
	f := newFixture(t)
	id, own := f.populate(100)[0].String(), []string{"default"}
	got := testing.AllocsPerRun(100, func() {
		e, _ := f.OfToken(id)
		if f.Standing(id) != Active || len(f.AddPolicies(own, &e)) != 2 {
			t.Fatal("want an active entity with one policy")
		}
	})
	if got > 1 {
		t.Errorf("got %v allocations, want 1", got)
	}
}

func BenchmarkPoliciesOfToken(b *testing.B) {
	f := newFixture(b)
	var ids []string
	for _, id := range f.populate(1_000_000) {
		ids = append(ids, id.String())
	}
	for i := 0; b.Loop(); i += 7919 {
		e, _ := f.OfToken(ids[i%len(ids)])
		f.Policies(&e)
	}
}

func FuzzEntityRow(f *testing.F) {
	seed := newFixture(f)
	seed.populate(100)
	f.Add(slices.Collect(seed.Freeze().EntityRows)[0].Encoded)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, encoded []byte) {
		s := NewStore()
		if s.RestoreEntity(EntityRow{Encoded: encoded}) != nil {
			return
		}
		got := slices.Collect(s.Freeze().EntityRows)
		if err := s.Check(1<<64 - 1); err != nil || len(got) != 1 || !slices.Equal(got[0].Encoded, encoded) {
			t.Errorf("got %x, %v, want the accepted row %x", got, err, encoded)
		}
	})
}
