package kvstore

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// SecretPath names a secret, or a kv.Selection, in a KV mount.
type SecretPath struct {
	Mount string `cbor:"1,keyasint,omitempty"` // path of the mount
	UUID  string `cbor:"2,keyasint,omitempty"` // of the mount
	Name  string `cbor:"3,keyasint,omitempty"`
}

// tableChange returns a table after a command, or a refusal.
type tableChange func(kv.Table, token.Instant) (kv.Table, core.Result)

// mountChanged reports whether the mount has changed after the epoch of the caller.
func (p *SecretPath) mountChanged(m *core.Machine, c core.Caller) bool {
	return !m.Mounts.Unchanged(p.Mount, p.UUID, c.Epoch)
}

// updateTable is the apply of the commands that change one table: it stores the table that change
// returns, unless the result is a refusal.
func (p *SecretPath) updateTable(m *core.Machine, x *core.ApplyContext, change tableChange) core.Result {
	mt, r, ok := x.ResolveMount(m, p.Mount, p.UUID)
	if !ok {
		return r
	}
	after, r := change(Of(m).Table(mt.UUID), m.Meta.At)
	if r.Code == 0 {
		Of(m).SetTable(mt.UUID, after)
	}
	return r
}

// tableGrowth classifies a change of a table. No holder of a token may use the reserves of a full
// budget for secrets, so every enlargement is ordinary.
func (p *SecretPath) tableGrowth(m *core.Machine, change tableChange) core.Growth {
	before := Of(m).Table(p.UUID)
	if after, r := change(before, m.Meta.At); r.Code != 0 || after.Usage().Memory <= before.Usage().Memory {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

// CheckAndSet is the version that a client expects, plus one. It is 0 if the client sent none.
type CheckAndSet uint64

// ExpectVersion returns the CheckAndSet that only that version satisfies.
func ExpectVersion(version uint64) CheckAndSet { return CheckAndSet(version + 1) }

func (c CheckAndSet) refuses(version uint64) bool { return c != 0 && c != ExpectVersion(version) }

// WriteSecret adds a version to a secret. Apply assigns its number, so racing writes all succeed.
//
// The proposer cannot know that number, and sends a binding for each of several consecutive
// numbers. Apply keeps one of them. The command is stale if the number is not among them.
type WriteSecret struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   SecretPath  `cbor:"2,keyasint"`
	Sealed []byte      `cbor:"3,keyasint,omitempty"`
	// Bindings has kv.BindingBytes for each version from First on.
	First    uint64      `cbor:"4,keyasint,omitempty"`
	Bindings []byte      `cbor:"5,keyasint,omitempty"`
	CAS      CheckAndSet `cbor:"6,keyasint,omitempty"`
	// Exists tells whether the request was authorized as an update or as a create.
	Exists bool `cbor:"7,keyasint,omitempty"`
	// Patched is the binding of the version into which the proposer has merged a patch. The command
	// is stale unless that version is current and readable.
	Patched  []byte         `cbor:"8,keyasint,omitempty"`
	Accessor token.Accessor `cbor:"9,keyasint,omitempty"`
	Actor    string         `cbor:"10,keyasint,omitempty"`
	// Unversioned is true in a mount of KV version 1, where each write replaces version 1.
	Unversioned bool `cbor:"11,keyasint,omitempty"`
}

func (*WriteSecret) Kind() core.Kind                      { return KindWriteSecret }
func (*WriteSecret) Scoped()                              {}
func (*WriteSecret) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*WriteSecret) Traits() core.Traits                  { return core.Traits{CopiesTexts: true} }
func (c *WriteSecret) Sender() core.Caller                { return c.Caller }
func (c *WriteSecret) Growth(m *core.Machine) core.Growth { return c.Path.tableGrowth(m, c.write) }
func (*WriteSecret) Needs() core.Requirement              { return needsSecrets }

func (c *WriteSecret) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Path.updateTable(m, x, c.write)
}

