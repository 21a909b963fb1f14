package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// cubbyholeCommand makes a command that changes the caller's cubbyhole.
func (g *generator) cubbyholeCommand() fsm.Command {
	c, path := g.caller(), []string{"a", "b", "d/e", "bad/"}[g.r.IntN(4)]
	if g.r.IntN(4) == 0 {
		return &fsm.DeleteCubbyhole{Caller: c, Path: path}
	}
	n := g.m.tokens[c.Token]
	replaces := n != nil && n.cubbyhole[path] != ""
	if g.r.IntN(10) == 0 {
		replaces = !replaces
	}
	return &fsm.WriteCubbyhole{Caller: c, Path: path, Value: fmt.Append(nil, "v", g.r.IntN(100)), Replaces: replaces}
}

// applyCubbyhole applies a command made by cubbyholeCommand.
func (n *modelToken) applyCubbyhole(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.WriteCubbyhole:
		if c.Path == "bad/" {
			return fsm.Invalid
		}
		if n.cubbyhole == nil {
			n.cubbyhole = map[string]string{}
		}
		n.cubbyhole[c.Path] = string(c.Value)
	case *fsm.DeleteCubbyhole:
		delete(n.cubbyhole, c.Path)
	}
	return 0
}

// staleCubbyhole reports whether a write was authorized as a create but is an update, or vice
// versa.
func staleCubbyhole(c fsm.Command, n *modelToken) bool {
	w, ok := c.(*fsm.WriteCubbyhole)
	return ok && (n.cubbyhole[w.Path] != "") != w.Replaces
}

// compareCubbyhole checks the cubbyhole of a token against the model.
func compareCubbyhole(m *fsm.Machine, h token.Hash, n *modelToken, alive bool, at token.Instant) error {
	held, found := m.CubbyholeStore().Get(h, at)
	if found != alive || (alive && held.Len() != len(n.cubbyhole)) || (!alive && held.Len() > 0) {
		return fmt.Errorf("cubbyhole of %s: found %v, %d entries, want %v and %d",
			h, found, held.Len(), alive, len(n.cubbyhole))
	}
	var mismatch error
	held.Walk("", func(path string, e storage.Entry) bool {
		if n.cubbyhole[path] != string(e.Value) {
			mismatch = fmt.Errorf("cubbyhole of %s has %q at %s, want %q", h, e.Value, path, n.cubbyhole[path])
		}
		return mismatch == nil
	})
	return mismatch
}
