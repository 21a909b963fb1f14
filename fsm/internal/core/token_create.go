package core

import (
	"errors"
	"strings"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxAccessor is the largest length of an accessor, in bytes.
const MaxAccessor = 64

// Bounds of the texts of tokens, from cluster version 1 on. They never refuse a token of at most
// forest.LargeProperties bytes.
const (
	MaxTokenBytes  = 4 << 20   // per token
	MaxLargeTokens = 256 << 20 // all large tokens, below WideBoundsVersion; the last one may exceed it
)

// FullNameVersion is the cluster version from which a token keeps its token.Record.FullName.
const FullNameVersion = 7

// TokenMount is the path of the token store.
const TokenMount = "auth/token/"

// CreateToken adds a token. The proposer has generated its hash and accessor. Parent is the caller
// or zero. Apply sets Created, Deadline, UsesLeft, LeaseTTL, and the inherited entities and limits.
// Token.Constraints holds only those that the caller asks for; see token.PackedConstraints.Derive.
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

func (*CreateToken) Kind() Kind                 { return KindCreateToken }
func (*CreateToken) Scoped()                    {}
func (*CreateToken) GoingBack(*Machine) Outcome { return Undone }
func (c *CreateToken) Sender() Caller           { return c.Caller }

func (c *CreateToken) grantedPolicies() []string { return c.Token.Policies }

// Traits marks the root token of an operator as OperatesCluster, so that a standby can generate a
// root token of its site.
func (c *CreateToken) Traits() Traits {
	return Traits{NeedsStoredCaller: true, Prechecks: true, OperatesCluster: c.Elevated && c.Caller.IsZero()}
}

// Stale reports a change of the role or of the mount's TTLs, which shaped the token.
func (c *CreateToken) Stale(m *Machine, epoch uint64) bool {
	return m.Rules.creationChanged(c.Token.Namespace(), c.Token.Role, epoch)
}

// Growth always admits the root token of an operator with access to a node's disk.
func (c *CreateToken) Growth(*Machine) Growth {
	if c.Caller.Token.IsZero() && c.Token.HasPolicy(policy.Root) {
		return NoGrowth
	}
	return OrdinaryGrowth
}

// Apply repeats all checks of the proposer, whose replica may have been behind.
func (c *CreateToken) Apply(m *Machine, x *ApplyContext) Result {
	create := *c
	if r, ok := m.assignEntity(&create.Token, x); !ok {
		return r
	}
	m.withholdIssuer(&create.Token, c.Token.Login.Entity)
	if r, ok := m.assignLimits(&create, x); !ok {
		return r
	}
	if r, ok := m.Tokens.bindToCreator(&create, c.Token.Login.Account, x); !ok {
		return r
	}
	m.Tokens.assignProof(&create.Token, x)
	m.Tokens.assignNamedOnly(&create.Token, c.Token.Login.NamedOnly, x)
	m.Tokens.assignOrigin(&create.Token, c.Token.Login.Origin, x)
	return m.createInBudgets(&create, x)
}

// Insert adds the token. Unlike Apply, it accepts the token of a login.
func (c *CreateToken) Insert(m *Machine, x *ApplyContext) Result {
	rec := c.Token
	if r, ok := CheckRecord(&rec); !ok {
		return r
	}
	if r, ok := m.Tokens.CheckHint(rec.Hint); !ok {
		return r
	}
	if r, ok := m.Tokens.checkInheritance(&rec); !ok {
		return r
	}
	if r, ok := m.Tokens.checkLimits(&rec, x); !ok {
		return r
	}
	if rec.TrackUsage && !m.Meta.Supports(UsageVersion) {
		return Refuse(Invalid, refusal.UsageUnsupported, UsageVersion)
	}
	if rec.Login.Origin != "" && !m.Meta.Supports(OriginVersion) {
		return Refuse(Invalid, refusal.OriginsUnsupported, OriginVersion)
	}
	if r, ok := m.Tokens.assignConstraints(&rec, x); !ok {
		return r
	}
	if !m.Meta.Supports(FullNameVersion) {
		rec.FullName = ""
	}
	if r, ok := m.Tokens.checkNamespace(c, x.Caller); !ok {
		return r
	}
	if r, ok := m.Tokens.checkPrivileges(c, x); !ok {
		return r
	}
	if r, ok := m.Tokens.CheckRoom(&rec); !ok {
		return r
	}
	if m.Meta.Supports(MaxLifeVersion) {
		rec.TTL = min(rec.TTL, MaxLife)
		rec.Period = min(rec.Period, MaxLife)
		rec.ExplicitMax = min(rec.ExplicitMax, MaxLife)
	}
	var parent, holder forest.Ref
	if !rec.Orphan() {
		parent = x.Caller
	}
	bySudo := c.Elevated && rec.Role == "" // a role elevates without sudo
	if !bySudo {
		holder = x.Caller
	}
	rec.Created = x.At
	rec.UsesLeft = rec.NumUses
	rec.LeaseTTL = rec.TTL
	rec.Renewed = 0
	rec.Deadline = deadlineOf(&rec, x.At)
	// scope: a new hash and a new accessor must be unique in the cluster.
	return m.AddToken(&rec, parent, holder)
}

// AddToken is InsertToken for a new token, with its event. The caller has checked and completed rec.
func (m *Machine) AddToken(rec *token.Record, parent, holder forest.Ref) Result {
	ref, r := m.InsertToken(rec, parent, holder)
	if r.Code != 0 {
		return r
	}
	if m.Dedup.Answers.Len() > 0 {
		// The records of any earlier token with this hash must go.
		m.Dedup.Answers.Drop(rec.Hash)
	}
	m.Meta.Events.AddToken(EventTokenCreated, "", m.Tokens.Forest.Token(ref))
	return Result{Token: rec}
}

// assignConstraints adds the constraints of the caller to rec. Neither sudo nor a role lifts them.
func (ts *Tokens) assignConstraints(rec *token.Record, x *ApplyContext) (r Result, ok bool) {
	if rec.Constraints != "" && !ts.Meta.Supports(ConstraintsVersion) {
		return Refuse(Invalid, refusal.ConstraintsUnsupported, ConstraintsVersion), false
	}
	var inherited token.PackedConstraints
	if x.Caller != 0 {
		inherited = ts.Forest.Token(x.Caller).Constraints()
	}
	var err error
	if rec.Constraints, err = inherited.Derive(rec.Constraints); err != nil {
		return RefuseFor(Invalid, err), false
	}
	return r, true
}

// deadlineOf returns the deadline of a token that is created at the given time, 0 if it has none.
func deadlineOf(rec *token.Record, at token.Instant) token.Instant {
	if rec.TTL <= 0 {
		return 0
	}
	return at.Add(rec.TTL)
}

// CheckRecord returns a refusal and false if the record is invalid.
func CheckRecord(rec *token.Record) (r Result, ok bool) {
	switch {
	case rec.Hash.IsZero():
		r = Refuse(Invalid, refusal.TokenWithoutHash)
	case rec.Accessor == "" || len(rec.Accessor) > MaxAccessor:
		r = Refuse(Invalid, refusal.AccessorLength, MaxAccessor, len(rec.Accessor))
	case rec.Type != token.Service:
		r = Refuse(Invalid, refusal.UnknownTokenType, uint8(rec.Type))
	case rec.Path == "":
		r = Refuse(Invalid, refusal.TokenWithoutPath)
	case rec.TTL < 0 || rec.Period < 0 || rec.ExplicitMax < 0:
		r = Refuse(Invalid, refusal.NegativeDuration)
	case rec.TTL == 0 && !rec.HasPolicy(policy.Root):
		r = Refuse(Invalid, refusal.TokenWithoutTTL)
	case !isSortedSet(rec.Policies):
		r = Refuse(Invalid, refusal.UnsortedPolicies)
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

// CheckRoom returns a refusal and false if the token is too large. Below WideBoundsVersion, it also
// refuses a large token if all large tokens together have reached MaxLargeTokens.
func (ts *Tokens) CheckRoom(rec *token.Record) (r Result, ok bool) {
	if !ts.Meta.Supports(tokenBoundsVersion) || rec.Size() <= forest.LargeProperties {
		return r, true
	}
	if rec.Size() > MaxTokenBytes {
		return Refuse(Invalid, refusal.TokenTooLarge, MaxTokenBytes, rec.Size()), false
	}
	if !ts.Meta.Supports(WideBoundsVersion) && ts.Forest.ExcessBytes() >= MaxLargeTokens {
		return Refuse(Unavailable, refusal.LargeTokensFull, forest.LargeProperties, MaxLargeTokens>>20), false
	}
	return r, true
}

// isOperatorRoot reports whether a root token without a caller is one that an operator has
// generated. Such a token must expire, unless it comes from the routes that take unseal keys.
func (ts *Tokens) isOperatorRoot(c *CreateToken) bool {
	if !ts.Meta.Supports(operatorRootVersion) || !c.Elevated {
		return false
	}
	byKeys := ts.Meta.Supports(EscrowVersion) && strings.HasPrefix(c.Token.Path, "sys/generate-root")
	return c.Token.TTL > 0 || byKeys
}

// checkPrivileges returns a refusal and false if the token would have more privileges than its
// caller may grant.
func (ts *Tokens) checkPrivileges(c *CreateToken, x *ApplyContext) (r Result, ok bool) {
	root := c.Token.HasPolicy(policy.Root)
	switch {
	case x.Caller == 0 && !c.Token.Orphan():
		r = Refuse(Invalid, refusal.ParentWithoutCaller)
	case x.Caller == 0 && root && !ts.isOperatorRoot(c):
		r = Refuse(Invalid, refusal.RootNeedsRootParent)
	case x.Caller == 0:
		return r, true
	case !c.Token.Orphan() && c.Token.Parent != c.Caller.Token:
		r = Refuse(Invalid, refusal.ParentIsNotCaller)
	case ts.Forest.Token(x.Caller).UseLimited():
		r = Refuse(Invalid, refusal.LimitedParent)
	case ts.Forest.Token(x.Caller).HasPolicy(policy.Root):
		// A root token that never expires needs a creator that never expires.
		isPermanentRoot := root && c.Token.TTL <= 0
		if !isPermanentRoot || ts.Forest.Record(x.Caller).TTL == 0 {
			return r, true
		}
		r = Refuse(Invalid, refusal.ExpiringRootParent)
	case root:
		r = Refuse(Invalid, refusal.RootNeedsRootParent)
	case c.Elevated:
		return r, true
	default:
		for _, p := range c.Token.Policies {
			if !ts.Forest.Token(x.Caller).HasPolicy(p) {
				return Refuse(Invalid, refusal.PoliciesExceedParent), false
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
	if ts.Audit.DefersPurge() || ts.Meta.Supports(hashReleaseVersion) {
		if ref := ts.Forest.Find(h); ref != 0 && !ts.Forest.Alive(ref, ts.Meta.At) {
			ts.Forest.ReleaseHash(ref)
		}
		return
	}
	for _, ref := range []forest.Ref{ts.Forest.Find(h), ts.Forest.FindAccessor(a)} {
		if ref == 0 || ts.Forest.Alive(ref, ts.Meta.At) {
			continue
		}
		ts.expire(ts.Forest.Len())
		ts.Forest.Reclaim(ts.Forest.Len())
		return
	}
}

// InsertToken adds a token to the forest, or returns a refusal. Every token but the first root token
// enters here, so no command can escape Hooks.AdmitToken. The comment of that hook explains the
// argument holder.
func (m *Machine) InsertToken(rec *token.Record, parent, holder forest.Ref) (forest.Ref, Result) {
	for _, admit := range m.Hooks.AdmitToken {
		if r, ok := admit(m, rec, holder); !ok {
			return 0, r
		}
	}
	if r, ok := m.Namespaces.admitToken(); !ok {
		return 0, r
	}
	if m.Meta.Prechecking {
		return 0, EndPrecheck()
	}
	m.Tokens.releaseDeadHash(rec.Hash, rec.Accessor)
	if !m.Tokens.releaseKey(rec.Hash) {
		return 0, Refuse(Invalid, refusal.DuplicateTokenID)
	}
	ref, err := m.Tokens.Forest.Insert(rec, parent)
	switch {
	case errors.Is(err, forest.ErrDuplicateHash):
		return 0, Refuse(Invalid, refusal.DuplicateTokenID)
	case err != nil:
		return 0, refuseBecause(Invalid, refusal.TokenNotCreated, err)
	}
	m.Tokens.inheritCover(ref)
	return ref, Result{}
}
