package fsm

import (
	"errors"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/receipt"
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

// tokenMount is the path of the token store.
const tokenMount = "auth/token/"

// CreateToken adds a token. The proposer has generated its hash and accessor. Parent is the caller
// or zero. apply sets Created, Deadline, UsesLeft and LeaseTTL.
type CreateToken struct {
	Caller Caller       `cbor:"1,keyasint,omitzero"`
	Token  token.Record `cbor:"2,keyasint"`
	// Elevated permits policies that the parent does not have. The proposer sets it for a caller
	// with sudo on the path and for a role with allowed policies. Without a caller, it permits an
	// expiring root token, for an operator with access to a node's disk.
	Elevated bool `cbor:"3,keyasint,omitempty"`
}

func (*CreateToken) Kind() Kind       { return KindCreateToken }
func (c *CreateToken) caller() Caller { return c.Caller }

// stale reports a change of the role or of the mount's TTLs, which shaped the token.
func (c *CreateToken) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.changedSince(mountKey(tokenMount), epoch) || (c.Token.Role != "" && m.rules.changes.changedSince(roleKey(c.Token.Role), epoch))
}

// apply repeats all checks of the proposer, whose replica may have been behind.
func (c *CreateToken) apply(m *Machine, x *applyContext) Result {
	if !c.Token.Login.IsZero() {
		return refuse(Invalid, "only a login makes the token of a login")
	}
	return c.insert(m, x)
}

// insert adds the token. Unlike apply, it accepts the token of a login.
func (c *CreateToken) insert(m *Machine, x *applyContext) Result {
	rec := c.Token
	if r, ok := checkRecord(&rec); !ok {
		return r
	}
	if r, ok := m.tokens.checkInheritance(&rec); !ok {
		return r
	}
	if r, ok := m.tokens.checkPrivileges(c, x); !ok {
		return r
	}
	if r, ok := m.tokens.checkRoom(&rec); !ok {
		return r
	}
	if m.meta.version >= 1 {
		rec.TTL, rec.Period, rec.ExplicitMax = min(rec.TTL, MaxLife), min(rec.Period, MaxLife), min(rec.ExplicitMax, MaxLife)
	}
	var parent forest.Ref
	if !rec.Orphan() {
		parent = x.caller
	}
	rec.Created, rec.UsesLeft, rec.LeaseTTL, rec.Renewed, rec.Deadline = x.at, rec.NumUses, rec.TTL, 0, deadlineOf(&rec, x.at)
	m.tokens.releaseDeadHash(rec.Hash, rec.Accessor)
	ref, err := m.tokens.forest.Insert(&rec, parent)
	switch {
	case errors.Is(err, forest.ErrDuplicateHash):
		return refuse(Invalid, "cannot create a token with a duplicate ID")
	case err != nil:
		return refuse(Invalid, "cannot create the token: %v", err)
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
		r = refuse(Invalid, "a token needs a hash")
	case rec.Accessor == "" || len(rec.Accessor) > maxAccessor:
		r = refuse(Invalid, "an accessor has 1 to %d bytes, this one has %d", maxAccessor, len(rec.Accessor))
	case rec.Type != token.Service:
		r = refuse(Invalid, "unknown token type %d", rec.Type)
	case rec.Path == "":
		r = refuse(Invalid, "a token needs a source path")
	case rec.TTL < 0 || rec.Period < 0 || rec.ExplicitMax < 0:
		r = refuse(Invalid, "durations cannot be negative")
	case rec.TTL == 0 && !rec.HasPolicy(policy.Root):
		r = refuse(Invalid, "only root tokens may live for ever")
	case !slices.IsSorted(rec.Policies) || hasAdjacentDuplicate(rec.Policies):
		r = refuse(Invalid, "policies must be sorted and without duplicates")
	default:
		return r, true
	}
	return r, false
}

func hasAdjacentDuplicate(s []string) bool {
	for i := 1; i < len(s); i++ {
		if s[i] == s[i-1] {
			return true
		}
	}
	return false
}

