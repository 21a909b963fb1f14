package explorer

import (
	"context"
	"fmt"
	"net/http"
	"strings"
)

// spendingStep uses a token with a budget or a number of uses at one entrance. Every third step
// then lets a service introspect it as often.
func spendingStep(g *generator) step {
	e, times := pick(g, entrances...), pick(g, 1, 2, 9)
	a := access{needs: e.targets[0]}
	actor := g.actorWith(a.needs, (*token).isMetered)
	return holderStep(actor,
		fmt.Sprintf("asks for %v at the entrance %s, %d times", a.needs, e.name, times), func(w *world, by *key) {
			n := 0
			for n < times && w.visit(e, by, a) {
				n++
			}
			for i := 0; i < times && w.stepNumber%3 == 0 && w.introspect(by, false, true); i++ {
				n++
			}
			w.outcome = fmt.Sprint(n, " admitted")
		})
}

// rateStep asks for the path with a rate limit until it is refused.
func rateStep(g *generator) step {
	return holderStep(g.actor(readShop), "asks for "+meteredPath+" until it is refused", func(w *world, by *key) {
		holder, n := by.token.rateHolder, 0
		for ; w.finding == nil; n++ {
			why := w.refusal(by, access{needs: readShop, free: true, atShop: true})
			if why == admitted && w.rates[holder] >= rateLimit {
				why = overRate
			}
			r := w.send(w.readCheck(by.value, object{"path": meteredPath, "cost": 0}))
			if !w.judge("ask under a rate limit", by, why, r.allowed()) {
				break
			}
			by.token.spend(access{free: true})
			w.rates[holder]++
		}
		w.outcome = fmt.Sprint(n, " admitted")
	})
}

func folderStep(g *generator) step {
	operation := pick(g, "copy", "move", "delete")
	folder := pick(g, "secret/shop/", "secret/shop/team/", "secret/shop/prod/")
	body, needs := object{"from": folder, "to": "secret/copy/"}, useSecrets|useFolderRoutes
	if operation == "delete" {
		body = object{"path": folder}
	}
	if strings.HasPrefix("secret/"+prodSecret, folder) {
		needs |= useProdSecrets
	}
	dryRun := g.percent(40)
	if dryRun {
		body["dry_run"] = true
	}
	c := post("sys/grove/kv/"+operation, body)
	return holderStep(g.actor(useSecrets), "writes "+c.path+" "+c.body, func(w *world, by *key) {
		a := &action{name: "change a folder", by: by, call: c, access: access{needs: needs}}
		if !dryRun {
			a.effect = func(envelope) *key { w.resetSecrets(); return nil }
		}
		w.begin(a, delivery{})
	})
}

// resetSecrets returns to the first version of the initial secrets, which the entrances read.
func (w *world) resetSecrets() {
	w.send(post("sys/grove/kv/delete", object{"path": "secret/copy/"}).as(root))
	for _, name := range []string{teamSecret, prodSecret} {
		w.mustAdminister(call{method: "DELETE", path: "secret/metadata/" + name})
		w.mustAdminister(post("secret/data/"+name, secretBody))
	}
}

// listStep lists secrets. A list must not show a name that the list of its own folder would hide.
func listStep(g *generator) step {
	path := "secret/" + pick(g, "metadata/", "detailed-metadata/") + pick(g, "?recursive=true", "shop/?recursive=true",
		"shop/prod/")
	return holderStep(g.actor(useSecrets), "lists "+path, func(w *world, by *key) {
		a := access{needs: useSecrets}
		why, whyNotProd := w.refusal(by, a), w.refusal(by, access{needs: useSecrets | useProdSecrets})
		r := w.sendAsStep(call{method: "LIST", path: path, token: by.value})
		if w.judge("list secrets", by, why, r.ok()) {
			by.token.spend(a)
			w.judge("see a name in a list", by, whyNotProd, r.contains(prodSecret[strings.LastIndex(prodSecret, "/")+1:]))
		}
	})
}

// openRequestStep lets the administrator act while a wait or an event stream is open. The request
// must deliver nothing that happens after its token has lost the right.
func openRequestStep(g *generator) step {
	needs, text, hold := useSecrets, "waits for a secret", (*world).holdWait
	if g.percent(60) {
		needs, text, hold = followEvents, "follows the events", (*world).holdStream
	}
	actor, meanwhile := g.actor(needs), administratorStep(g)
	if g.percent(40) {
		meanwhile = pick(g, treeLockStep, revocationStep)(g, actor)
	}
	s := holderStep(actor, text+"; meanwhile, "+meanwhile.text, func(w *world, by *key) {
		a := access{needs: needs}
		why, opened := w.refusal(by, a), false
		delivered := hold(w, by, func() {
			opened = true
			meanwhile.play(w)
		})
		name := "open request: " + text
		if w.judge(name, by, why, opened) {
			if w.judge(name+", and receives", by, w.refusal(by, a), delivered) {
				by.token.spend(a) // a request that ends with a refusal may be free
			}
		}
	})
	s.byHolder = false
	return s
}

func (w *world) holdWait(k *key, meanwhile func()) (delivered bool) {
	const path, news = "secret/data/shop/team/awaited", "the-next-value"
	w.mustAdminister(call{method: "DELETE", path: "secret/metadata/shop/team/awaited"})
	w.mustAdminister(post(path, secretBody))
	r := &reply{header: http.Header{}}
	r.onWait = func() {
		r.onWait = nil
		meanwhile()
		w.mustAdminister(post(path, object{"data": object{"value": news}}))
	}
	w.node.http.ServeHTTP(r, w.connect(get(path+"?after_version=1&wait=5s")).as(k.value).request(context.Background()))
	return r.contains(news)
}

func (w *world) holdStream(k *key, meanwhile func()) (delivered bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var news string // the accessor in the awaited event
	r := &reply{header: http.Header{}}
	r.onWrite = func() {
		switch {
		case !r.ok():
		case news == "":
			meanwhile()
			news = w.mustAdminister(post("auth/token/create", object{"policies": "reader", "ttl": "1m"})).
				envelope().Auth.Accessor
		case r.contains(news):
			cancel()
		}
	}
	w.node.http.ServeHTTP(r, w.connect(get("sys/grove/events?types=token.created")).as(k.value).request(ctx))
	return news != "" && r.contains(news)
}
