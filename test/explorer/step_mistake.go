package explorer

// mistakeStep draws the next part of a mistake: a revocation, one on purpose below it, and the undoing.
func mistakeStep(g *generator) step {
	if g.w.moment == nil {
		return saveStep(g)
	} else if g.w.mistake == nil {
		target := g.key(func(k *key) bool {
			_, existed := g.w.moment.tokens[k.token]
			return existed && k.token.accessor != "" && g.w.seen[k].works
		})
		if target == noKey {
			return saveStep(g)
		}
		return tokenStep("revoke by mistake", "revokes "+target+" by mistake", target, (*world).revokeByMistake)
	} else if g.percent(30) {
		return adminStep("undo a request", "undoes the mistaken request", (*world).undoRequest)
	} else if g.percent(45) {
		return adminStep("undo a mistake", "goes back to the moment of the backup, and undoes the mistake", (*world).undoMistake)
	}
	target := g.key(func(k *key) bool { return isPlainKey(k) && !k.token.batch && k.token.descendsFrom(g.w.mistake) })
	return adminStep("revoke on purpose", "revokes "+target+" on purpose", func(w *world) bool {
		k := w.usable(target)
		if k == nil || k != k.token.current || !w.administer(post("auth/token/revoke", object{"token": k.value})) {
			return false
		}
		k.token.revoked = true
		return true
	})
}

func (w *world) revokeByMistake(t *token) bool {
	if w.moment == nil || w.mistake != nil {
		return false
	}
	w.makeMistake(t, post("auth/token/revoke-accessor", object{"accessor": t.accessor}))
	return true
}

func (w *world) undoMistake() bool {
	t := w.mistake
	if t == nil {
		return false
	}
	name := w.node.revocationOf(t.accessor)
	if name == "" {
		w.mistake = nil // the token is younger than the moment
		return false
	}
	w.goBack(w.moment, func() { w.node.rewind(name) }, w.rewind)
	t.mistaken = false
	return true
}

// recoveryStep gets a policy or a login method back from the moment, which must revive nothing else.
func recoveryStep(g *generator) step {
	if g.w.moment == nil {
		return saveStep(g)
	}
	const path = "sys/storage/raft/archive/recover/"
	if name := pick(g, changingPolicies...); g.percent(60) {
		return adminStep("recover a policy", "recovers the policy "+name, func(w *world) bool {
			if w.moment == nil || !w.administer(post(path+"policy", object{"index": 1, "name": name, "overwrite": true})) {
				return false
			}
			w.policies[name] = w.moment.policies[name]
			return true
		})
	}
	return adminStep("recover a mount", "disables auth/userpass, and recovers it", func(w *world) bool {
		if w.moment == nil {
			return false
		}
		w.mustAdminister(call{method: "DELETE", path: "sys/auth/userpass"})
		w.revokeLogins("userpass")
		// The password stays the present one, because its changes hold.
		w.mustAdminister(post(path+"mount", object{"index": 1, "path": "auth/userpass", "revive_credentials": true}))
		return true
	})
}
