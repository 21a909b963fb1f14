package core_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

func TestCreationsOfOneEntryKeepTheirNamespaces(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	red, blue := createNamespace(b, namespace.Root, 1, "red"), createNamespace(b, namespace.Root, 2, "blue")
	var commands []core.Command
	homes := map[token.Hash]namespace.ID{}
	for _, id := range []namespace.ID{red, namespace.Root, blue, red} {
		c := b.CreateCommand(b.Root, func(r *token.Record) { r.Path = id.Key(r.Path) })
		c.Elevated = true
		homes[c.Token.Hash] = id
		if id == namespace.Root {
			commands = append(commands, c)
		} else {
			commands = append(commands, b.InNamespace(id, c))
		}
	}
	b.ApplyEntry(commands...)
	for h, want := range homes {
		if rec, alive := b.M.Lookup(h, b.At); !alive || rec.Namespace() != want {
			t.Errorf("got alive %t in %q, want a live token in %q", alive, rec.Namespace(), want)
		}
	}
}
