package explorer

import (
	"fmt"
	"time"
)

// rotation has the fields of a rotation.
type rotation struct {
	overlap time.Duration
	reissue bool
}

func (g *generator) rotation() rotation {
	return rotation{pick(g, 0, 0, 20*time.Minute, 2160*time.Hour), g.percent(15)}
}

func (r rotation) body() object {
	if r.reissue {
		return object{"reissue": true}
	}
	return object{"overlap": r.overlap.String()}
}

// rotate gives t the key in a response, and starts the overlap of its earlier keys.
func (w *world) rotate(t *token, r rotation, by *key, e envelope) *key {
	for _, k := range w.keys {
		switch {
		case r.reissue && k == t.current:
			k.end = w.now
		case !r.reissue && k.token == t && !k.jwt:
			k.end = earlier(k.end, w.now.Add(r.overlap))
		}
	}
	t.current = w.addKey("t", &key{value: e.Auth.ClientToken, token: t})
	if by.token == t {
		t.current.predecessor = by
	}
	return t.current
}

func selfRotationStep(g *generator) step {
	r, d := g.rotation(), g.delivery()
	actor := g.actorWith(rotateSelf, func(t *token) bool { return hasPrefix(t) || g.percent(15) })
	return holderStep(actor, fmt.Sprint("rotates itself ", jsonText(r.body()), d), func(w *world, by *key) {
		w.begin(&action{
			name: "rotate itself", by: by, call: post("sys/grove/keys/rotate-self", r.body()),
			access:    access{needs: rotateSelf},
			forbidden: func() reason { return refuseIf(by != by.token.current || by.token.batch, beyondLimits) },
			effect:    func(e envelope) *key { return w.rotate(by.token, r, by, e) },
		}, d)
	})
}

func rotationStep(g *generator) step {
	r, d, target, needs := g.rotation(), g.delivery(), g.target(), pick(g, manageOwn, manageOwn, rotateAny)
	text := fmt.Sprintf("rotates %s by the right %v %s%v", target, needs, jsonText(r.body()), d)
	if target == noKey || g.w.named[target].token.isLogin && g.percent(80) {
		return step{} // only root rotates the token of a login
	}
	actor := g.actorWith(needs, func(t *token) bool { return t.isLogin || g.percent(40) })
	return holderStep(actor, text, func(w *world, by *key) {
		if w.named[target] == nil {
			return
		}
		t, body := w.named[target].token, r.body()
		name, path := "rotate an own token", "sys/grove/own/tokens/"+t.accessor+"/rotate"
		if needs == rotateAny {
			name, path, body["accessor"] = "rotate with a grant", "sys/grove/keys/rotate", t.accessor
		}
		w.begin(&action{
			name: name, by: by, call: post(path, body), access: access{needs: needs},
			forbidden: func() reason { return w.rotationRefusal(by, t, needs == rotateAny) },
			effect:    func(e envelope) *key { return w.rotate(t, r, by, e) },
		}, d)
	})
}

// rotationRefusal returns the reason why the holder of a key may not obtain a new key of t. A
// rotation is a creation, so the caller must be able to create such a token.
func (w *world) rotationRefusal(by *key, t *token, granted bool) reason {
	caller, may := by.token, w.rightsOf(by.token)
	switch {
	case caller == t:
		return refuseIf(by != t.current || !granted && !may.has(rotateSelf), beyondLimits)
	case t.isLogin, !t.descendsFrom(caller) && (!granted || caller.narrowed() || len(caller.budgets) > 0):
		return outOfReach
	case caller.batch || caller.uses < unlimited/2, caller.hasBinding && !t.hasBinding,
		caller.scope != nil && t.scope == nil, caller.audience != nil && t.audience == nil:
		return beyondLimits
	case t.role == nil && may.has(createWithSudo):
		return admitted
	case t.role != nil && !may.has(t.madeWith), t.role == nil && may&(createChild|createOrphan) == 0:
		return lacksRight
	}
	return admitted
}

// previousKeyStep ends the overlap of a rotation without the previous key.
func previousKeyStep(g *generator) step {
	target := g.key(func(k *key) bool { return isPlainKey(k) && k != k.token.current && g.w.now.Before(k.end) })
	if target == noKey {
		return overlapStep(g.target())
	}
	return operatorStep(g, "end a previous key", "ends the previous key of "+target, endPreviousKeys, func(w *world) *action {
		if w.named[target] == nil {
			return nil
		}
		t := w.named[target].token
		return &action{
			call: post("sys/grove/keys/revoke-previous", object{"accessor": t.accessor}), access: access{free: true},
			effect: func(envelope) *key {
				for _, k := range w.keys {
					if k.token == t && k != t.current && !k.jwt {
						k.end = earlier(k.end, w.now)
					}
				}
				return nil
			},
		}
	})
}

// overlapStep lets the administrator start an overlap. Those of a token's own rotations cannot be ended
// by others.
func overlapStep(target string) step {
	r := rotation{overlap: 24 * time.Hour}
	return tokenStep("rotate", "rotates "+target+" with an overlap", target, func(w *world, t *token) bool {
		body := r.body()
		body["accessor"] = t.accessor
		answer := w.sendAsStep(post("sys/grove/keys/rotate", body).as(root))
		if answer.ok() {
			w.rotate(t, r, &key{}, answer.envelope())
		}
		return answer.ok()
	})
}

func hasPrefix(t *token) bool { return t.role != nil && t.role.prefix != "" }

func leakReportStep(g *generator) step {
	anyKey := g.percent(10) // most reports concern replaced keys
	leaked := g.key(func(k *key) bool {
		return isPlainKey(k) && hasPrefix(k.token) && (anyKey || k != k.token.current)
	})
	return step{text: "a stranger reports " + leaked + " as leaked", play: func(w *world) {
		k := w.usable(leaked)
		if k == nil {
			return
		}
		if r := w.sendAsStep(post("sys/grove/keys/report-leak", object{"token": k.value})); !r.ok() {
			w.fail("a leak report is refused", "%s: %s", k.name, w.outcome)
		}
		w.tally.count("report a leak", admitted, true)
		if k.token.hasBinding {
			return
		}
		// The thief also has every key that the leaked one has obtained by rotating itself.
		for _, other := range w.keys {
			if other.followsFrom(k) {
				other.end = earlier(other.end, w.now)
				k.token.revoked = k.token.revoked || other == k.token.current
			}
		}
	}}
}

func (k *key) followsFrom(first *key) bool {
	return k != nil && (k == first || k.predecessor.followsFrom(first))
}

func selfRevocationStep(g *generator) step {
	return holderStep(g.actor(0), "revokes itself", func(w *world, by *key) {
		w.begin(&action{
			name: "revoke itself", by: by, call: post("auth/token/revoke-self", object{}), access: access{free: true},
			effect: func(envelope) *key {
				if by == by.token.current {
					by.token.revoked = true
				} else {
					by.end = w.now
				}
				return nil
			},
		}, delivery{})
	})
}
