package forest

import (
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
)

// companionBytes is the estimated memory of a token's budgets or usage history, which are stored
// outside of the forest.
const companionBytes = 1024

// ReportTo makes the forest add each later change of its tokens to l.
func (f *Forest) ReportTo(l *namespace.Ledger) { f.ledger = l }

// CountInto adds all tokens outside of the root namespace to l, including dead ones that are not
// reclaimed.
func (f *Forest) CountInto(l *namespace.Ledger) {
	for i := range allItems(&f.paths.arena) {
		if p := f.paths.at(i); strings.HasPrefix(p.name, namespace.Mark) {
			for r := p.first; r != 0; r = f.nodes.detail(r).source.older {
				f.countToken(l, r, 1)
			}
		}
	}
}

// countToken adds a token to l if sign is 1, and subtracts it if sign is -1. It ignores the tokens
// of the root namespace. Shared texts count in full for each token, so the usage of a namespace
// does not depend on the tokens of other namespaces.
func (f *Forest) countToken(l *namespace.Ledger, r Ref, sign int64) {
	t := f.Token(r)
	path := t.Path()
	if !strings.HasPrefix(path, namespace.Mark) {
		return
	}
	p := f.properties.at(f.nodes.get(r).properties)
	bytes := tokenBytes + propertiesBytes + footprint.Text(len(p.text)+p.index.size()+len(path)+len(f.origins.of(r)))
	if t.Budget() != 0 || t.TracksUsage() {
		bytes += companionBytes
	}
	l.Add(namespace.Of(path), namespace.Usage{Memory: int64(bytes), Tokens: 1}.Times(sign))
}
