package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// InheritanceVersion is the cluster version from which a token can store what it inherits from its
// creator (token.Record.Settled and Inherited), and from which SettleTokens is accepted.
const InheritanceVersion = 4

// Bounds of one SettleTokens, and of the search for its tokens.
const (
	maxSettledTokens  = 256
	maxSettledBytes   = 1 << 20
	maxChildrenVisits = 4096
)

// UnsettledChildren returns a page of the children of parent that do not store yet what they
// inherit. A page has as many children as one SettleTokens accepts. after is zero for the first
// page, and otherwise the result next of the previous call. next is zero after the last page.
func (ts *Tokens) UnsettledChildren(
	parent, after token.Hash, inherited *token.Inherited,
) (children []forest.TokenCopy, next token.Hash) {
	ref := ts.FindLive(Target{Token: parent})
	if ref == 0 {
		return nil, next
	}
	size, added := 0, inherited.Size()
	last := ts.Forest.Token(ref).UnsettledChildren(ts.Forest.Find(after), maxChildrenVisits, func(t forest.Token) bool {
		c := t.Copy()
		children = append(children, c)
		size += c.Size() + added
		return len(children) < maxSettledTokens && size < maxSettledBytes
	})
	if last != 0 {
		next = ts.Forest.Token(last).Hash()
	}
	return children, next
}

// SettleTokens stores in tokens what they inherit from their parent. Tokens of earlier releases
// read these values from the parent, so the command precedes the RevokeOrphan that removes the
// parent.
type SettleTokens struct {
	Tokens    []token.Accessor `cbor:"1,keyasint"`
	Inherited token.Inherited  `cbor:"2,keyasint"`
}

func (*SettleTokens) Kind() Kind                 { return KindSettleTokens }
func (*SettleTokens) Scoped()                    {}
func (*SettleTokens) GoingBack(*Machine) Outcome { return Undone }

// Growth uses the rescue reserve of the memory budget, because settling prepares a revocation.
func (*SettleTokens) Growth(*Machine) Growth { return rescueGrowth }

// Apply skips dead and settled tokens. If it refuses a token, the earlier tokens of the list stay
// settled, which changes nothing that clients see.
func (c *SettleTokens) Apply(m *Machine, x *ApplyContext) Result {
	if !m.Meta.Supports(InheritanceVersion) || len(c.Tokens) > maxSettledTokens {
		return Refuse(Invalid, refusal.InvalidSettlement, maxSettledTokens, InheritanceVersion)
	}
	for _, accessor := range c.Tokens {
		ref := x.ResolveToken(m, Target{Accessor: accessor})
		if ref == 0 {
			continue
		}
		rec := m.Tokens.Forest.Record(ref)
		if !rec.DependsOnParent() {
			continue
		}
		rec.Inherited = &c.Inherited
		if r, ok := m.Tokens.CheckRoom(&rec); !ok {
			return r
		}
		m.Tokens.Forest.Settle(ref, rec.Inherited)
	}
	return Result{}
}

// checkInheritance returns a refusal and false if the cluster cannot store what rec inherits.
func (ts *Tokens) checkInheritance(rec *token.Record) (r Result, ok bool) {
	if !ts.Meta.Supports(InheritanceVersion) && (rec.Settled || rec.Inherited != nil) {
		return Refuse(Invalid, refusal.InheritanceUnsupported, InheritanceVersion), false
	}
	return r, true
}
