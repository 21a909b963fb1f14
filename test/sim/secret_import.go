package sim

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
)

// importSecret imports a version in, next to or far from the history of a secret.
func (g *generator) importSecret(p fsm.SecretPath) fsm.Command {
	s, _ := g.secrets().Table(p.UUID).Secret(p.Name)
	c := &fsm.ImportSecret{
		Caller: g.caller(), Path: p, Current: s.Current,
		Oldest:          pick(g, []uint64{0, s.Oldest, s.Oldest + 1, s.Current + 3}),
		MetadataVersion: uint64(g.r.IntN(3)), Created: pick(g, []token.Instant{0, 5}), Settings: g.settingsChange(0),
		Custom: pick(g, []fsm.CustomMetadata{{}, {Sealed: g.sealed(), Binding: g.bindings(1)}}),
	}
	if g.r.IntN(5) > 0 {
		c.Version = &fsm.ImportedVersion{
			Number:   pick(g, []uint64{max(s.Oldest, 1) - 1, s.Current, s.Current + 1, s.Current + 3}),
			Deletion: pick(g, []token.Instant{0, 7}), Destroyed: g.r.IntN(6) == 0,
		}
		if g.r.IntN(3) > 0 {
			c.Version.Sealed, c.Version.Binding = g.sealed(), g.bindings(1)
		}
	}
	return c
}

func (k *modelKV) importSecret(c *fsm.ImportSecret, at token.Instant) fsm.Code {
	present, oldest := k.secrets[c.Path.Name], max(c.Oldest, 1)
	if isFolder(c.Path.Name) || present.Current != c.Current || c.Version != nil && c.Version.Number < oldest {
		return fsm.Invalid
	}
	rows := slices.DeleteFunc(slices.Clone(present.rows), func(v kv.Version) bool {
		return v.Number == 0 || c.Version != nil && v.Number == c.Version.Number
	})
	if from := c.Version; from != nil {
		v := present.row(from.Number)
		if len(from.Sealed) > 0 || from.Destroyed {
			v.Sealed, v.Binding = string(from.Sealed), string(from.Binding)
		}
		if v.Destroyed = from.Destroyed || v.Sealed == ""; v.Destroyed {
			v.Sealed, v.Binding = "", ""
		}
		v.Number, v.Created, v.Deletion, v.Accessor, v.Actor = from.Number, at, from.Deletion, "", ""
		rows = append(rows, v)
		slices.SortFunc(rows, func(a, b kv.Version) int { return cmp.Compare(a.Number, b.Number) })
		if from.Number > max(oldest, present.Current+1) || from.Number+1 < present.Oldest {
			return fsm.Invalid
		}
	}
	s := modelSecret{Secret: kv.Secret{Created: cmp.Or(c.Created, at), Updated: at, MetadataVersion: c.MetadataVersion}}
	changeSettings(&s.Settings, c.Settings)
	if len(rows) > 0 {
		s.Current = rows[len(rows)-1].Number
		s.rows = slices.DeleteFunc(rows, func(v kv.Version) bool { return v.Number < min(oldest, s.Current) })
		if s.Oldest = s.rows[0].Number; s.Oldest == oldest {
			s.Oldest = c.Oldest
		}
	}
	if s.HasCustomMetadata = len(c.Custom.Sealed) > 0; s.HasCustomMetadata {
		s.rows = slices.Insert(s.rows, 0, kv.Version{
			Sealed: string(c.Custom.Sealed), Binding: string(c.Custom.Binding),
		})
	}
	k.secrets[c.Path.Name] = s
	return 0
}
