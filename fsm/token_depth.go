package fsm

import "github.com/tokengrove/grove/fsm/token"

// Depth returns the number of ancestors of a token, or most if it has more. It returns 0 for a token
// that is not stored.
func (ts *Tokens) Depth(h token.Hash, most int) (depth int) {
	for r := ts.forest.Find(h); r != 0 && depth < most; depth++ {
		if r = ts.forest.Parent(r); r == 0 {
			break
		}
	}
	return depth
}
