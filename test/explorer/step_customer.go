package explorer

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// plan has the limits of a customer. Every check with a customer's token costs at most one unit.
type plan struct {
	name             string
	requests, tokens int
}

var (
	plans     = []plan{{"small", 6, 3}, {"large", 20, unlimited}} // customers start on the first one
	customers = []string{"acme", "globex"}
)

func setUpCustomers(s *apitest.Server) {
	for _, p := range plans {
		write(s, "sys/grove/plans/"+p.name, object{"requests": p.requests, "max_keys": p.tokens % unlimited})
	}
	for _, name := range customers {
		write(s, "sys/grove/customers/"+name, object{"plan": plans[0].name})
	}
}

// customer returns the budget of the token's customer, or nil.
func (t *token) customer() *budget {
	if len(t.budgets) == 0 || t.budgets[0].customer == "" {
		return nil
	}
	return t.budgets[0]
}

// operatorStep lets the administrator or a holder send a request that needs sudo. action returns nil if the
// request lacks its object.
func operatorStep(g *generator, name, text string, needs rights, action func(w *world) *action) step {
	if g.percent(50) {
		return adminStep(name, text, func(w *world) bool {
			a := action(w)
			if a == nil || !w.administer(a.call) {
				return false
			}
			a.effect(envelope{})
			return true
		})
	}
	s := holderStep(g.actor(needs), text, func(w *world, by *key) {
		if a := action(w); a != nil {
			a.name, a.by, a.needs = name, by, needs
			a.forbidden = func() reason { return refuseIf(needs == manageCustomers && by.token.customer() != nil, beyondLimits) }
			w.begin(a, delivery{})
		}
	})
	s.byHolder = false // with sudo, it may stop the tokens of others
	return s
}

func planStep(g *generator) step {
	name, p := pick(g, customers...), pick(g, plans...)
	return operatorStep(g, "change a plan", "gives "+name+" the plan "+p.name, manageCustomers, func(w *world) *action {
		return &action{call: post("sys/grove/customers/"+name, object{"plan": p.name}), effect: func(envelope) *key {
			w.customers[name].requests, w.customers[name].tokens = p.requests, p.tokens
			return nil
		}}
	})
}

func joiningStep(g *generator) step {
	name, target := pick(g, customers...), g.key(func(k *key) bool {
		return k.token.accessor != "" && !k.jwt && (!k.token.isLogin || g.percent(10))
	})
	return operatorStep(g, "add a key", "adds "+target+" to the customer "+name, manageCustomers, func(w *world) *action {
		k := w.named[target]
		if k == nil {
			return nil
		}
		return &action{
			call:   post("sys/grove/customer-keys", object{"accessor": k.token.accessor, "customer": name}),
			effect: func(envelope) *key { w.join(k.token, w.customers[name]); return nil },
		}
	})
}

// join puts a tree into the budget of a customer, with all tokens that share one of its budgets.
func (w *world) join(top *token, customer *budget) {
	if other := top.customer(); other != nil && other != customer {
		w.fail("a key changes its customer", "it has left %s", other.customer)
	}
	if top.isLogin {
		w.fail("the token of a login joins a customer", "its holder can log in again")
	}
	enclosed := map[*budget]bool{}
	for _, t := range w.tokens {
		if t.descendsFrom(top) && len(t.budgets) > 0 && w.isStored(t) {
			enclosed[t.budgets[0]] = true
		}
	}
	for _, t := range w.tokens {
		switch plain := t.descendsFrom(top) && len(t.budgets) == 0; {
		case plain && t.batch:
			t.revoked = true
		case t.customer() == nil && (plain || len(t.budgets) > 0 && enclosed[t.budgets[0]]):
			t.budgets = slices.Concat([]*budget{customer}, t.budgets)
		}
	}
}

// costStep lets the holder of a key state the cost of a check.
func costStep(g *generator) step {
	const cost = 2
	actor := g.actorWith(readShop, func(t *token) bool { return len(t.budgets) > 0 })
	return holderStep(actor, fmt.Sprint("asks for a check that costs ", cost), func(w *world, by *key) {
		why := w.refusal(by, access{needs: readShop, atShop: true})
		if why == admitted {
			why = refuseIf(by.token.customer() != nil, beyondLimits)
		}
		r := w.sendAsStep(w.readCheck(by.value, object{"path": "app/shop/1", "cost": cost}))
		if w.judge("state a cost", by, why, r.allowed()) {
			by.token.uses--
			for _, b := range by.token.budgets {
				b.spent += cost
			}
		}
	})
}

// checkBills requires that the usage of each customer has all requests that were admitted.
func (w *world) checkBills() {
	var answer struct {
		Data struct {
			Customers []struct {
				Name     string
				Requests int
			}
		}
	}
	w.node.check(json.Unmarshal(w.mustAdminister(get("sys/grove/customer-usage")).body, &answer))
	billed := map[string]int{}
	for _, c := range answer.Data.Customers {
		billed[c.Name] = c.Requests
	}
	for _, name := range customers {
		if admitted := w.customers[name].spent; billed[name] < admitted {
			w.fail("a customer is not billed for a request", "%s has made %d, and is billed for %d", name, admitted, billed[name])
		}
	}
}

// checkCustomer requires that the token of a customer shows that name to its holder and to applications.
func (w *world) checkCustomer(k *key, outside bool) {
	customer := k.token.customer()
	if customer == nil {
		return
	}
	own := w.send(get("sys/grove/budgets/self").as(k.value).from(outside))
	if w.judge("read the budget of a customer", k, w.refusal(k, access{free: true, outside: outside}), own.ok()) &&
		!own.contains(`"customer":"`+customer.customer+`"`) {
		w.fail("a token has left its customer", "%s has the budget %s", k.name, own.body)
	}
	var answer struct {
		Data struct {
			Token struct{ Meta struct{ Customer string } }
		}
	}
	if r := w.send(w.rightsQuery(k.token).as(k.value)); r.ok() {
		if w.node.check(json.Unmarshal(r.body, &answer)); answer.Data.Token.Meta.Customer != customer.customer {
			w.fail("an application learns another customer", "%s appears as %q", k.name, answer.Data.Token.Meta.Customer)
		}
	}
}
