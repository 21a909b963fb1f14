package fsm

import (
	"errors"
	"strings"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// maxAccessor is the largest length of an accessor, in bytes.
const maxAccessor = 64

// Bounds of the texts of tokens, from cluster version 1 on. They never refuse a token of at most
// forest.LargeProperties bytes.
const (
	MaxTokenBytes  = 4 << 20   // per token
	MaxLargeTokens = 256 << 20 // all large tokens; the last one may exceed it
)

// FullNameVersion is the cluster version from which a token keeps its token.Record.FullName.
const FullNameVersion = 7

// tokenMount is the path of the token store.
const tokenMount = "auth/token/"

// CreateToken adds a token. The proposer has generated its hash and accessor. Parent is the caller
// or zero. apply sets Created, Deadline, UsesLeft, LeaseTTL, and the inherited entities and limits.
type CreateToken struct {
	Caller Caller       `cbor:"1,keyasint,omitzero"`
	Token  token.Record `cbor:"2,keyasint"`
	// Elevated permits policies that the parent does not have. The proposer sets it for a caller
	// with sudo on the path and for a role with allowed policies. Without a caller, it permits an
	// expiring root token, for an operator with access to a node's disk.
	Elevated bool `cbor:"3,keyasint,omitempty"`

	// Budgets are opened for the token inside the budget of the caller, the outermost first.
	Budgets []budget.Limits `cbor:"10,keyasint,omitempty"`
	// Customer is the budget.CustomerID of the name in the metadata, if the role has a plan.
	Customer token.BudgetID `cbor:"11,keyasint,omitempty"`
}

func (*CreateToken) Kind() Kind       { return KindCreateToken }
func (c *CreateToken) caller() Caller { return c.Caller }
func (*CreateToken) traits() traits   { return traits{needsStoredCaller: true} }

func (c *CreateToken) grantedPolicies() []string { return c.Token.Policies }

// stale reports a change of the role or of the mount's TTLs, which shaped the token.
func (c *CreateToken) stale(m *Machine, epoch uint64) bool {
	return m.rules.creationChanged(c.Token.Role, epoch)
}

// growth always admits the root token of an operator with access to a node's disk.
func (c *CreateToken) growth(*Machine) growth {
	if c.Caller.Token.IsZero() && c.Token.HasPolicy(policy.Root) {
		return noGrowth
	}
	return ordinaryGrowth
}

// apply repeats all checks of the proposer, whose replica may have been behind.
func (c *CreateToken) apply(m *Machine, x *applyContext) Result {
	create := *c
	if r, ok := m.tokens.assignEntity(&create.Token, x); !ok {
		return r
	}
	m.withholdIssuer(&create.Token, c.Token.Login.Entity)
	if r, ok := m.assignLimits(&create, x); !ok {
		return r
	}
	if r, ok := m.tokens.bindToCreator(&create, c.Token.Login.Account, x); !ok {
		return r
	}
	m.tokens.assignProof(&create.Token, x)
	return m.createInBudgets(&create, x)
}

// insert adds the token. Unlike apply, it accepts the token of a login.
func (c *CreateToken) insert(m *Machine, x *applyContext) Result {
	rec := c.Token
	if r, ok := checkRecord(&rec); !ok {
		return r
	}
	if r, ok := m.tokens.checkHint(rec.Hint); !ok {
		return r
	}
	if r, ok := m.tokens.checkInheritance(&rec); !ok {
		return r
	}
	if r, ok := m.tokens.checkLimits(&rec, x); !ok {
		return r
	}
	if rec.TrackUsage && !m.meta.supports(UsageVersion) {
		return refuse(Invalid, refusal.UsageUnsupported, UsageVersion)
	}
	if !m.meta.supports(FullNameVersion) {
		rec.FullName = ""
	}
	if r, ok := m.tokens.checkPrivileges(c, x); !ok {
		return r
	}
	if r, ok := m.tokens.checkRoom(&rec); !ok {
		return r
	}
	if m.meta.supports(maxLifeVersion) {
		rec.TTL, rec.Period, rec.ExplicitMax = min(rec.TTL, MaxLife), min(rec.Period, MaxLife),
			min(rec.ExplicitMax, MaxLife)
	}
	var parent, holder forest.Ref
	if !rec.Orphan() {
		parent = x.caller
	}
	if !c.Elevated || rec.Role != "" { // a role elevates without sudo
		holder = x.caller
	}
	rec.Created, rec.UsesLeft, rec.LeaseTTL, rec.Renewed, rec.Deadline = x.at, rec.NumUses, rec.TTL, 0,
		deadlineOf(&rec, x.at)
	ref, r := m.insertToken(&rec, parent, holder)
	if r.Code != 0 {
		return r
	}
	if m.dedup.answers.Len() > 0 {
		m.dedup.answers.Drop(rec.Hash) // records of an earlier token with this hash
	}
	m.meta.events.addToken(EventTokenCreated, "", m.tokens.forest.Token(ref))
	return Result{Token: &rec}
}

// deadlineOf returns the deadline of a token that is created at the given time, 0 if it has none.
func deadlineOf(rec *token.Record, at token.Instant) token.Instant {
	if rec.TTL <= 0 {
		return 0
	}
	return at.Add(rec.TTL)
}

// checkRecord returns a refusal and false if the record is invalid.
func checkRecord(rec *token.Record) (r Result, ok bool) {
	switch {
	case rec.Hash.IsZero():
		r = refuse(Invalid, refusal.TokenWithoutHash)
	case rec.Accessor == "" || len(rec.Accessor) > maxAccessor:
		r = refuse(Invalid, refusal.AccessorLength, maxAccessor, len(rec.Accessor))
	case rec.Type != token.Service:
		r = refuse(Invalid, refusal.UnknownTokenType, uint8(rec.Type))
	case rec.Path == "":
		r = refuse(Invalid, refusal.TokenWithoutPath)
	case rec.TTL < 0 || rec.Period < 0 || rec.ExplicitMax < 0:
		r = refuse(Invalid, refusal.NegativeDuration)
	case rec.TTL == 0 && !rec.HasPolicy(policy.Root):
		r = refuse(Invalid, refusal.TokenWithoutTTL)
	case !isSortedSet(rec.Policies):
		r = refuse(Invalid, refusal.UnsortedPolicies)
	default:
		return r, true
	}
	return r, false
}

func isSortedSet(names []string) bool {
	for i := 1; i < len(names); i++ {
		if names[i-1] >= names[i] {
			return false
		}
	}
	return true
}

// checkRoom returns a refusal and false if the token is too large, or if it is large and all large
// tokens together have reached MaxLargeTokens.
func (ts *Tokens) checkRoom(rec *token.Record) (r Result, ok bool) {
	if !ts.meta.supports(tokenBoundsVersion) || rec.Size() <= forest.LargeProperties {
		return r, true
	}
	if rec.Size() > MaxTokenBytes {
		return refuse(Invalid, refusal.TokenTooLarge, MaxTokenBytes, rec.Size()), false
	}
	if ts.forest.ExcessBytes() >= MaxLargeTokens {
		return refuse(Unavailable, refusal.LargeTokensFull, forest.LargeProperties, MaxLargeTokens>>20), false
	}
	return r, true
}

// isOperatorRoot reports whether a root token without a caller is one that an operator has generated.
// It must expire, unless it comes from the routes that take unseal keys.
func (ts *Tokens) isOperatorRoot(c *CreateToken) bool {
	byKeys := ts.meta.supports(EscrowVersion) && strings.HasPrefix(c.Token.Path, "sys/generate-root")
	return ts.meta.supports(operatorRootVersion) && c.Elevated && (c.Token.TTL > 0 || byKeys)
}

// checkPrivileges returns a refusal and false if the token would have more privileges than its
// caller may grant.
func (ts *Tokens) checkPrivileges(c *CreateToken, x *applyContext) (r Result, ok bool) {
	root := c.Token.HasPolicy(policy.Root)
	switch {
	case x.caller == 0 && !c.Token.Orphan():
		r = refuse(Invalid, refusal.ParentWithoutCaller)
	case x.caller == 0 && root && !ts.isOperatorRoot(c):
		r = refuse(Invalid, refusal.RootNeedsRootParent)
	case x.caller == 0:
		return r, true
	case !c.Token.Orphan() && c.Token.Parent != c.Caller.Token:
		r = refuse(Invalid, refusal.ParentIsNotCaller)
	case ts.forest.Token(x.caller).UseLimited():
		r = refuse(Invalid, refusal.LimitedParent)
	case ts.forest.Token(x.caller).HasPolicy(policy.Root):
		if !root || c.Token.TTL > 0 || ts.forest.Record(x.caller).TTL == 0 {
			return r, true
		}
		r = refuse(Invalid, refusal.ExpiringRootParent)
	case root:
		r = refuse(Invalid, refusal.RootNeedsRootParent)
	case c.Elevated:
		return r, true
	default:
		for _, p := range c.Token.Policies {
			if !ts.forest.Token(x.caller).HasPolicy(p) {
				return refuse(Invalid, refusal.PoliciesExceedParent), false
			}
		}
		return r, true
	}
	return r, false
}

// releaseDeadHash makes the hash of a dead token available to a new one, so that clients cannot
// observe whether a dead token was reclaimed.
//
// While deaths wait to be audited, and always from cluster version 1 on, the dead token stays under
// another hash. It keeps its accessor, which no other token gets, because accessors are random.
func (ts *Tokens) releaseDeadHash(h token.Hash, a token.Accessor) {
	if ts.audit.defersPurge() || ts.meta.supports(hashReleaseVersion) {
		if ref := ts.forest.Find(h); ref != 0 && !ts.forest.Alive(ref, ts.meta.at) {
			ts.forest.ReleaseHash(ref)
		}
		return
	}
	for _, ref := range []forest.Ref{ts.forest.Find(h), ts.forest.FindAccessor(a)} {
		if ref == 0 || ts.forest.Alive(ref, ts.meta.at) {
			continue
		}
		ts.expire(ts.forest.Len())
		ts.forest.Reclaim(ts.forest.Len())
		return
	}
}

// insertToken adds a token to the forest, or returns a refusal. Every token but the first root token
// enters here, so no command can escape the lease count quotas. holder is as in admitToken.
func (m *Machine) insertToken(rec *token.Record, parent, holder forest.Ref) (forest.Ref, Result) {
	if r, ok := m.leaseQuotas.admitToken(rec, holder); !ok {
		return 0, r
	}
	m.tokens.releaseDeadHash(rec.Hash, rec.Accessor)
	if !m.tokens.releaseKey(rec.Hash) {
		return 0, refuse(Invalid, refusal.DuplicateTokenID)
	}
	ref, err := m.tokens.forest.Insert(rec, parent)
	switch {
	case errors.Is(err, forest.ErrDuplicateHash):
		return 0, refuse(Invalid, refusal.DuplicateTokenID)
	case err != nil:
		return 0, refuseBecause(Invalid, refusal.TokenNotCreated, err)
	}
	return ref, Result{}
}
