package revokedpath

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
)

func TestRevocationsOfATeamRevokeNothingElse(t *testing.T) {
	idOf := func(n int) namespace.ID { return namespace.ID(fmt.Sprintf("%016x", n)) }
	namespaces := namespace.Table{}.Put(namespace.Namespace{ID: idOf(0), Parent: namespace.Root, Path: "team/"})
	for i := 1; i <= 1024; i++ {
		namespaces = namespaces.Put(namespace.Namespace{ID: idOf(i), Parent: idOf(0), Path: fmt.Sprintf("team/c%d/", i)})
	}
	for name, home := range map[string]func(i int) namespace.ID{
		"spread over children": func(i int) namespace.ID { return idOf(1 + i%1024) },
		"in deleted children":  func(i int) namespace.ID { return idOf(2000 + i) },
	} {
		var table Table
		for i := range MaxEntries + 3 {
			prefix := home(i).Key(fmt.Sprint("auth/", i))
			if i < 100 {
				prefix = fmt.Sprint("auth/userpass/login/", i)
			}
			table.MakeRoom(namespaces)
			table.Add(Entry{Prefix: prefix, Version: Version{Index: uint64(i + 2)}})
		}
		if old := (Version{Index: 1}); table.Revokes("auth/userpass/login/amy", old) || !table.Revokes("auth/userpass/login/0", old) {
			t.Errorf("%s: the revocations of the root namespace have changed", name)
		}
	}
}
