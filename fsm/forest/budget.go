package forest

import (
	"cmp"
	"encoding/binary"

	"github.com/tokengrove/grove/fsm/token"
)

// flagBudget marks properties that end with the ID of a budget, in budgetBytes bytes. Every request
// reads the ID, and finds it there without decoding the other fields.
const (
	flagBudget  = 1 << 4
	budgetBytes = 8
)

// appendBudget appends the ID of a budget, unless it is 0, to the encoded properties in b.
func appendBudget(b []byte, id token.BudgetID) []byte {
	if id == 0 {
		return b
	}
	return binary.BigEndian.AppendUint64(b, uint64(id))
}

// withoutBudget returns the encoding up to the end of the login.
func (p *properties) withoutBudget() string {
	if p.text[0]&flagBudget == 0 {
		return p.text
	}
	return p.text[:len(p.text)-budgetBytes]
}

func (p *properties) budget() token.BudgetID {
	if p.text[0]&flagBudget == 0 {
		return 0
	}
	return token.BudgetID(binary.BigEndian.Uint64([]byte(p.text[len(p.text)-budgetBytes:])))
}

// Budget returns the token's nearest budget, 0 if it has none.
func (t Token) Budget() token.BudgetID {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).budget()
}

// SetCustomer replaces the metadata of a token, and gives it the budget id unless it has one.
func (f *Forest) SetCustomer(r Ref, id token.BudgetID, meta map[string]string) {
	rec := f.Record(r)
	hadBudget := rec.Budget != 0
	rec.Meta, rec.Budget = meta, cmp.Or(rec.Budget, id)
	f.replaceProperties(r, &rec)
	if !hadBudget {
		f.countInBudget(r, 1)
	}
}

// OnBudget sets a callback that receives 1 for every inserted token with a budget, and -1 for every
// removed one. The callback must not use the forest.
func (f *Forest) OnBudget(callback func(id token.BudgetID, delta int)) { f.onBudget = callback }

func (f *Forest) countInBudget(r Ref, delta int) {
	if id := f.Token(r).Budget(); id != 0 && f.onBudget != nil {
		f.onBudget(id, delta)
	}
}

// BudgetMembers yields the nearest budget of every token that has one, dead or alive. The order
// differs between replicas.
func (f *Forest) BudgetMembers(yield func(token.BudgetID) bool) {
	for i := range allItems(&f.properties.arena) {
		p := f.properties.at(i)
		if id := p.budget(); id != 0 {
			for range p.tokens {
				if !yield(id) {
					return
				}
			}
		}
	}
}
