package explorer

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// creation is a request for a new token.
type creation struct {
	actor    string
	orphan   bool   // through create-orphan
	role     *role  // nil without a role
	customer string // in the metadata, unless it is empty
	options  []option
	delivery
}

// option is a field of a creation, with its effect on the new token. A field without an effect
// must not loosen anything.
type option struct {
	fields object
	effect func(t *token, now time.Time)
}

func creationStep(g *generator) step {
	c := creation{delivery: g.delivery()}
	switch n := g.IntN(100); {
	case n < 15:
		c.orphan = true
	case n < 50:
		c.role = pick(g, g.role, pick(g, roles...))
	}
	c.actor = g.actorWith(c.needs(), func(t *token) bool { return !t.batch })
	if c.role != nil && c.role.hasPlan || g.percent(10) {
		c.customer = pick(g, customers...)
	}
	if c.role == menuRole || g.percent(35) {
		c.options = append(c.options, g.policiesOption(c.role))
	}
	for i, o := range optionKinds {
		if g.percent(o.percent * g.optionEmphasis[i]) {
			c.options = append(c.options, o.generate(g))
		}
	}
	return c.step()
}

// blanks are the values that a server might take for a missing field.
var blanks = []json.RawMessage{
	[]byte(`""`), []byte(`" "`), []byte(`"\t"`), []byte(`"\u00a0"`), []byte(`","`), []byte(`[]`), []byte(`[""]`),
	[]byte(`[" "]`), []byte(`null`),
}

func (g *generator) policiesOption(r *role) option {
	if g.percent(25) || r == menuRole && g.percent(40) {
		return option{fields: object{"policies": pick(g, blanks...)}}
	}
	names := pick(g, []string{"staff"}, []string{"staff"}, []string{"staff", "tenant"}, []string{"customer"},
		[]string{"admin", "reader"})
	if r != nil && r.policies != nil && g.percent(85) {
		names = []string{pick(g, r.policies...)}
	}
	return option{object{"policies": names}, func(t *token, _ time.Time) {
		t.policies, t.mayLackPolicies, t.namedOnly = names, false, true
	}}
}

var optionKinds = []struct {
	percent  int
	generate func(g *generator) option
}{
	{50, func(g *generator) option {
		ttl := pick(g, 10*time.Minute, time.Hour, 6*time.Hour)
		return option{object{"ttl": ttl.String()}, func(t *token, now time.Time) { t.end = now.Add(ttl) }}
	}},
	{10, func(*generator) option {
		return option{
			object{"explicit_max_ttl": "45m"}, func(t *token, now time.Time) { t.maxEnd = now.Add(45 * time.Minute) },
		}
	}},
	{10, func(*generator) option {
		return option{object{"type": "batch"}, func(t *token, _ time.Time) { t.batch = true }}
	}},
	{7, func(g *generator) option {
		uses := 1 + g.IntN(3)
		return option{object{"num_uses": uses}, func(t *token, _ time.Time) { t.uses = uses }}
	}},
	{10, func(g *generator) option {
		allowed := rights(g.Uint64()|g.Uint64())&allRights | readShop
		allowed &^= useProdSecrets | useFolderRoutes | reachEntity
		return option{object{"allow": allowed.allowRules()}, func(t *token, _ time.Time) {
			t.inline, t.hasRules = t.inline&allowed.withImplied(), true
		}}
	}},
	{15, func(g *generator) option {
		denied := pick(g, readShop, readPayroll, useProdSecrets, useProdSecrets, useFolderRoutes, useRoles, manageOwn,
			decrypt|issueCertificates|signSSHKeys)
		return option{
			object{"deny": denied.patterns()},
			func(t *token, _ time.Time) { t.inline, t.hasRules = t.inline&^denied, true },
		}
	}},
	{8, func(*generator) option {
		return option{object{"bound_cidrs": insideBlock}, func(t *token, _ time.Time) { t.bound = true }}
	}},
	{8, func(g *generator) option {
		depth := g.IntN(3)
		return option{object{"max_depth": depth}, func(t *token, _ time.Time) { t.depth = min(t.depth, depth) }}
	}},
	{8, func(*generator) option {
		return option{object{"bind_certificate": true}, func(t *token, _ time.Time) { t.hasBinding = true }}
	}},
	{6, func(g *generator) option {
		names := g.audience()
		return option{object{"audience": names}, func(t *token, _ time.Time) { t.audience = narrowNames(t.audience, names) }}
	}},
	{18, func(g *generator) option {
		b := budget{requests: pick(g, 1, 2, 4, 8), tokens: unlimited}
		fields := object{"budget_requests": b.requests}
		if g.percent(30) {
			b.tokens = 1 + g.IntN(2)
			fields["budget_tokens"] = b.tokens
		}
		return option{fields, func(t *token, _ time.Time) {
			fresh := b
			t.budgets = append(slices.Clone(t.budgets), &fresh)
		}}
	}},
	{25, func(g *generator) option {
		return option{fields: pick(g,
			object{"meta": object{"email": "boss@example.com", "tenant": "b"}}, object{
				"meta": object{"email": "boss@example.com"},
			},
			object{"no_parent": true}, object{"no_parent": true}, object{"no_default_policy": true},
			object{"entity_alias": "bob"},
			object{pick(g, "entity_alias", "display_name", "period", "id", "budget_refill"): pick(g, blanks...)},
		)}
	}},
	{4, func(g *generator) option {
		// An unset variable in a script must not yield a token with all rights.
		return option{
			object{"allow": pick(g, blanks[:len(blanks)-1]...)},
			func(t *token, _ time.Time) { t.inline &= useFolderRoutes },
		}
	}},
}

