package core

import (
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
)

// EventNamespaceChanged reports that a namespace was written, locked, unlocked or deleted.
const EventNamespaceChanged EventType = "namespace.changed"

// PutNamespace stores the row of a namespace, and adds an EventNamespaceChanged.
func (m *Machine) PutNamespace(n namespace.Namespace, cause string) Result {
	m.Namespaces.Table = m.Namespaces.Table.Put(n)
	m.Meta.Events.Add(Event{
		Type: EventNamespaceChanged, Cause: cause, Detail: &EventDetail{Namespace: n.Path, NamespaceID: n.ID},
	})
	return Result{}
}

// CreateNamespace adds a child to the namespace of the request. The proposer has generated the IDs.
type CreateNamespace struct {
	Caller   Caller            `cbor:"1,keyasint"`
	ID       namespace.ID      `cbor:"2,keyasint"`
	Name     string            `cbor:"3,keyasint"`
	Metadata map[string]string `cbor:"4,keyasint,omitempty"`
	// Default and TokenStore are the policy and the mount with which every namespace starts.
	Default    policy.Policy `cbor:"5,keyasint"`
	TokenStore mount.Mount   `cbor:"6,keyasint"`
}

func (*CreateNamespace) Kind() Kind                 { return KindCreateNamespace }
func (*CreateNamespace) Scoped()                    {}
func (*CreateNamespace) Qualify(namespace.ID) bool  { return true }
func (*CreateNamespace) GoingBack(*Machine) Outcome { return Undone }
func (*CreateNamespace) Needs() Requirement         { return needsNamespaces }
func (*CreateNamespace) Growth(*Machine) Growth     { return OrdinaryGrowth }
func (*CreateNamespace) Traits() Traits             { return Traits{Prechecks: true} }
func (c *CreateNamespace) Sender() Caller           { return c.Caller }

// Conflicts reports that a child with the name exists by now. The request must then be evaluated
// again, as an update.
func (c *CreateNamespace) Conflicts(m *Machine) bool {
	return m.Namespaces.Table.Child(m.Namespaces.Acting(), c.Name) != nil
}

// hasBuiltIns reports whether c brings the default policy and a complete token store.
func (c *CreateNamespace) hasBuiltIns() bool {
	store := &c.TokenStore
	storeComplete := store.Path == TokenMount && store.UUID != "" && store.Accessor != ""
	return c.Default.Name == policy.Default && storeComplete
}

// Apply adds the namespace with its default policy and its token store.
//
// scope: the IDs are new.
func (c *CreateNamespace) Apply(m *Machine, _ *ApplyContext) Result {
	table := m.Namespaces.Table
	parent := table.Get(m.Namespaces.Acting())
	switch {
	case !namespace.ValidName(c.Name):
		return Refuse(Invalid, refusal.InvalidNamespaceName, namespace.MaxName, strings.Join(namespace.Reserved, ", "))
	case !c.ID.IsGenerated() || table.Used(c.ID) || !c.hasBuiltIns():
		return Refuse(Invalid, refusal.IncompleteNamespace)
	case metadataSize(c.Metadata) > namespace.MaxMetadataBytes:
		return Refuse(Invalid, refusal.NamespaceMetadataTooLarge, namespace.MaxMetadataBytes)
	}
	if r := m.CheckNamespacePlace(parent, c.Name); r.Code != 0 {
		return r
	}
	if r := m.admitNewMount(&c.TokenStore); r.Code != 0 {
		return r
	}
	p, store := c.Default, c.TokenStore
	p.Expiration = 0
	c.ID.Qualify(&p.Name, &store.Path)
	m.Rules.shareContent(&p)
	PutCounted(&m.Rules.policies, p.Name, p, policy.Footprint)
	PutCounted(&m.Mounts.Enabled, store.Path, store, mount.Footprint)
	return m.PutNamespace(namespace.Namespace{
		ID: c.ID, Parent: parent.ID, Path: parent.Path + c.Name + "/", Metadata: c.Metadata,
	}, CauseWritten)
}

// CheckNamespacePlace returns a refusal unless a namespace has room for a new child with that name.
func (m *Machine) CheckNamespacePlace(parent *namespace.Namespace, name string) Result {
	if parent.Depth() >= namespace.MaxDepth || m.Namespaces.Table.Len() >= namespace.MaxCount {
		return Refuse(Invalid, refusal.TooManyNamespaces, namespace.MaxCount, namespace.MaxDepth)
	}
	if key := m.mountAtName(parent.ID, name); key != "" {
		return Refuse(Invalid, refusal.MountPathInUse, key)
	}
	return Result{}
}

