package check

import (
	"github.com/anishathalye/porcupine"

	"github.com/tokengrove/grove/test/chaos/history"
)

// model is the sequential specification of a token tree.
var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, input, _ any) (bool, any) {
		in := input.(step)
		next, ok := in.tree.apply(s.(state), in.op)
		return ok, next
	},
	Equal: func(a, b any) bool { return a.(state) == b.(state) },
}

// alive reports whether a token is alive in s. The root token is always alive.
func (k *tokenTree) alive(s state, id history.Token) bool {
	for id != 0 {
		i, own := k.place[id]
		if !own {
			return true // the creator of an orphan is in another tree and does not affect it
		}
		if s.created&(1<<i) == 0 || s.dead&(1<<i) != 0 {
			return false
		}
		id = k.world.tokens[id].parent
	}
	return true
}

// apply applies one operation. It returns the next state, and whether the answer of the operation
// is valid. An operation with unknown outcome may have any answer; if it had no effect, it is
// placed after all others.
func (k *tokenTree) apply(s state, o *history.Operation) (state, bool) {
	if o.Kind == history.RevokePrefix {
		if root := k.place[k.token[0]]; o.Outcome != history.Refused && s.created&(1<<root) != 0 {
			s.dead |= 1 << root
		}
		return s, true
	}
	subject := o.By
	if o.Kind == history.Lookup {
		subject = o.Token
	}
	alive := k.alive(s, subject)
	switch {
	case o.Outcome == history.Refused && o.Answer.Status == 403:
		return s, !alive
	case !alive:
		return s, o.Outcome != history.Applied
	}
	s, right := k.charge(s, o)
	switch {
	case o.Outcome == history.Refused:
	case o.Kind == history.Create:
		i := k.place[o.Token]
		s.created |= 1 << i
		s.left[i] = int8(o.Request.Uses)
	case o.Kind == history.Revoke:
		s.dead |= 1 << k.place[o.Token]
	}
	return s, right || o.Outcome == history.Unknown
}

// charge consumes a use of the caller if it is a use-limited token, and compares the remaining uses
// with the answer. The last use is served and kills the token.
func (k *tokenTree) charge(s state, o *history.Operation) (state, bool) {
	i, own := k.place[o.By]
	if own && k.world.tokens[o.By].limit() > 0 {
		s.left[i]--
		if s.left[i] == 0 {
			s.dead |= 1 << i
		}
	}
	switch {
	case o.Outcome != history.Applied || o.Kind != history.Use && o.Kind != history.Lookup:
		return s, true
	case k.world.tokens[o.Token].limit() == 0:
		return s, o.Answer.Left == 0
	}
	return s, s.left[k.place[o.Token]] == int8(o.Answer.Left)
}