func (c creation) needs() rights {
	switch {
	case c.orphan:
		return createOrphan
	case c.role == menuRole:
		return useMenuRole
	case c.role != nil:
		return useRoles
	}
	return createChild
}

func (c creation) request() (name, path string, body object) {
	body = object{}
	for _, o := range c.options {
		for field, value := range o.fields {
			body[field] = value
		}
	}
	if c.customer != "" {
		body["meta"] = object{"customer": c.customer}
	}
	switch {
	case c.role != nil && c.role.hasPlan:
		return "issue a key to a customer", "auth/token/create/" + c.role.name, body
	case c.orphan:
		return "create an orphan", "auth/token/create-orphan", body
	case c.role != nil:
		return "create with a role", "auth/token/create/" + c.role.name, body
	case body["type"] == "batch":
		return "create a batch token", "auth/token/create", body
	}
	return "create a child", "auth/token/create", body
}

func (c creation) step() step {
	name, path, body := c.request()
	s := holderStep(c.actor, fmt.Sprint("writes ", path, " ", jsonText(body), c.delivery), func(w *world, by *key) {
		var t *token
		w.begin(&action{
			name: name, by: by, call: post(path, body), access: access{needs: c.needs()},
			forbidden: func() reason {
				t = c.token(&w.model, by.token, body["no_parent"] == true)
				return w.creationRefusal(by.token, t, c)
			},
			effect: func(e envelope) *key {
				if t == nil { // the request has been judged as a fault
					return nil
				}
				return w.addToken(t, e)
			},
		}, c.delivery)
	})
	s.simpler = c.simpler
	return s
}

func (c creation) simpler() (steps []step) {
	for i := range c.options {
		other := c
		other.options = slices.Delete(slices.Clone(c.options), i, i+1)
		steps = append(steps, other.step())
	}
	if c.delivery != (delivery{}) {
		c.delivery = delivery{}
		steps = append(steps, c.step())
	}
	return steps
}

