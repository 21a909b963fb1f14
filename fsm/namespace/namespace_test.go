package namespace

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/ordered"
)

const red, blue ID = "00000000000000aa", "00000000000000bb"

// FuzzKeys verifies that no name leads into another namespace.
func FuzzKeys(f *testing.F) {
	for _, name := range []string{"", "app", "../x/app", "/", Mark, blue.Key("app"), Mark + "root/app", Mark + string(red)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if got, ok := red.Name(red.Key(name)); !ok || got != name {
			t.Errorf("the name of the key of %q is %q, %t", name, got, ok)
		}
		if key := red.Key(name); blue.Owns(key) || Root.Owns(key) {
			t.Errorf("another namespace owns %q", key)
		}
		if key := Root.Key(name); red.Owns(key) || blue.Owns(key) {
			t.Errorf("the root namespace's name %q has the key %q of another one", name, key)
		}
		if prefix := name; Root.Qualify(&prefix) && prefix != "" && strings.HasPrefix(red.Key("a"), prefix+"/") {
			t.Errorf("the root namespace may revoke the prefix %q, which covers another one", name)
		}
		if key := red.Key(name); strings.HasPrefix(blue.Key("a"), key) || strings.HasPrefix(key, blue.Prefix()) {
			t.Errorf("a scan at %q meets the keys of another namespace", key)
		}
		if kept := name; Root.Qualify(&kept) && (kept != name || Of(kept) != Root) {
			t.Errorf("the root namespace may store %q as %q", name, kept)
		}
	})
}

func TestZeroIDIsRefused(t *testing.T) {
	for name, use := range map[string]func(){"Key": func() { ID("").Key("a") }, "Owns": func() { ID("").Owns("a") }} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("the zero ID was accepted")
				}
			}()
			use()
		})
	}
}

func TestEntriesAreThoseOfOneNamespace(t *testing.T) {
	var table ordered.Tree[int]
	for _, key := range []string{"-a", "/a", "a", red.Key("a"), red.Key("b"), blue.Key("c")} {
		table = ordered.Put(table, key, 0, 0)
	}
	for id, want := range map[ID][]string{Root: {"-a", "/a", "a"}, red: {"a", "b"}, blue: {"c"}, All: ordered.Keys(table)} {
		if got := slices.Sorted(maps.Keys(maps.Collect(Entries(table, id)))); !slices.Equal(got, want) {
			t.Errorf("entries of %s: got %q, want %q", id, got, want)
		}
	}
}

func TestPathOfADeletedNamespaceIsFree(t *testing.T) {
	old := Namespace{ID: red, Parent: Root, Path: "team/", Deleted: true}
	table := Table{}.Put(Namespace{ID: blue, Parent: Root, Path: "team/"}).Put(old) // the order of a snapshot may be this
	if err := table.Check(); err != nil {
		t.Fatal(err)
	}
	if n, rest := table.Descend(RootNamespace(), "team/kv/a"); n.ID != blue || rest != "kv/a" || table.Get(red) != nil {
		t.Errorf("got %s and %q, want the new namespace and kv/a", n.ID, rest)
	}
	if n := table.Remove(red).NextDeleted(); n != nil {
		t.Errorf("%s is still being deleted", n.ID)
	}
}
