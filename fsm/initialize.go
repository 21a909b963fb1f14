package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Initialize creates the cluster: its identity, the salt, the built-in policies and mounts, and the
// first root token. It succeeds once.
type Initialize struct {
	ClusterID   string          `cbor:"1,keyasint"`
	ClusterName string          `cbor:"2,keyasint"`
	Salt        token.Salt      `cbor:"3,keyasint"`
	Root        token.Record    `cbor:"4,keyasint"`
	Policies    []policy.Policy `cbor:"5,keyasint,omitempty"`
	Mounts      []mount.Mount   `cbor:"6,keyasint,omitempty"`
}

func (*Initialize) Kind() Kind { return KindInitialize }

func (c *Initialize) apply(m *Machine, x *applyContext) Result {
	if m.Initialized() {
		return refuse(Invalid, refusal.AlreadyInitialized)
	}
	if c.ClusterID == "" {
		return refuse(Invalid, refusal.ClusterWithoutID)
	}
	if !slices.ContainsFunc(c.Policies, func(p policy.Policy) bool { return p.Name == policy.Default }) {
		return refuse(Invalid, refusal.ClusterWithoutDefaultPolicy, policy.Default)
	}
	root := c.Root
	if !root.HasPolicy(policy.Root) || root.TTL != 0 || root.NumUses != 0 || !root.Orphan() {
		return refuse(Invalid, refusal.InvalidFirstToken)
	}
	root.Created, root.Deadline, root.UsesLeft = x.at, 0, 0
	if _, err := m.tokens.forest.Insert(&root, 0); err != nil {
		return refuseBecause(Invalid, refusal.FirstTokenNotCreated, err)
	}
	m.meta.cluster = ClusterIdentity{ClusterID: c.ClusterID, ClusterName: c.ClusterName, Salt: c.Salt}
	for _, p := range c.Policies {
		putCounted(&m.rules.policies, p.Name, p, policy.Footprint)
	}
	for _, mt := range c.Mounts {
		putCounted(&m.mounts.byPath, mt.Path, mt, mount.Footprint)
	}
	m.rules.epoch++
	m.issuers.bindIfDue(m)
	return Result{Token: &root}
}
