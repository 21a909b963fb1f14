package core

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

func (*Initialize) Kind() Kind                 { return KindInitialize }
func (*Initialize) GoingBack(*Machine) Outcome { return FromPresent }

func (c *Initialize) Apply(m *Machine, x *ApplyContext) Result {
	if m.Initialized() {
		return Refuse(Invalid, refusal.AlreadyInitialized)
	}
	if c.ClusterID == "" {
		return Refuse(Invalid, refusal.ClusterWithoutID)
	}
	if !slices.ContainsFunc(c.Policies, func(p policy.Policy) bool { return p.Name == policy.Default }) {
		return Refuse(Invalid, refusal.ClusterWithoutDefaultPolicy, policy.Default)
	}
	root := c.Root
	isUnlimited := root.TTL == 0 && root.NumUses == 0
	if !root.HasPolicy(policy.Root) || !isUnlimited || !root.Orphan() {
		return Refuse(Invalid, refusal.InvalidFirstToken)
	}
	root.Created = x.At
	root.Deadline = 0
	root.UsesLeft = 0
	if _, err := m.Tokens.Forest.Insert(&root, 0); err != nil {
		return refuseBecause(Invalid, refusal.FirstTokenNotCreated, err)
	}
	m.Meta.Cluster = ClusterIdentity{ClusterID: c.ClusterID, ClusterName: c.ClusterName, Salt: c.Salt}
	for _, p := range c.Policies {
		p.Expiration = 0 // the first policies are permanent
		PutCounted(&m.Rules.policies, p.Name, p, policy.Footprint)
	}
	for _, mt := range c.Mounts {
		PutCounted(&m.Mounts.Enabled, mt.Path, mt, mount.Footprint)
	}
	m.Rules.Epoch++
	m.issuers.bindIfDue(m)
	return Result{Token: &root}
}
