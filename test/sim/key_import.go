package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/token"
)

// importKeys imports new keys, and recent hashes whose tokens may be alive, dead or never imported.
func (g *generator) importKeys() fsm.Command {
	c := &fsm.ImportKeys{Revive: g.r.IntN(4) == 0,
		Template: fsm.CreateToken{Caller: g.caller(), Elevated: true, Token: token.Record{
			Type: token.Service, Path: "auth/token/create/keys", Role: "keys", Policies: []string{"a"},
			TTL: g.seconds(1, 60), TrackUsage: true,
		}}}
	for range 1 + g.r.IntN(4) {
		g.serial++
		key := fsm.ImportedKey{Hash: g.target(), Accessor: accessorOf(1<<32 + g.serial), DisplayName: "token"}
		if g.r.IntN(2) == 0 {
			g.count++
			key.Hash = hashOf(g.count)
		}
		if g.r.IntN(3) == 0 {
			key.Expires = g.m.at.Add(g.seconds(-5, 30))
		}
		c.Keys = append(c.Keys, key)
	}
	return c
}

// importKeys creates the keys one by one, until one is refused.
func (m *model) importKeys(c *fsm.ImportKeys, caller *modelToken) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	changed := false
	defer func() { m.quotas.keysDone = 0 }()
	for i, k := range c.Keys {
		m.quotas.keysDone = i
		if m.find(fsm.Target{Token: k.Hash}) != nil || k.Expires != 0 && k.Expires <= m.at ||
			m.imported[k.Hash] && !c.Revive {
			continue
		}
		create := c.Template
		create.Token.Hash, create.Token.Accessor, create.Token.DisplayName = k.Hash, k.Accessor, k.DisplayName
		if k.Expires != 0 {
			create.Token.TTL, create.Token.ExplicitMax = k.Expires.Sub(m.at), k.Expires.Sub(m.at)
		}
		if code, _ := m.apply(&create, caller); code != 0 && !changed {
			return code
		} else if code != 0 {
			break
		}
		m.imported[k.Hash], changed = true, true
	}
	return 0
}

func (m *model) compareImported(set imported.Set) error {
	for h := range m.imported {
		if !set.Has(imported.MarkOf(h)) {
			return fmt.Errorf("the import of %s is forgotten", h)
		}
	}
	if set.Len() != len(m.imported) {
		return fmt.Errorf("%d imported keys, want %d", set.Len(), len(m.imported))
	}
	return nil
}
