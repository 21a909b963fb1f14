package explorer

import (
	"fmt"
	"slices"
	"time"
)

// ownTokenStep uses a route of own tokens on any token.
func ownTokenStep(g *generator) step {
	target := g.target()
	actor := g.actorWith(manageOwn, func(t *token) bool { return t.isLogin || g.percent(40) })
	use := pick(g, ownRoutes...)
	return holderStep(actor, fmt.Sprintf(use.text, target), func(w *world, by *key) {
		if w.named[target] == nil {
			return
		}
		t := w.named[target].token
		a := use.action(w, by.token, t)
		a.by, a.needs = by, manageOwn
		a.forbidden = func() reason { return refuseIf(!w.reaches(by.token, t), outOfReach) }
		w.begin(a, delivery{})
	})
}

var ownRoutes = []struct {
	text   string
	action func(w *world, caller, target *token) *action
}{
	{"looks up %s as its own", func(_ *world, _, t *token) *action {
		return &action{name: "look up an own token", call: get("sys/grove/own/tokens/" + t.accessor)}
	}},
	{"revokes %s as its own", func(_ *world, _, t *token) *action {
		return ownRevocation("revoke an own token", object{"accessor": t.accessor}, t)
	}},
	{"revokes %s as its own, by a filter", func(_ *world, _, t *token) *action {
		return ownRevocation("revoke own tokens by filter",
			object{"filter": fmt.Sprintf("accessor == %q", t.accessor)}, t)
	}},
	{"locks %s as its own", func(w *world, caller, t *token) *action {
		l := &lock{tree: t, name: fmt.Sprint("lock-", w.stepNumber), holder: caller, end: w.now.Add(time.Hour)}
		return &action{
			name:      "lock an own token",
			call:      post("sys/grove/own/locks/"+l.name, object{"accessor": t.accessor, "ttl": "1h"}),
			succeeded: func(e envelope) bool { return e.Data.Tokens > 0 },
			effect:    func(envelope) *key { w.locks = append(w.locks, l); return nil },
		}
	}},
}

func ownRevocation(name string, body object, t *token) *action {
	return &action{
		name: name, call: post("sys/grove/own/tokens/revoke", body), access: access{free: true},
		succeeded: func(e envelope) bool { return e.Data.Matched > 0 },
		effect:    func(envelope) *key { t.revoked = true; return nil },
	}
}

// ownUnlockStep tries to lift any lock of a tree, by its name or at the locked token. The checks
// after the step find a lock that was lifted without the right.
func ownUnlockStep(g *generator) step {
	locks := slices.DeleteFunc(slices.Clone(g.w.locks), func(l *lock) bool { return l.tree == nil || l.lifted })
	if len(locks) == 0 {
		return step{}
	}
	target, actor := pick(g, locks...), g.actor(manageOwn)
	if target.holder != nil && g.percent(70) {
		actor = target.holder.current.name
	}
	name, atToken := target.name, g.percent(50)
	text := "lifts " + name + " as its own"
	if atToken {
		text = "lifts the locks of the token that has " + name
	}
	return holderStep(actor, text, func(w *world, by *key) {
		named := w.lockNamed(name)
		if named == nil {
			return
		}
		path := "sys/grove/own/locks/" + name
		if atToken {
			path = "sys/grove/own/tokens/" + named.tree.accessor + "/locks"
		}
		w.begin(&action{
			name: "lift an own lock", by: by, call: call{method: "DELETE", path: path},
			access: access{needs: manageOwn},
			effect: func(envelope) *key {
				for _, l := range w.locks {
					if l.holder != nil && w.reaches(by.token, l.holder) &&
						(l == named || atToken && l.tree == named.tree) {
						l.lifted = true
					}
				}
				return nil
			},
		}, delivery{})
	})
}

func (m *model) lockNamed(name string) *lock {
	if i := slices.IndexFunc(m.locks, func(l *lock) bool { return l.name == name }); i >= 0 {
		return m.locks[i]
	}
	return nil
}