func (c *WriteSecret) Conflicts(m *core.Machine) bool {
	t := Of(m).Table(c.Path.UUID)
	s, exists := t.Secret(c.Path.Name)
	if exists != c.Exists || c.Path.mountChanged(m, c.Caller) {
		return true
	}
	if len(c.Patched) > 0 {
		v, _ := t.Version(c.Path.Name, s.Current)
		return v.Binding != string(c.Patched) || !v.Readable(m.Meta.At)
	}
	return !c.CAS.refuses(s.Current) && c.binding(&s) == nil
}

// binding returns the binding for the next version of s, nil if the command has none.
func (c *WriteSecret) binding(s *kv.Secret) []byte {
	next := s.Current + 1
	if c.Unversioned {
		next = 1
	}
	if next < c.First || next-c.First >= uint64(len(c.Bindings)/kv.BindingBytes) {
		return nil
	}
	return c.Bindings[(next-c.First)*kv.BindingBytes:][:kv.BindingBytes]
}

func (c *WriteSecret) write(t kv.Table, now token.Instant) (kv.Table, core.Result) {
	name := c.Path.Name
	if err := kv.CheckName(name); err != nil {
		return t, core.RefuseFor(core.Invalid, err)
	}
	s, _ := t.Secret(name)
	switch {
	case c.CAS.refuses(s.Current):
		return t, core.Refuse(core.Invalid, refusal.CASMismatch)
	case c.CAS == 0 && s.Effective(t.Config).CASRequired:
		return t, core.Refuse(core.Invalid, refusal.CASRequired)
	case len(c.Sealed) == 0 || c.binding(&s) == nil || c.Unversioned && s.Current > 1:
		return t, core.Refuse(core.Invalid, refusal.UnboundSecret)
	}
	v := kv.Version{
		Created: now, Sealed: string(c.Sealed), Binding: string(c.binding(&s)), Accessor: c.Accessor, Actor: c.Actor,
	}
	if c.Unversioned {
		return t.Replace(name, &v), core.Result{}
	}
	t = t.AddVersion(name, s, &v)
	var custom kv.Version
	if s.HasCustomMetadata {
		custom, _ = t.Version(name, kv.CustomMetadata)
	}
	return t, core.SecretResult(&v, &custom)
}

func (c *WriteSecret) AppendFields(b []byte) ([]byte, bool) {
	w := cbor.NewWriter(slices.Grow(b, 256+len(c.Sealed)+len(c.Bindings)))
	core.WriteCaller(&w, 1, &c.Caller)
	outer := w.BeginMap(2)
	w.Text(1, c.Path.Mount)
	w.Text(2, c.Path.UUID)
	w.Text(3, c.Path.Name)
	w.EndMap(outer)
	w.Bytes(3, c.Sealed)
	w.Uint(4, c.First)
	w.Bytes(5, c.Bindings)
	w.Uint(6, uint64(c.CAS))
	w.Bool(7, c.Exists)
	w.Bytes(8, c.Patched)
	w.Text(9, string(c.Accessor))
	w.Text(10, c.Actor)
	w.Bool(11, c.Unversioned)
	return w.Finish()
}

func (c *WriteSecret) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			core.ReadCaller(r, &c.Caller)
		case 2:
			readSecretPath(r, &c.Path)
		case 3:
			c.Sealed = r.Bytes()
		case 4:
			c.First = r.Uint(math.MaxUint64)
		case 5:
			c.Bindings = r.Bytes()
		case 6:
			c.CAS = CheckAndSet(r.Uint(math.MaxUint64))
		case 7:
			c.Exists = r.Bool()
		case 8:
			c.Patched = r.Bytes()
		case 9:
			c.Accessor = token.Accessor(r.Text())
		case 10:
			c.Actor = r.Text()
		case 11:
			c.Unversioned = r.Bool()
		default:
			r.Fail()
		}
	}
}

func readSecretPath(r *cbor.Reader, p *SecretPath) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			p.Mount = r.Text()
		case 2:
			p.UUID = r.Text()
		case 3:
			p.Name = r.Text()
		default:
			r.Fail()
		}
	}
}
