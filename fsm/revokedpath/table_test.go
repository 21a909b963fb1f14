package revokedpath

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// naive keeps all entries for ever.
type naive []Entry

func (n naive) revokes(path string, p Version) bool {
	return slices.ContainsFunc(n, func(b Entry) bool { return p.Before(b.Version) && below(path, b.Prefix) })
}

// below reports whether path is prefix, or lies below it.
func below(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (prefix == "" || rest == "" || rest[0] == '/')
}

// TestTableAgainstList compares a Table with a list of all entries.
func TestTableAgainstList(t *testing.T) {
	t.Parallel()
	paths := []string{"auth", "auth/ci", "auth/ci/login", "auth/cix", "auth/ci/login/bob", "sys", "authx/ci"}
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 1))
		var b Table
		var all naive
		for i := range 200 {
			p := Version{uint64(i / 100), uint64(i)}
			if r.IntN(4) == 0 {
				n := Entry{paths[r.IntN(len(paths))], p, token.Instant(i + 1)}
				b.Add(n)
				all = append(all, n)
				if err := b.Check(p); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			path, at := paths[r.IntN(len(paths))], Version{uint64(r.IntN(2)), uint64(r.IntN(i + 1))}
			if got, want := b.Revokes(path, at), all.revokes(path, at); got != want {
				t.Fatalf("seed %d step %d: %q of %v revoked %v, want %v, by %+v", seed, i, path, at, got, want, b.All())
			}
		}
		var back Table
		for _, x := range b.All() {
			if err := back.Restore(x); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(back.All(), b.All()) || back.Check(Version{1, 200}) != nil {
			t.Errorf("seed %d: restored as %+v, want %+v", seed, back.All(), b.All())
		}
	}
}

// TestFull checks that merging the entries of a full table never revives a token.
func TestFull(t *testing.T) {
	t.Parallel()
	var b Table
	for i := range MaxEntries {
		b.put(Entry{fmt.Sprintf("auth/m%d", i), Version{0, uint64(i + 1)}, 1})
	}
	before := b
	b.Add(Entry{"auth/last", Version{0, MaxEntries + 1}, 1})
	if err := b.Check(Version{0, MaxEntries + 1}); err != nil || b.Len() != MaxEntries {
		t.Fatalf("%d entries, %v, want %d", b.Len(), err, MaxEntries)
	}
	for _, c := range []struct {
		path string
		at   uint64
		want bool
	}{
		{"auth/m0", 0, true}, {"auth/m1", 1, true}, {"auth/other", 1, true}, {"auth/other", 2, false}, {"auth/m5/x", 5, true},
		{"auth/m5/x", 6, false}, {"auth/last", MaxEntries, true}, {"auth/last", MaxEntries + 1, false},
	} {
		if got := b.Revokes(c.path, Version{0, c.at}); got != c.want {
			t.Errorf("%s of %d revoked %v, want %v", c.path, c.at, got, c.want)
		}
	}
	if before.Len() != MaxEntries || before.Revokes("auth/other", Version{0, 1}) {
		t.Error("a copy was changed")
	}
}

// TestRetention checks that entries expire after Retention, and that overlong prefixes are ignored.
func TestRetention(t *testing.T) {
	t.Parallel()
	var b Table
	b.Add(Entry{"a", Version{0, 1}, 1})
	b.Add(Entry{strings.Repeat("x", MaxPath+1), Version{0, 2}, 2})
	if b.Len() != 1 {
		t.Errorf("%d entries, want 1", b.Len())
	}
	b.Add(Entry{"b", Version{0, 3}, token.Instant(1).Add(Retention)})
	if b.Len() != 1 || b.All()[0].Prefix != "b" {
		t.Errorf("entries %+v, want that of b", b.All())
	}
}

// TestCheck checks that Check and Restore detect invalid entries.
func TestCheck(t *testing.T) {
	t.Parallel()
	for name, entries := range map[string][]Entry{
		"after the state": {{"a", Version{0, 9}, 1}},
		"a slash":         {{"a/", Version{0, 1}, 1}},
		"too long":        {{strings.Repeat("x", MaxPath+1), Version{0, 1}, 1}},
	} {
		var b Table
		b.put(entries[0])
		if b.Check(Version{0, 5}) == nil {
			t.Errorf("%s: not found", name)
		}
	}
	var b Table
	if b.Restore(Entry{"a", Version{0, 2}, 1}) != nil || b.Restore(Entry{"b", Version{0, 1}, 1}) == nil || b.Restore(Entry{"a", Version{0, 3}, 1}) == nil {
		t.Error("restored out of order, or twice")
	}
}

// TestMergeLargestMount checks that many revocations at one mount do not affect other
// mounts.
func TestMergeLargestMount(t *testing.T) {
	t.Parallel()
	var b Table
	at := uint64(0)
	add := func(prefix string) {
		at++
		b.MergeLargestMount()
		b.Add(Entry{prefix, Version{0, at}, 1})
	}
	add("auth/victim/old")
	entries := 3 * MaxEntries
	if testing.Short() {
		entries = MaxEntries + 10
	}
	for i := range entries {
		add(fmt.Sprint("auth/mine/", i))
	}
	if err := b.Check(Version{0, at}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"auth/victim/login": false, "auth/victim/old/x": true, "auth/mine/0": true, "auth/mine/other": true} {
		if got := b.Revokes(path, Version{}); got != want {
			t.Errorf("%s revoked %v, want %v", path, got, want)
		}
	}
}