// checkRoom returns a refusal and false if the token is too large, or if it is large and all large
// tokens together have reached MaxLargeTokens.
func (ts *Tokens) checkRoom(rec *token.Record) (r Result, ok bool) {
	if ts.meta.version < 1 || rec.Size() <= forest.LargeProperties {
		return r, true
	}
	if rec.Size() > MaxTokenBytes {
		return refuse(Invalid, "a token has at most %d bytes of metadata, policies and names, this one has %d", MaxTokenBytes, rec.Size()), false
	}
	if ts.forest.ExcessBytes() >= MaxLargeTokens {
		return refuse(Unavailable, "tokens with more than %d bytes of metadata, policies and names have %d MiB, which is all they may have: use less, or try again later", forest.LargeProperties, MaxLargeTokens>>20), false
	}
	return r, true
}

// checkPrivileges returns a refusal and false if the token would have more privileges than its
// caller may grant.
func (ts *Tokens) checkPrivileges(c *CreateToken, x *applyContext) (r Result, ok bool) {
	root := c.Token.HasPolicy(policy.Root)
	switch {
	case x.caller == 0 && !c.Token.Orphan():
		r = refuse(Invalid, "a token without a caller has no parent")
	case x.caller == 0 && root && !(ts.meta.version >= 1 && c.Elevated && c.Token.TTL > 0):
		r = refuse(Invalid, "root tokens may not be created without parent token being root")
	case x.caller == 0:
		return r, true
	case !c.Token.Orphan() && c.Token.Parent != c.Caller.Token:
		r = refuse(Invalid, "the parent of a token is its creator")
	case ts.forest.Token(x.caller).Limited():
		r = refuse(Invalid, "restricted use token cannot generate child tokens")
	case ts.forest.Token(x.caller).HasPolicy(policy.Root):
		if !root || c.Token.TTL > 0 || ts.forest.Record(x.caller).TTL == 0 {
			return r, true
		}
		r = refuse(Invalid, "expiring root tokens cannot create non-expiring root tokens")
	case root:
		r = refuse(Invalid, "root tokens may not be created without parent token being root")
	case c.Elevated:
		return r, true
	default:
		for _, p := range c.Token.Policies {
			if !ts.forest.Token(x.caller).HasPolicy(p) {
				return refuse(Invalid, "child policies must be subset of parent"), false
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
	if ts.audit.defersPurge() || ts.meta.version >= 1 {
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

// UseToken charges one use of a limited caller without another effect: for a read or a denied
// request.
type UseToken struct {
	Caller Caller `cbor:"1,keyasint"`
	// AnyEpoch charges the caller at any epoch, for a denied request.
	AnyEpoch bool `cbor:"2,keyasint,omitempty"`
}

func (*UseToken) Kind() Kind       { return KindUseToken }
func (c *UseToken) caller() Caller { return c.Caller }

// apply has nothing to do: Machine.authorizeCaller has charged the caller.
func (*UseToken) apply(*Machine, *applyContext) Result { return Result{} }

// ChargeToken is UseToken with a receipt. While the receipt for Key is valid, the command charges
// nothing and returns Replayed. That result does not imply that the token is alive.
type ChargeToken struct {
	Caller Caller      `cbor:"1,keyasint"`
	Key    receipt.Key `cbor:"2,keyasint"`
}

func (*ChargeToken) Kind() Kind { return KindChargeToken }

func (c *ChargeToken) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	ref := ts.findLive(Target{Token: c.Caller.Token})
	switch {
	case m.meta.version < FilterVersion:
		return refuse(Invalid, "a receipt needs cluster version %d", FilterVersion)
	case ts.receipts.Has(c.Key, x.at):
		return Result{Code: Replayed}
	case ref == 0:
		return refuse(Forbidden, "permission denied")
	}
	var usedUp *receipt.UsedUp
	if rec := ts.forest.Record(ref); rec.UsesLeft == 1 {
		rec.UsesLeft = 0
		usedUp = &receipt.UsedUp{Record: rec, Parent: m.dedup.afterDeathOf(ref, &rec).Parent}
	}
	r := m.applyCommand(&UseToken{Caller: c.Caller})
	if r.Caller != nil {
		ts.receipts.Trim(m.budget.evictingLimit())
		ts.receipts.Add(c.Key, x.at, usedUp)
	}
	return r
}

// HasReceipt reports whether a repeat of the charge k is free at now.
func (ts *Tokens) HasReceipt(k receipt.Key, now token.Instant) bool {
	return ts.receipts.Has(k, ts.meta.now(now))
}

// UsedUp returns the read-only record of a token whose last use was a recent ChargeToken. It
// returns nil if the token would be expired, revoked or locked by now.
func (ts *Tokens) UsedUp(h token.Hash, now token.Instant) *token.Record {
	u, now := ts.receipts.UsedUp(h), ts.meta.now(now)
	if u == nil || u.Record.Deadline != 0 && u.Record.Deadline <= now {
		return nil
	}
	if parent := ts.forest.FindAccessor(u.Parent); u.Parent != "" && (parent == 0 || !ts.forest.Alive(parent, now)) {
		return nil
	}
	if t := ts.detach(&u.Record, u.Parent, now); len(ts.locks.matching(now, t.lockedBy)) > 0 || ts.recent.revokes(t, u.At()) {
		return nil
	}
	return &u.Record
}

// UseResolution is the time after a recorded use in which further uses of the token are ignored.
const UseResolution = 2 * time.Minute

// MaxUses is the largest number of uses in one RecordUses.
const MaxUses = 8192

// Use is the time at which a token authenticated a request.
type Use struct {
	Token token.Hash         `cbor:"1,keyasint"`
	At    forest.UnixSeconds `cbor:"2,keyasint"`
}

// UseIsRedundant reports whether u need not be proposed: the cluster does not record uses, the
// token is gone, or its recorded use is recent enough.
func (ts *Tokens) UseIsRedundant(u Use) bool {
	ref := ts.forest.Find(u.Token)
	return ts.meta.version < FilterVersion || ref == 0 || u.At.Instant().Sub(ts.forest.Token(ref).LastUsed()) < UseResolution
}

// RecordUses sets the last use of tokens. It never moves one back, or into the future.
type RecordUses struct {
	Uses []Use `cbor:"1,keyasint"`
}

func (*RecordUses) Kind() Kind { return KindRecordUses }

func (c *RecordUses) apply(m *Machine, x *applyContext) Result {
	if m.meta.version < FilterVersion || len(c.Uses) > MaxUses {
		return refuse(Invalid, "a command records at most %d uses, from cluster version %d on", MaxUses, FilterVersion)
	}
	for _, u := range c.Uses {
		if ref := m.tokens.forest.Find(u.Token); ref != 0 {
			m.tokens.forest.Token(ref).RecordUse(min(u.At.Instant(), x.at))
		}
	}
	return Result{}
}

// RenewToken extends a token. DefaultTTL and MaxTTL are those of the mount.
type RenewToken struct {
	Caller     Caller        `cbor:"1,keyasint"`
	Target     Target        `cbor:"2,keyasint"`
	Increment  time.Duration `cbor:"3,keyasint,omitempty"`
	DefaultTTL time.Duration `cbor:"4,keyasint"`
	MaxTTL     time.Duration `cbor:"5,keyasint"`
	// Period and ExplicitMax are the current values of the token's role, 0 without a role.
	Period      time.Duration `cbor:"6,keyasint,omitempty"`
	ExplicitMax time.Duration `cbor:"7,keyasint,omitempty"`
}

func (*RenewToken) Kind() Kind       { return KindRenewToken }
func (c *RenewToken) caller() Caller { return c.Caller }

// stale reports a change of the role or of the mount's TTLs, which determine the new deadline.
func (c *RenewToken) stale(m *Machine, epoch uint64) bool {
	if m.rules.changes.changedSince(mountKey(tokenMount), epoch) {
		return true
	}
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return false
	}
	role := m.tokens.forest.Record(ref).Role
	return role != "" && m.rules.changes.changedSince(roleKey(role), epoch)
}

// apply follows Vault's CalculateTTL: a period overrides the increment, the increment overrides the
// last granted TTL, and the deadline never exceeds the creation time plus the effective maximum.
func (c *RenewToken) apply(m *Machine, x *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return refuse(NotFound, "token not found")
	}
	rec := m.tokens.forest.Record(ref)
	t := TTLRules{
		Increment: c.Increment, TTL: rec.LeaseTTL, Period: rec.Period, ExplicitMax: rec.ExplicitMax,
		Default: c.DefaultTTL, Max: c.MaxTTL, Created: rec.Created,
	}
	if rec.Role != "" {
		t.Period, t.ExplicitMax = c.Period, minNonZero(rec.ExplicitMax, c.ExplicitMax)
	}
	return m.tokens.renew(ref, &rec, t, x)
}

// renew sets the deadline of a live token by the given rules.
func (ts *Tokens) renew(ref forest.Ref, rec *token.Record, t TTLRules, x *applyContext) Result {
	if !rec.Renewable || rec.Deadline == 0 {
		return refuse(Invalid, "lease is not renewable")
	}
	if ts.meta.version >= 1 {
		t = t.Bounded()
	}
	g, ok := t.Resolve(x.at)
	if !ok {
		return refuse(Invalid, "past the max TTL, cannot renew")
	}
	ts.forest.Renew(ref, g.Until, x.at, g.TTL)
	ts.meta.events.addToken(EventTokenRenewed, "", ts.forest.Token(ref))
	*rec = ts.forest.Record(ref)
	return Result{Token: rec, Granted: g.TTL, Asked: g.Asked, Max: g.Max}
}

// minNonZero returns the smaller of two maxima; 0 means no maximum.
func minNonZero(a, b time.Duration) time.Duration {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// MaxLife is the longest lifetime of a token or lease, from cluster version 1 on. Much longer ones
// would exceed the range of token.Instant, which ends in 2262.
const MaxLife = 100 * 365 * 24 * time.Hour

// TTLRules determine the remaining lifetime of a token or lease. Durations of 0 are unset.
type TTLRules struct {
	Increment   time.Duration // requested by this renewal
	TTL         time.Duration // requested at creation, or granted last
	Period      time.Duration
	ExplicitMax time.Duration
	Default     time.Duration // of the mount
	Max         time.Duration // of the mount
	Created     token.Instant // 0 for a new one
}

// Bounded returns the rules with all durations limited to MaxLife.
func (t TTLRules) Bounded() TTLRules {
	for _, d := range []*time.Duration{&t.Increment, &t.TTL, &t.Period, &t.ExplicitMax, &t.Default, &t.Max} {
		*d = min(*d, MaxLife)
	}
	return t
}

// GrantedTTL is the result of TTLRules. Asked and Max are set if the TTL was capped.
type GrantedTTL struct {
	TTL   time.Duration
	Asked time.Duration
	Max   time.Duration
	// PeriodCapped reports that the period exceeded Max.
	PeriodCapped bool
	// Until is the deadline: now + TTL, limited to creation + maximum.
	Until token.Instant
}

// Resolve computes the TTL at now. It returns false if the maximum lifetime has ended. It is pure,
// so that the proposer can predict the result of apply for its response.
func (t TTLRules) Resolve(now token.Instant) (GrantedTTL, bool) {
	start := t.Created
	if start == 0 {
		start = now
	}
	limit := minNonZero(t.Max, t.ExplicitMax)
	var g GrantedTTL
	var end token.Instant
	if t.Period > 0 {
		g.TTL = t.Period
		if t.Period > limit && limit > 0 {
			g = GrantedTTL{TTL: limit, Asked: t.Period, Max: limit, PeriodCapped: true}
		}
		if t.ExplicitMax > 0 {
			end = start.Add(t.ExplicitMax)
		}
	} else {
		switch {
		case t.Increment > 0:
			g.TTL = t.Increment
		case t.TTL > 0:
			g.TTL = t.TTL
		default:
			g.TTL = t.Default
		}
		end = start.Add(limit)
	}
	g.Until = now.Add(g.TTL)
	if end == 0 {
		return g, g.TTL > 0
	}
	// Vault compares whole seconds, so a token created in the current second still gets its full
	// TTL. The deadline itself is exact.
	left := wholeSecond(end).Sub(wholeSecond(now))
	if left <= 0 || end <= now {
		return GrantedTTL{}, false
	}
	if g.TTL > left {
		g = GrantedTTL{TTL: left, Asked: g.TTL, Max: left}
	}
	g.Until = min(now.Add(g.TTL), end)
	return g, g.TTL > 0
}

func wholeSecond(i token.Instant) token.Instant { return i - i%token.Instant(time.Second) }
