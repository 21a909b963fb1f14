package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

var (
	kvPaths     = []string{"kv-a/", "kv-a/", "kv-a/", "kv-b/"}
	secretNames = []string{"a", "a", "a/b", "a/b", "a/c/d", "b/b", "a/"}
	selections  = []string{"", "a/", "a/", "a/c/", "b/", "c/", "a", "c"}
)

func pick[T any](g *generator, from []T) T { return from[g.r.IntN(len(from))] }

func (g *generator) secretPath(names []string) fsm.SecretPath {
	path := pick(g, kvPaths)
	return fsm.SecretPath{Mount: path, UUID: g.m.mounts.uuid[path], Name: pick(g, names)}
}

// secretCommand makes a command about KV mounts and their secrets. It is built from the state before
// the entry, as a proposer's is, so an earlier command of the entry can overtake it.
func (g *generator) secretCommand() fsm.Command {
	p := g.secretPath(secretNames)
	switch n := g.r.IntN(60); {
	case p.UUID == "":
		g.serial++
		uuid := fmt.Sprintf("kv%d", g.serial)
		return &fsm.EnableMount{
			Caller: g.caller(),
			Mount:  mount.Mount{Path: p.Mount, Type: fsm.SecretsMountType, UUID: uuid, Accessor: uuid},
		}
	case n < 1:
		return pick(g, []fsm.Command{
			&fsm.DisableMount{Caller: g.caller(), Path: p.Mount},
			&fsm.MoveMount{Caller: g.caller(), From: p.Mount, To: "kv-b/"},
		})
	case n < 4:
		return &fsm.ConfigureSecrets{Caller: g.caller(), Path: p, Settings: g.settingsChange(-time.Second)}
	case n < 10:
		return g.putSecretMetadata(p)
	case n < 18:
		versions := pick(g, [][]uint64{nil, {1}, {3, 2, 2}, {0, 4}})
		return &fsm.ChangeSecretVersions{
			Caller: g.caller(), Path: p, Action: pick(g, []kv.Action{kv.Delete, kv.Undelete, kv.Destroy}),
			Versions: versions,
		}
	case n < 19:
		return &fsm.DeleteSecret{Caller: g.caller(), Path: p}
	case n < 28:
		return g.folderCommand(n < 21)
	case n < 34:
		return g.importSecret(p)
	}
	return g.writeSecret(p)
}

func (g *generator) settingsChange(deleteAfter time.Duration) (c kv.SettingsChange) {
	if g.r.IntN(2) == 0 {
		c.MaxVersions = new(uint32(g.r.IntN(4)))
	}
	if g.r.IntN(2) == 0 {
		c.DeleteAfter = new(pick(g, []time.Duration{0, deleteAfter, g.seconds(1, 60)}))
	}
	if g.r.IntN(2) == 0 {
		c.CASRequired = new(g.r.IntN(4) == 0)
	}
	return c
}

// bindings returns n bindings that no other value has.
func (g *generator) bindings(n int) (b []byte) {
	for range n {
		b = fmt.Appendf(b, "%016x", g.r.Uint64())
	}
	return b
}

// sealed returns a value that lies inside or outside its page.
func (g *generator) sealed() []byte {
	return []byte(strings.Repeat(fmt.Sprint(g.r.IntN(10)), pick(g, []int{1, 1, 700, 1100})))
}

func (g *generator) writeSecret(p fsm.SecretPath) fsm.Command {
	t := g.secrets().Table(p.UUID)
	s, exists := t.Secret(p.Name)
	c := &fsm.WriteSecret{
		Caller: g.caller(), Path: p, Sealed: g.sealed(), First: s.Current + 1, Bindings: g.bindings(1 + g.r.IntN(2)),
		Exists:   exists,
		Accessor: accessorOf(g.count), Actor: "token",
	}
	switch g.r.IntN(6) {
	case 0, 1:
		c.CAS = fsm.ExpectVersion(s.Current + uint64(g.r.IntN(4)/3))
	case 2:
		if current, ok := t.Version(p.Name, s.Current); ok && s.Current > 0 && !current.Destroyed {
			c.Patched = []byte(current.Binding)
		}
	}
	return c
}

func (g *generator) putSecretMetadata(p fsm.SecretPath) fsm.Command {
	t := g.secrets().Table(p.UUID)
	_, exists := t.Secret(p.Name)
	present, _ := t.Version(p.Name, kv.CustomMetadata)
	return &fsm.PutSecretMetadata{
		Caller: g.caller(), Path: p, Exists: exists, CAS: pick(g, []fsm.CheckAndSet{0, 0, 1, 2}),
		Settings: g.settingsChange(0),
		Custom: pick(g, []*fsm.CustomMetadata{
			nil, {}, {Sealed: g.sealed(), Binding: g.bindings(1)},
			{Sealed: g.sealed(), Binding: g.bindings(1), IsPatch: true, Patched: []byte(present.Binding)},
		}),
	}
}

// folderCommand deletes, moves or copies a selection.
func (g *generator) folderCommand(deletes bool) fsm.Command {
	from := g.secretPath(selections)
	t := g.secrets().Table(from.UUID)
	sum, seen := t.Summarize(kv.Selection(from.Name)), readTable(t)
	extra := fsm.ExtraRequests(pick(g, []int{0, 0, 1, 2}))
	if deletes {
		g.m.secrets.selections[sum.Names] = seen.content(from.Name, false)
		return &fsm.DeleteSecrets{Caller: g.caller(), Path: from, Names: sum.Names, Extra: extra}
	}
	g.m.secrets.selections[sum.Content] = seen.content(from.Name, true)
	c := &fsm.CopySecrets{
		Caller: g.caller(), From: from, To: g.secretPath(selections), Content: sum.Content,
		Move: g.r.IntN(3) > 0, Extra: extra,
	}
	c.Writer = pick(g, []*kv.Writer{nil, {Accessor: accessorOf(g.count), Actor: "copier"}})
	for _, name := range seen.selected(from.Name) {
		for _, v := range seen.secrets[name].rows {
			if !v.Destroyed {
				c.Bindings = append(c.Bindings, g.bindings(1)...)
			}
		}
	}
	return c
}
