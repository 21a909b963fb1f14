package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
)

// growth classifies what a command adds to the state, and so how long a full budget admits it. Each
// class above ordinaryGrowth has one more step of reserve, which the classes below cannot use up.
type growth uint8

const (
	// noGrowth is always admitted.
	noGrowth growth = 0
	// ordinaryGrowth adds a new object. A full budget refuses it.
	ordinaryGrowth growth = 1
	// keyGrowth remembers an idempotency key. Every holder can cause it.
	keyGrowth growth = 2
	// revocationGrowth remembers the idempotency key of a revocation.
	revocationGrowth growth = 3
	// upkeepGrowth enlarges an existing object, so that policies and signing keys can still be
	// changed. It also admits users that may revoke tokens, which are often programs.
	upkeepGrowth growth = 4
	// rescueGrowth lets an administrator make room.
	rescueGrowth growth = 5
)

// grower is implemented by every command with which a client can enlarge the state without a small
// fixed bound. A new feature joins the budget with this method and an entry in memoryAreas.
type grower interface {
	// growth classifies the command. It runs only while the budget is full.
	growth(m *Machine) growth
}

// replacing classifies a write that changes the size of one object. before is 0 for a new one.
func replacing(before, after int) growth {
	switch {
	case after <= before:
		return noGrowth
	case before > 0:
		return upkeepGrowth
	}
	return ordinaryGrowth
}

// growth always admits the root token of an operator with access to a node's disk.
func (c *CreateToken) growth(*Machine) growth {
	if c.Caller.Token.IsZero() && c.Token.HasPolicy(policy.Root) {
		return noGrowth
	}
	return ordinaryGrowth
}

func (*Wrap) growth(*Machine) growth        { return ordinaryGrowth }
func (*IssueLease) growth(*Machine) growth  { return ordinaryGrowth }
func (*BeginLease) growth(*Machine) growth  { return ordinaryGrowth }
func (*EnableMount) growth(*Machine) growth { return ordinaryGrowth }

// Audit devices and headers are few, and an administrator may need them to find the cause.
func (*EnableAudit) growth(*Machine) growth    { return rescueGrowth }
func (*PutAuditHeader) growth(*Machine) growth { return rescueGrowth }

// growth counts settling as a part of the revocation that it prepares.
func (*SettleTokens) growth(*Machine) growth { return rescueGrowth }

