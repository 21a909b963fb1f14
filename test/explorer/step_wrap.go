package explorer

import (
	"fmt"
	"maps"
	"slices"
)

// wrappingStep wraps a value, or the answer to a request that works on an empty budget.
func wrappingStep(g *generator) step {
	a := action{
		name: "wrap a value", call: post("sys/wrapping/wrap", object{"value": "a"}), access: access{needs: wrapValues},
	}
	if g.percent(50) {
		a = action{
			name: "wrap a free answer", call: post("sys/grove/own/tokens/revoke", object{"accessor": "none"}),
			access: access{needs: manageOwn, free: true},
		}
	}
	actor := g.actorWith(a.needs, func(t *token) bool { return t.isMetered() || g.percent(30) })
	return holderStep(actor,
		fmt.Sprintf("writes %s %s, wrapped, three times", a.call.path, a.call.body), func(w *world, by *key) {
			for range 3 { // a small budget runs out
				own := a
				own.by = by
				w.begin(&own, delivery{wrapped: true})
			}
		})
}

func unwrappingStep(g *generator) step {
	name := g.key(func(k *key) bool { return k.token.wrapping && k.token.uses > 0 })
	if g.percent(25) {
		return holderStep(name, "is rewrapped", (*world).rewrap)
	}
	return holderStep(name, "is unwrapped", (*world).unwrap)
}

func (w *world) unwrap(k *key) {
	why := w.refusal(k, access{})
	r := w.sendAsStep(post("sys/wrapping/unwrap", object{}).as(k.value))
	if !w.judge("unwrapping", k, why, r.ok()) {
		return
	}
	k.token.spend(access{})
	if k.content != nil {
		k.content.value = r.envelope().Auth.ClientToken
	}
}

// rewrap lets the administrator exchange a wrapping token, as a service that stores it would.
func (w *world) rewrap(k *key) {
	why := w.refusal(k, access{})
	r := w.sendAsStep(post("sys/wrapping/rewrap", object{"token": k.value}).as(root))
	if w.judge("rewrap", k, why, r.ok()) {
		k.token.spend(access{})
		w.addWrappingToken(r.envelope(), k.token, k.content)
	}
}

func repeatStep(g *generator) step {
	if len(g.w.actions) == 0 {
		return step{}
	}
	number := pick(g, slices.Sorted(maps.Keys(g.w.actions))...)
	return step{text: fmt.Sprint("the request of step ", number, " is repeated"), byHolder: true, play: func(w *world) {
		if a := w.actions[number]; a != nil {
			w.actor = a.by
			w.perform(a)
		}
	}}
}
