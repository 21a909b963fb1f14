package identity

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
)

func numberedMount(i int) string { return fmt.Sprintf("auth_jwt_%08x", i) }

// entityWithAliases makes an entity that is called "alice" at each mount with an even number.
func (f *fixture) entityWithAliases(count int) (entity ID, aliases []ID) {
	entity = f.entity()
	aliases = make([]ID, count)
	for _, i := range rand.New(f.random).Perm(count) {
		aliases[i] = f.alias(entity, numberedMount(2*i), "alice")
	}
	return entity, aliases
}

func bytesAllocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestAliasesAreFoundWhileTheirListShrinks(t *testing.T) {
	f := newFixture(t)
	const count = 100
	entity, aliases := f.entityWithAliases(count)
	for deleted, id := range aliases {
		for i := range 2 * count {
			e, got := f.EntityByAlias(numberedMount(i), "alice")
			if want := i%2 == 0 && i/2 >= deleted; got != want || (got && e.ID != entity) {
				t.Fatalf("mount %d after %d deletions: got %s (found: %v), want found: %v", i, deleted, e.ID, got, want)
			}
		}
		f.must(f.restored().Check(f.epoch))
		f.DeleteAlias(id, f.stamp())
		f.must(f.Check(f.epoch))
	}
	if len(f.aliasOffsets) != 0 {
		t.Errorf("got offsets for %d entities, want none", len(f.aliasOffsets))
	}
}

// A search that reads the list from its start ends at a damaged first alias.
func TestFindingTheLastAliasSkipsTheFirst(t *testing.T) {
	f := newFixture(t)
	id, _ := f.entityWithAliases(100)
	e, at := f.findID(id)
	e.Aliases = e.Aliases[:len(id)] + "\xff\xff\xff" + e.Aliases[len(id)+3:]
	f.records.set(at, record{encoded: string(e.encode(nil))})
	if _, found := f.EntityByAlias(numberedMount(198), "alice"); !found {
		t.Error("the search has read the first of 100 aliases, want a binary search")
	}
}

func TestMergePacksTheTargetOnce(t *testing.T) {
	f := newFixture(t)
	to, _ := f.entityWithAliases(300)
	merge := func(sources int) uint64 {
		c := &Merge{To: to}
		for range sources {
			c.From = append(c.From, f.entity())
		}
		return bytesAllocatedBy(func() { f.must(f.Merge(c, f.stamp())) })
	}
	if one, many := merge(1), merge(MaxMergeSources); many > 2*one {
		t.Errorf("got %d bytes for one source and %d for %d, want at most twice as many", one, many, MaxMergeSources)
	}
	f.must(f.restored().Check(f.epoch))
}

func BenchmarkFillEntityWithAliases(b *testing.B) {
	for _, count := range []int{1024, 2048, maxAliases} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				newFixture(b).entityWithAliases(count)
			}
		})
	}
}

func BenchmarkFillEntityBySingleMerges(b *testing.B) {
	for _, count := range []int{1024, 2048, 4096, maxMerged} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				f := newFixture(b)
				to := f.entity()
				for range count {
					f.must(f.Merge(&Merge{To: to, From: []ID{f.entity()}}, f.stamp()))
				}
			}
		})
	}
}

// Check compares the index, the offsets and the footprint with those of the whole entity.
func TestKeysFollowRandomChangesOfLongLists(t *testing.T) {
	f := newFixture(t)
	random := rand.New(f.random)
	id, _ := f.entityWithAliases(40)
	texts := []Pairs{"", "", PackPairs(map[string]string{"k": "v"}), PackPairs(map[string]string{"k": aliasExtension})}
	for range 2000 {
		e, _ := f.Entity(id)
		for range random.IntN(3) {
			mount := numberedMount(random.IntN(60))
			a, exists := e.Aliases.On(mount)
			switch {
			case !exists:
				e.Aliases = e.Aliases.with(Alias{ID: f.id(), Mount: mount, Name: "alice"})
			case random.IntN(2) == 0:
				f.dropAlias(&e, mount)
			default:
				a.Name = []string{"alice", "carol"}[random.IntN(2)]
				a.Custom, a.LoginCustom = texts[random.IntN(len(texts))], texts[random.IntN(len(texts))]
				e.Aliases = e.Aliases.with(a)
			}
		}
		if random.IntN(20) == 0 {
			e.Merged = e.Merged.with(f.id(), f.id())
		}
		f.put(&e)
		f.must(f.Check(f.epoch))
	}
}