// mountAtName returns the key of a mount of a namespace whose path starts with the segment name, or "".
func (m *Machine) mountAtName(id namespace.ID, name string) string {
	start := id.Key(name + "/")
	if floor, _, next := ordered.Floor(m.Mounts.Enabled, start); floor == start {
		return floor
	} else if strings.HasPrefix(next, start) {
		return next
	}
	return ""
}

func metadataSize(pairs map[string]string) (size int) {
	for key, value := range pairs { // order: a sum
		size += len(key) + len(value) + 1
	}
	return size
}

// DescribeNamespace replaces the metadata of a namespace.
type DescribeNamespace struct {
	Caller   Caller            `cbor:"1,keyasint"`
	ID       namespace.ID      `cbor:"2,keyasint"`
	Metadata map[string]string `cbor:"3,keyasint,omitempty"`
	// Replaces is the metadata that the proposer has read, and may have patched.
	Replaces map[string]string `cbor:"4,keyasint,omitempty"`
}

func (*DescribeNamespace) Kind() Kind                 { return KindDescribeNamespace }
func (*DescribeNamespace) Scoped()                    {}
func (*DescribeNamespace) Qualify(namespace.ID) bool  { return true }
func (*DescribeNamespace) GoingBack(*Machine) Outcome { return Undone }
func (*DescribeNamespace) Needs() Requirement         { return needsNamespaces }
func (c *DescribeNamespace) Sender() Caller           { return c.Caller }

func (c *DescribeNamespace) Growth(*Machine) Growth {
	return replacing(metadataSize(c.Replaces), metadataSize(c.Metadata))
}

// Conflicts reports that the namespace is gone, or has other metadata.
func (c *DescribeNamespace) Conflicts(m *Machine) bool {
	n := m.Namespaces.Table.Get(c.ID)
	return n == nil || !maps.Equal(n.Metadata, c.Replaces)
}

func (c *DescribeNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, r, ok := x.ResolveNamespace(m, c.ID)
	switch {
	case !ok:
		return r
	case metadataSize(c.Metadata) > namespace.MaxMetadataBytes:
		return Refuse(Invalid, refusal.NamespaceMetadataTooLarge, namespace.MaxMetadataBytes)
	}
	n.Metadata = c.Metadata
	return m.PutNamespace(n, CauseWritten)
}

// LockNamespace locks a namespace. The lock refuses all requests to that namespace and to those
// below it, and all their tokens. It replaces a lock that a token of a deeper namespace has set, and
// the key of the replaced lock no longer works.
type LockNamespace struct {
	Caller Caller              `cbor:"1,keyasint"`
	ID     namespace.ID        `cbor:"2,keyasint"`
	Key    namespace.KeyDigest `cbor:"3,keyasint"`
	Depth  uint8               `cbor:"4,keyasint,omitempty"` // of the caller's namespace
}

func (*LockNamespace) Kind() Kind                 { return KindLockNamespace }
func (*LockNamespace) Scoped()                    {}
func (*LockNamespace) Qualify(namespace.ID) bool  { return true }
func (*LockNamespace) GoingBack(*Machine) Outcome { return FromPresent }
func (*LockNamespace) Needs() Requirement         { return needsNamespaces }
func (c *LockNamespace) Sender() Caller           { return c.Caller }

func (c *LockNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, r, ok := x.ResolveNamespace(m, c.ID)
	if !ok {
		return r
	}
	if locked := m.Namespaces.Table.LockAgainst(&n, c.Depth); locked != nil {
		return Refuse(Invalid, refusal.NamespaceLocked, locked.Path)
	}
	if n.Lock, n.LockDepth = c.Key, c.Depth; !n.HasLock() {
		return Refuse(Invalid, refusal.IncompleteNamespace)
	}
	return m.PutNamespace(n, "locked")
}

