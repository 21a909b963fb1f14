package fsm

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

// UnsettledChildren returns as many children that depend on parent as one SettleTokens accepts.
// after is zero for the first call, and then the result next, which is zero at the end.
func (ts *Tokens) UnsettledChildren(
	parent, after token.Hash, inherited *token.Inherited,
) (children []forest.TokenCopy, next token.Hash) {
	ref := ts.findLive(Target{Token: parent})
	if ref == 0 {
		return nil, next
	}
	size, added := 0, inherited.Size()
	last := ts.forest.Token(ref).UnsettledChildren(ts.forest.Find(after), maxChildrenVisits, func(t forest.Token) bool {
		c := t.Copy()
		children, size = append(children, c), size+c.Size()+added
		return len(children) < maxSettledTokens && size < maxSettledBytes
	})
	if last != 0 {
		next = ts.forest.Token(last).Hash()
	}
	return children, next
}

// SettleTokens stores what tokens inherit from their parent. It precedes a RevokeOrphan, which
// removes the parent on which the tokens of earlier releases depend.
type SettleTokens struct {
	Tokens    []token.Accessor `cbor:"1,keyasint"`
	Inherited token.Inherited  `cbor:"2,keyasint"`
}

func (*SettleTokens) Kind() Kind { return KindSettleTokens }

// growth counts settling as a part of the revocation that it prepares.
func (*SettleTokens) growth(*Machine) growth { return rescueGrowth }

// apply skips dead and settled tokens. A refusal keeps the tokens before it settled, which changes
// nothing that clients see.
func (c *SettleTokens) apply(m *Machine, _ *applyContext) Result {
	if !m.meta.supports(InheritanceVersion) || len(c.Tokens) > maxSettledTokens {
		return refuse(Invalid, refusal.InvalidSettlement, maxSettledTokens, InheritanceVersion)
	}
	for _, accessor := range c.Tokens {
		ref := m.tokens.findLive(Target{Accessor: accessor})
		if ref == 0 {
			continue
		}
		rec := m.tokens.forest.Record(ref)
		if !rec.DependsOnParent() {
			continue
		}
		rec.Inherited = &c.Inherited
		if r, ok := m.tokens.checkRoom(&rec); !ok {
			return r
		}
		m.tokens.forest.Settle(ref, rec.Inherited)
	}
	return Result{}
}

// checkInheritance returns a refusal and false if the cluster cannot store what rec inherits.
func (ts *Tokens) checkInheritance(rec *token.Record) (r Result, ok bool) {
	if !ts.meta.supports(InheritanceVersion) && (rec.Settled || rec.Inherited != nil) {
		return refuse(Invalid, refusal.InheritanceUnsupported, InheritanceVersion), false
	}
	return r, true
}