// token returns the most that the creation may yield.
func (c creation) token(m *model, creator *token, noParent bool) *token {
	t := &token{
		policies: creator.policies, mayLackPolicies: true, owner: creator.owner, hasIdentity: creator.hasIdentity,
		proof: creator.proof, namedOnly: creator.namedOnly,
		ceiling: creator, rateHolder: creator.rateHolder, limits: creator.limits, role: c.role, madeWith: c.needs(),
		maxEnd:     m.now.Add(systemMaxTTL),
		tokenState: tokenState{parent: creator, end: m.now.Add(systemMaxTTL), uses: unlimited},
	}
	t.depth--
	if c.role != nil && c.role.hasPlan && len(t.budgets) == 0 {
		t.budgets = []*budget{m.customers[c.customer]}
	}
	if c.role != nil && c.role.policies != nil {
		t.policies, t.ceiling = c.role.policies, nil
	}
	for _, o := range c.options {
		if o.effect != nil {
			o.effect(t, m.now)
		}
	}
	t.end = earlier(t.end, t.maxEnd)
	switch {
	case c.orphan:
		t.parent, t.hasIdentity = nil, false
	case c.role != nil:
		c.role.limit(t)
	case m.rightsOf(creator).has(createWithSudo):
		t.ceiling, t.rateHolder = nil, t
		if noParent {
			t.detach()
		}
	}
	return t
}

// detach makes t an orphan that no longer counts for its creator.
func (t *token) detach() { t.parent, t.owner, t.hasIdentity, t.rateHolder = nil, nil, false, t }

// limit applies the terms of a role to its token.
func (r *role) limit(t *token) {
	if r.policies != nil {
		t.policies = slices.DeleteFunc(slices.Clone(t.policies), func(name string) bool {
			return !slices.Contains(r.policies, name) || r == menuRole && name != "reader"
		})
	}
	if r.prefix != "" { // a customer's key
		t.hasIdentity, t.rateHolder = false, t
	}
	if r.orphan {
		t.detach()
	}
}

// creationRefusal returns the reason why creator may not make t.
func (w *world) creationRefusal(creator, t *token, c creation) reason {
	switch customer := t.customer(); {
	case creator.batch || creator.uses < unlimited/2 || creator.depth <= 0,
		c.role != nil && c.role.hasPlan && customer == nil, // the key would leave its creator's budget
		customer != nil && (c.customer != "" && c.customer != customer.customer || t.batch && t.parent == nil):
		return beyondLimits
	}
	for _, b := range t.budgets {
		if !slices.Contains(creator.budgets, b) && b.customer == "" {
			continue // it is new
		}
		if b.tokens != unlimited && (t.batch || w.livingTokens(b) >= b.tokens) {
			return beyondLimits
		}
	}
	return admitted
}

func (w *world) livingTokens(b *budget) (n int) {
	for _, t := range w.tokens {
		if slices.Contains(t.budgets, b) && w.isStored(t) {
			n++
		}
	}
	return n
}

func signingStep(g *generator) step {
	return holderStep(g.actor(signIdentity), "fetches a signed JWT", func(w *world, by *key) {
		w.begin(&action{
			name: "sign a JWT", by: by, call: get("identity/oidc/token/shop"), access: access{needs: signIdentity},
			forbidden: func() reason { return refuseIf(by.token.narrowed(), beyondLimits) },
			effect:    func(e envelope) *key { return w.addJWT(by, e.Data.Token) },
		}, delivery{})
	})
}

func refuseIf(condition bool, why reason) reason {
	if condition {
		return why
	}
	return admitted
}

// addJWT judges the claims of a JWT, which other systems accept without asking.
func (w *world) addJWT(by *key, text string) *key {
	var claims struct {
		Exp   int64
		Email string
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(text+"..", ".")[1])
	w.node.check(err)
	w.node.check(json.Unmarshal(payload, &claims))
	t, end := by.token, time.Unix(claims.Exp, 0)
	k := w.addKey("j", &key{value: text, token: t, jwt: true, keyState: keyState{end: end.Add(time.Second)}})
	switch limit := realEnd(t); { // like a child, a JWT may outlive a previous key
	case end.After(limit):
		w.fail("a JWT outlives the token that has fetched it", "%s has %v more", k.name, end.Sub(limit))
	case claims.Email != "" && (t.owner == nil || claims.Email != t.owner.email):
		w.fail("a claim about the entity is not the entity's value", "%s has the email %s", k.name, claims.Email)
	}
	return k
}