// UnlockNamespace removes the lock of a namespace.
type UnlockNamespace struct {
	Caller Caller       `cbor:"1,keyasint"`
	ID     namespace.ID `cbor:"2,keyasint"`
	// Key is zero if the caller may unlock without the key.
	Key namespace.KeyDigest `cbor:"3,keyasint,omitzero"`
	// Depth is the depth of the caller's namespace. A lock that a token of a higher namespace has
	// set opens only with its key.
	Depth uint8 `cbor:"4,keyasint,omitempty"`
}

func (*UnlockNamespace) Kind() Kind                 { return KindUnlockNamespace }
func (*UnlockNamespace) Scoped()                    {}
func (*UnlockNamespace) Qualify(namespace.ID) bool  { return true }
func (*UnlockNamespace) GoingBack(*Machine) Outcome { return FromPresent }
func (*UnlockNamespace) Needs() Requirement         { return needsNamespaces }
func (c *UnlockNamespace) Sender() Caller           { return c.Caller }

func (c *UnlockNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, r, ok := x.ResolveNamespace(m, c.ID)
	if !ok {
		return r
	}
	switch locked := m.Namespaces.Table.LockOver(&n); {
	case locked != nil && locked.ID != n.ID:
		return Refuse(Invalid, refusal.NamespaceLocked, locked.Path)
	case n.Returning:
		return Refuse(Invalid, refusal.NamespaceReturning, n.Path)
	case locked == nil:
		return Refuse(Invalid, refusal.NamespaceNotLocked, n.Path)
	case c.Key != namespace.KeyDigest{} && c.Key != n.Lock:
		return Refuse(Invalid, refusal.WrongUnlockKey, n.Path)
	case c.Key == namespace.KeyDigest{} && c.Depth > n.LockDepth:
		return Refuse(Invalid, refusal.LockedFromAbove, n.Path)
	}
	n.Lock, n.LockDepth = namespace.KeyDigest{}, 0
	return m.PutNamespace(n, "unlocked")
}

// DeleteNamespace deletes a namespace that has no children. One revocation by prefix ends its
// tokens, leases and tied certificates. Later entries remove its content; see Namespaces.Reclaim. A
// missing namespace is no error.
type DeleteNamespace struct {
	Caller Caller       `cbor:"1,keyasint"`
	ID     namespace.ID `cbor:"2,keyasint"`
	// Depth is the depth of the caller's namespace. A lock that a token of a higher namespace has
	// set prevents the deletion.
	Depth uint8 `cbor:"3,keyasint,omitempty"`
	// Retention is as in DisableMount.
	Retention *Retention `cbor:"4,keyasint,omitempty"`
}

func (*DeleteNamespace) Kind() Kind                { return KindDeleteNamespace }
func (*DeleteNamespace) Scoped()                   {}
func (*DeleteNamespace) Qualify(namespace.ID) bool { return true }
func (*DeleteNamespace) Traits() Traits            { return Traits{RevokesOthers: true} }
func (*DeleteNamespace) Needs() Requirement        { return needsNamespaces }
func (c *DeleteNamespace) Sender() Caller          { return c.Caller }

func (c *DeleteNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, _, ok := x.ResolveNamespace(m, c.ID)
	switch {
	case !ok:
		return Result{}
	case m.Namespaces.Table.HasChildren(n.ID):
		return Refuse(Invalid, refusal.NamespaceHasChildren, n.Path)
	case n.Lock != namespace.KeyDigest{} && c.Depth > n.LockDepth:
		return Refuse(Invalid, refusal.LockedFromAbove, n.Path)
	}
	retained := retain(m, x, m.Hooks.RetainNamespace, c.Retention, n)
	m.Namespaces.Table = m.Namespaces.Table.KeepAllowance(n.ID, m.Namespaces.Table.AllowanceOf(n.ID))
	n.Deleted, n.Metadata = true, nil
	m.PutNamespace(n, CauseDeleted)
	r := m.revokePrefix(strings.TrimSuffix(n.ID.Prefix(), "/"), false)
	r.Granted = retained
	return r
}

func (c *DeleteNamespace) GoingBack(m *Machine) Outcome {
	target := "namespace " + string(c.ID)
	if n := m.Namespaces.Table.Get(c.ID); n != nil {
		target = "namespace " + n.Path
	}
	again := &DeleteNamespace{Caller: c.Caller, ID: c.ID} // without Depth, so no lock in the past stops it
	return DeletionHolds(again, target, func(m *Machine) bool { return m.Namespaces.Table.Get(c.ID) != nil })
}
