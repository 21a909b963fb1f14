package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Change is the epoch of the last change of a policy, role or mount. Its key is a letter for the
// kind, followed by the name.
type Change struct {
	Key   string `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
}

// PolicyKey returns the Change.Key of a policy.
func PolicyKey(name string) string { return "p" + name }

// RoleKey returns the Change.Key of a token role.
func RoleKey(name string) string { return "r" + name }

// MountKey returns the Change.Key of a mount.
func MountKey(path string) string { return "m" + path }

// auditKey is the key of changes of the audit devices and audited headers.
const auditKey = "a"

// EnforcementsKey is the key of changes of the MFA enforcements. Such a change makes the logins that
// are under way stale, so that a lagging node cannot admit one without a passcode.
const EnforcementsKey = "f"

// EnforcementsKeyOf is EnforcementsKey for the enforcements of one namespace.
func EnforcementsKeyOf(id namespace.ID) string { return EnforcementsKey + id.Prefix() }

// BumpEpoch increments the authorisation epoch and records the changed key. Decisions that relied
// on that key are stale from now on.
func (r *Rules) BumpEpoch(key string) Result {
	r.Epoch++
	r.Changes.Record(key, r.Epoch)
	return Result{}
}

// decisionStale reports whether the authorisation of c at epoch is outdated. It is outdated if one
// of the caller's policies, the caller's entity, or other state that the command relies on has
// changed since. Unrelated changes do not count, so writing many policies does not delay all other
// requests.
//
// names calls changed for each of the caller's policies until one has changed. home is the caller's
// namespace.
func (m *Machine) decisionStale(
	c Command, epoch uint64, home namespace.ID, login token.Login, names func(changed func(string) bool) bool,
) bool {
	if epoch == m.Rules.Epoch {
		return false
	}
	if epoch < m.Rules.Changes.Floor || epoch > m.Rules.Epoch {
		return true
	}
	if m.Rules.Changes.Since(auditKey, epoch) {
		return true // the proposing node knew other audit devices
	}
	if m.Rules.Changes.Since(switchKey, epoch) {
		return true
	}
	policies := policyKeys(home, names)
	changed := func(p string) bool { return m.Rules.policyChanged(p, epoch) }
	if policies(changed) {
		return true
	}
	if m.Entities.callerChanged(login, epoch, policies) {
		return true
	}
	r, ok := c.(StaleChecker)
	return ok && r.Stale(m, epoch)
}

// AuthorizationChanged reports whether a decision at epoch about the rights of the stored token ref is
// outdated. It is for a token other than the caller. c is the command that the token would send, or nil.
func (m *Machine) AuthorizationChanged(c Command, ref forest.Ref, epoch uint64) bool {
	t := m.Tokens.Forest.Token(ref)
	home := namespace.Of(t.Path())
	return m.decisionStale(c, epoch, home, t.Login(), t.AnyPolicy) || m.ceilingsChanged(t.Limits(), home, t.Login(), epoch)
}

// PoliciesChanged reports whether one of the named policies may have changed after epoch.
func (r *Rules) PoliciesChanged(names []string, epoch uint64) bool {
	if epoch == r.Epoch {
		return false
	}
	return epoch < r.Changes.Floor || epoch > r.Epoch ||
		slices.ContainsFunc(names, func(p string) bool { return r.policyChanged(p, epoch) })
}

// creationChanged reports whether the token store or the role, which may be "", has changed after epoch.
func (r *Rules) creationChanged(in namespace.ID, role string, epoch uint64) bool {
	if r.Changes.Since(MountKey(in.Key(TokenMount)), epoch) {
		return true
	}
	if in != namespace.Root && r.Changes.Since(MountKey(TokenMount), epoch) {
		return true // the token store of the root namespace counts in every namespace
	}
	return role != "" && r.Changes.Since(RoleKey(in.Key(role)), epoch)
}

// readsChanged reports whether state that c depends on has changed since the proposer read it.
func (m *Machine) readsChanged(c Command) bool {
	r, ok := c.(ConflictChecker)
	return ok && r.Conflicts(m)
}

// TokenPoliciesChanged reports whether a policy of the token that c creates has changed since epoch.
// Such a change outdates the memo of an idempotency key, which contains warnings about policies that
// do not exist.
func (m *Machine) TokenPoliciesChanged(c Command, epoch uint64) bool {
	return m.Rules.tokenPoliciesChanged(m.Namespaces.Acting(), c, epoch)
}

// TokenPoliciesChanged is Machine.TokenPoliciesChanged for a command of the root namespace.
func (r *Rules) TokenPoliciesChanged(c Command, epoch uint64) bool {
	return r.tokenPoliciesChanged(namespace.Root, c, epoch)
}

func (r *Rules) tokenPoliciesChanged(in namespace.ID, c Command, epoch uint64) bool {
	g, ok := c.(policyGranter)
	return ok && r.PoliciesChanged(in.Keys(g.grantedPolicies()), epoch)
}
