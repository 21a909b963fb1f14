package core

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/tokengrove/grove/fsm/cbor"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Namespaced is implemented by the commands that a request may send outside of the root namespace.
type Namespaced interface {
	// Qualify replaces each name and path in the command by its key, which includes the ID of the
	// namespace. It reports false if the command cannot act in the namespace. It changes nothing for
	// the root namespace; see namespace.ID.Qualify.
	Qualify(id namespace.ID) bool
}

// Qualify calls Namespaced.Qualify on c and on the commands that c wraps, and reports whether all of
// them may act in the namespace. Only the root namespace may send a command that is not Namespaced.
func Qualify(c Command, id namespace.ID) bool {
	for c != nil {
		mayAct := id == namespace.Root
		if n, ok := c.(Namespaced); ok {
			mayAct = n.Qualify(id)
		}
		if !mayAct {
			return false
		}
		w, ok := c.(Wrapper)
		if !ok {
			break
		}
		c = w.Wrapped()
	}
	return true
}

// InNamespace wraps the command of a request outside of the root namespace. The wrapped command
// keeps its own kind and bytes, with the names that the client has used. Decoding turns these names
// into keys, so neither Apply nor a restore can see a name without its namespace.
type InNamespace struct {
	ID    namespace.ID `cbor:"1,keyasint"`
	Inner Kind         `cbor:"2,keyasint"`
	Body  []byte       `cbor:"3,keyasint"`
	// Guardian is the namespace of the caller, and is set only if the request does nothing but take
	// access away. Such a request passes the locks below the Guardian; see
	// namespace.Table.IsAboveLocks. A Rewind repeats it for the tokens in and below the Guardian
	// that only the earlier state has.
	Guardian namespace.ID `cbor:"4,keyasint,omitempty"`

	command Command // the decoded Inner and Body
}

// NewInNamespace wraps a copy of c. It fails if c is not for that namespace.
func (r *Registry) NewInNamespace(id namespace.ID, c Command) (o *InNamespace, err error) {
	o = &InNamespace{ID: id, Inner: c.Kind()}
	if o.Body, _, err = marshalCommand(c); err != nil {
		return nil, err
	}
	return o, o.AfterDecode(r.decodeInside)
}

func (*InNamespace) Kind() Kind                 { return KindInNamespace }
func (*InNamespace) Scoped()                    {}
func (*InNamespace) GoingBack(*Machine) Outcome { return AsInner }
func (*InNamespace) Traits() Traits             { return Traits{Layer: namespaceLayer, Prechecks: true} }
func (*InNamespace) Needs() Requirement         { return needsNamespaces }
func (c *InNamespace) Wrapped() Command         { return c.command }

var needsNamespaces = Since(NamespaceVersion, refusal.NamespacesUnsupported)

// AppendFields encodes the wrapper only if its body has been decoded, which proves that the body is
// valid. The CBOR library encodes any other wrapper, and one with a Guardian.
func (c *InNamespace) AppendFields(b []byte) ([]byte, bool) {
	if c.command == nil || c.Guardian != "" {
		return nil, false
	}
	w := cbor.NewWriter(b)
	w.Text(1, string(c.ID))
	w.Uint(2, uint64(c.Inner))
	w.Bytes(3, c.Body)
	return w.Finish()
}

func (c *InNamespace) ReadFields(r *cbor.Reader) {
	for f := r.Fields(); r.Next(&f); {
		switch f.Key {
		case 1:
			c.ID = namespace.ID(strings.Clone(r.Text())) // the state may keep the ID, but not its log entry
		case 2:
			c.Inner = Kind(r.Uint(math.MaxUint8))
		case 3:
			c.Body = r.Bytes()
		default:
			r.Fail() // the library decodes the rare Guardian
		}
	}
}

// AfterDecode decodes the wrapped command, and qualifies its names.
func (c *InNamespace) AfterDecode(decode InnerDecoder) (err error) {
	if c.command, err = decode(namespaceLayer, c.Inner, c.Body); err != nil {
		return err
	}
	if !c.ID.IsGenerated() || !Qualify(c.command, c.ID) {
		return fmt.Errorf("a command of kind %d cannot act in the namespace %q", Innermost(c.command).Kind(), c.ID)
	}
	return nil
}

// Apply returns a stale result if the namespace is locked or deleted. The proposer then evaluates
// the request again, and refuses it like any later request. Only two commands pass a lock: one whose
// Guardian is above the lock, and the UnlockNamespace that opens the namespace's own lock.
//
// scope: the ID is that of the scope itself.
func (c *InNamespace) Apply(m *Machine, _ *ApplyContext) Result {
	n := m.Namespaces.Table.Get(c.ID)
	if n == nil {
		return Result{Stale: true}
	}
	unlock, _ := Innermost(c).(*UnlockNamespace)
	opensOwnLock := unlock != nil && unlock.ID == n.ID && m.Namespaces.Table.LockOver(n) == n
	if !opensOwnLock && !m.Namespaces.Table.IsAboveLocks(c.Guardian, n) {
		return Result{Stale: true}
	}
	m.Namespaces.accounting.settle()
	m.Namespaces.limited = true
	defer func() { m.Namespaces.limited, m.Namespaces.growing = false, nil }()
	return m.ApplyIn(c.ID, c.command)
}

// ApplyIn applies c as the command of a request to the namespace id. The names in c must already be
// keys. The id "" stands for the root namespace.
func (m *Machine) ApplyIn(id namespace.ID, c Command) Result {
	m.Namespaces.acting = id
	defer func() { m.Namespaces.acting = "" }()
	return m.ApplyCommand(c)
}

// RepeatIn is ApplyIn for a restore that repeats a command. It checks neither a caller nor a limit.
func (m *Machine) RepeatIn(id namespace.ID, c Command) {
	m.Namespaces.acting = id
	defer func() { m.Namespaces.acting = "" }()
	c.Apply(m, &ApplyContext{Index: m.Meta.Index, At: m.Meta.At})
}

// ReachOf returns the namespace that c is confined to, or namespace.All.
func ReachOf(c Command) namespace.ID {
	if in := confinementOf(c); in != nil {
		return in.ID
	}
	return namespace.All
}

// GuardianOf returns the namespace in and below which the sender of c may end tokens. That may be a
// higher namespace than the one that the request has addressed; see InNamespace.Guardian.
func GuardianOf(c Command) namespace.ID {
	if in := confinementOf(c); in != nil {
		return cmp.Or(in.Guardian, in.ID)
	}
	return namespace.Root
}

func confinementOf(c Command) *InNamespace {
	if r, ok := c.(*ForRequest); ok {
		c = r.command
	}
	in, _ := c.(*InNamespace)
	return in
}