// growth gives cubbyholes no reserve, because every token has one.
func (c *WriteCubbyhole) growth(m *Machine) growth {
	if old := m.cubbyholes.held.Of(c.Caller.Token).Find(c.Path); old.Version != 0 && len(c.Value) <= len(old.Value) {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *PutPolicy) growth(m *Machine) growth {
	if old, ok := m.rules.Policy(c.Policy.Name); ok {
		return replacing(policyFootprint(old), policyFootprint(c.Policy))
	}
	return ordinaryGrowth
}

func (c *PutRole) growth(m *Machine) growth {
	if old, ok := m.rules.Role(c.Role.Name); ok {
		return replacing(roleFootprint(old), roleFootprint(c.Role))
	}
	return ordinaryGrowth
}

func (c *PutSetting) growth(m *Machine) growth {
	old, _ := m.rules.settings.Get(c.Entry.Key)
	return replacing(len(old), len(c.Entry.Value))
}

func (c *PutNotice) growth(m *Machine) growth {
	if _, ok := m.tokens.notices.Get(c.Notice.Name); ok {
		return upkeepGrowth
	}
	return ordinaryGrowth
}

func (c *PutMount) growth(m *Machine) growth { return (*TuneMount)(c).growth(m) }

func (c *TuneMount) growth(m *Machine) growth {
	if old, ok := m.mounts.byPath.Get(c.Mount.Path); ok {
		return replacing(mountFootprint(old), mountFootprint(c.Mount))
	}
	return ordinaryGrowth
}

func (c *Transact) growth(m *Machine) growth {
	if c.Login != nil {
		return m.rules.growthOfHolder(func(match func(string) bool) bool { return slices.ContainsFunc(c.Login.Token.Policies, match) })
	}
	before, after := c.storageChange(m)
	switch {
	case storageFootprint(after) <= storageFootprint(before):
		return noGrowth
	case after.Len() <= before.Len():
		return upkeepGrowth
	}
	return ordinaryGrowth
}

// storageChange returns the storage of the mount before and after the writes. Invalid writes change
// nothing; apply reports them.
func (c *Transact) storageChange(m *Machine) (before, after storage.Store) {
	before = m.mounts.stores.At(c.UUID)
	after, err := c.storageAfterWrites(before, m.meta.index)
	if err != nil {
		return before, before
	}
	return before, after
}

// growth counts the record of a pending change as upkeep: the rotation of a password writes one.
func (c *Prepare) growth(m *Machine) growth {
	if c.Step.growth(m) == noGrowth {
		return noGrowth
	}
	return upkeepGrowth
}

func (c *BatchLogin) growth(m *Machine) growth { return c.Transact.growth(m) }
func (c *RenewLease) growth(m *Machine) growth { return c.Step.growth(m) }

// growth classifies the record of the key. The inner command passes the budget on its own.
func (c *Once) growth(m *Machine) growth {
	caller := callerOf(c.command).Token
	ref := m.tokens.findLive(Target{Token: caller})
	if ref == 0 || m.dedup.findAnswer(caller, c.Key, m.meta.at) != nil {
		return noGrowth
	}
	if makesRoom(c.command) {
		return max(revocationGrowth, m.rules.growthOfHolder(m.tokens.forest.Token(ref).AnyPolicy))
	}
	return keyGrowth
}

// makesRoom reports whether c is one of the remedies for a full budget.
func makesRoom(c Command) bool {
	return RevokesOtherTokens(c) || c.Kind() == KindRevokeLease || c.Kind() == KindPutLock || c.Kind() == KindPutMemoryBudget
}

// growthOfHolder returns the reserve that the policies of a token give it for making room.
func (r *Rules) growthOfHolder(anyPolicy func(match func(name string) bool) bool) growth {
	switch {
	case anyPolicy(r.isAdministrative):
		return rescueGrowth
	case anyPolicy(r.revokesTokens):
		return upkeepGrowth
	}
	return ordinaryGrowth
}

// isAdministrative reports whether a policy is root or grants sudo below sys/.
func (r *Rules) isAdministrative(name string) bool {
	return name == policy.Root || r.grantsBelow(name, policy.Sudo, "sys/")
}

// revokesTokens reports whether a policy allows revoking the tokens of others.
func (r *Rules) revokesTokens(name string) bool {
	return r.grantsBelow(name, policy.Update, "auth/token/revoke")
}

// grantsBelow reports whether a policy has a rule with the capability for a path that starts with
// prefix. auth/token/revoke-self does not count, because every token may use it.
func (r *Rules) grantsBelow(name string, capability policy.Capability, prefix string) bool {
	p, _ := r.Policy(name)
	return slices.ContainsFunc(p.Rules, func(rule policy.Rule) bool {
		if rule.Capabilities&(capability|policy.Deny) != capability {
			return false
		}
		path := rule.Path
		if rule.Segments {
			path = fillWildcards(path, prefix)
		}
		return strings.HasPrefix(path, prefix) && !strings.HasPrefix(path, "auth/token/revoke-self") ||
			rule.Glob && strings.HasPrefix(prefix, path)
	})
}

// fillWildcards replaces the segments "+" of a pattern with the segments that prefix has there.
func fillWildcards(pattern, prefix string) string {
	wanted := strings.Split(prefix, "/")
	segments := strings.SplitN(pattern, "/", len(wanted)+1)
	for i := range min(len(segments), len(wanted)) {
		if segments[i] == "+" {
			segments[i] = wanted[i]
		}
	}
	return strings.Join(segments, "/")
}
