package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestNoTokenExceedsItsLimits checks P11 on random trees. The oracle shares no code with the server:
// it walks up the creators of a token, and compares every rule with the path.
func TestNoTokenExceedsItsLimits(t *testing.T) {
	t.Parallel()
	const trees, treesPerServer = 1000, 25
	var w *treeWorld
	limited := map[string]int{}
	for seed := range trees {
		if seed%treesPerServer == 0 {
			w = newTreeWorld(t, limited)
		}
		w.r, w.seed = rand.New(rand.NewPCG(uint64(seed), 11)), seed
		if w.checkTree(); t.Failed() {
			return
		}
	}
	t.Logf("refusals of rights that a token's own policies grant: %v", limited)
	if limited["ancestor"] == 0 || limited["rule"] == 0 {
		t.Errorf("got the refusals %v, want some by ancestors and some by rules", limited)
	}
}

// Each rule applies below both roots, so that gateways and the API get the same questions.
var (
	treeRoots    = []string{"app/", "auth/token/roles/"}
	treePatterns = []string{"*", "a*", "b*", "aa", "ab", "ba"}
	treeNames    = []string{"aa", "ab", "ba", "bb"}
	treePolicies = []string{"p0", "p1", "p2", "p3"}
	treeRights   = []string{"read", "delete", "read,delete"}
)

// treeRule grants rights on a pattern, or denies if they are "deny".
type treeRule struct{ pattern, rights string }

func (r treeRule) matches(name string) bool {
	prefix, glob := strings.CutSuffix(r.pattern, "*")
	return name == r.pattern || glob && strings.HasPrefix(name, prefix)
}

// treeToken is what the oracle knows about a token.
type treeToken struct {
	id, made string
	creator  *treeToken
	derives  bool // it has its policies from its creator
	policies []string
	entity   string
	named    bool // its entity grants it nothing, because a request has named policies
	rules    []treeRule
	batch    bool
}

// treeWorld is a server, and the oracle's copy of its policies.
type treeWorld struct {
	*apitest.Server
	r        *rand.Rand
	seed     int
	policies map[string][]treeRule
	entities map[string][]string // identity policies by ID
	limited  map[string]int
}

func newTreeWorld(t *testing.T, limited map[string]int) *treeWorld {
	w := &treeWorld{Server: apitest.NewServer(t), policies: map[string][]treeRule{}, entities: map[string][]string{}, limited: limited}
	w.RaiseClusterVersion()
	w.putPolicy("creator", `path "auth/token/create*" { capabilities = ["update"] }`)
	w.putPolicy("issuer", `path "auth/token/create" { capabilities = ["update", "sudo"] }`)
	w.Post(apitest.RootID, "auth/token/roles/any", apitest.Obj{"allowed_policies_glob": apitest.Arr{"*"}, "allowed_entity_aliases": apitest.Arr{"*"}}).Want(204)
	w.Post(apitest.RootID, "auth/token/roles/plain", apitest.Obj{"orphan": true}).Want(204)
	return w
}

func (w *treeWorld) putPolicy(name, text string) {
	w.Put(apitest.RootID, "sys/policies/acl/"+name, apitest.Obj{"policy": text}).Want(204)
}

func pickOne[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func (w *treeWorld) someOf(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name != "creator" && w.r.IntN(3) == 0 })
}

func (w *treeWorld) randomRules() (rules []treeRule) {
	for range 1 + w.r.IntN(3) {
		rule := treeRule{pickOne(w.r, treePatterns), pickOne(w.r, treeRights)}
		if w.r.IntN(5) == 0 {
			rule.rights = "deny"
		}
		rules = append(rules, rule)
	}
	return rules
}

func (w *treeWorld) writePolicy(name string) {
	w.policies[name] = w.randomRules()
	var text strings.Builder
	for _, rule := range w.policies[name] {
		for _, root := range treeRoots {
			fmt.Fprintf(&text, "path %q { capabilities = [\"%s\"] }\n", root+rule.pattern, strings.ReplaceAll(rule.rights, ",", `","`))
		}
	}
	w.putPolicy(name, text.String())
}

func (w *treeWorld) checkTree() {
	for _, name := range treePolicies {
		w.writePolicy(name)
	}
	tokens := []*treeToken{w.createChild(&treeToken{id: apitest.RootID}, "alias")}
	for range 6 {
		if creator := tokens[max(0, len(tokens)-1-w.r.IntN(2))]; !creator.batch {
			way := pickOne(w.r, []string{"child", "child", "child", "wrapped", "orphan", "plain role", "role", "alias"})
			tokens = append(tokens, w.createChild(creator, way))
		}
	}
	for _, n := range tokens {
		w.checkToken(n)
	}
	w.writePolicy(pickOne(w.r, treePolicies))
	if name := pickOne(w.r, treePolicies); w.r.IntN(4) == 0 {
		delete(w.policies, name)
		w.Delete(apitest.RootID, "sys/policies/acl/"+name).Want(204)
	}
	entity := tokens[0].entity
	w.entities[entity] = w.someOf(treePolicies[2:])
	w.Post(apitest.RootID, "identity/entity/id/"+entity, apitest.Obj{"policies": w.entities[entity]}).Want(204)
	if w.r.IntN(3) == 0 && !tokens[1].batch {
		w.Post(apitest.RootID, "auth/token/revoke-orphan", apitest.Obj{"token": tokens[0].id}).Want(204)
		tokens = slices.DeleteFunc(tokens[1:], func(n *treeToken) bool { return n.batch && n.creator.creator.id == apitest.RootID })
	}
	for _, n := range tokens {
		w.checkToken(n)
	}
}

// hasSudo reports whether a token may choose any policies at auth/token/create.
func (n *treeToken) hasSudo() bool { return slices.Contains(n.policies, "issuer") }

func (w *treeWorld) createChild(creator *treeToken, way string) *treeToken {
	n := &treeToken{creator: creator, made: way, entity: creator.entity, batch: creator.id != apitest.RootID && w.r.IntN(6) == 0}
	route, body := "auth/token/create", apitest.Obj{}
	switch way {
	case "orphan":
		route, n.entity = "auth/token/create-orphan", ""
	case "plain role":
		route, n.entity = "auth/token/create/plain", ""
	case "role":
		route = "auth/token/create/any"
	case "alias":
		route, body["entity_alias"] = "auth/token/create/any", pickOne(w.r, []string{"amy", "bob"})
	}
	n.derives = route != "auth/token/create/any" && (route != "auth/token/create" || !creator.hasSudo())
	if n.policies = w.someOf(creator.policies); !n.derives {
		if n.policies = append(w.someOf(treePolicies), "creator"); w.r.IntN(5) == 0 {
			n.policies = append(n.policies, "issuer")
		}
	}
	if body["policies"] = n.policies; n.batch {
		body["type"] = "batch"
	}
	n.named = n.entity != "" || creator.named
	if n.derives && route == "auth/token/create" && w.r.IntN(3) == 0 {
		delete(body, "policies")
		n.policies, n.named = creator.policies, creator.named
	}
	if w.r.IntN(3) == 0 {
		n.rules = w.randomRules()
		addInlineRules(body, n.rules)
	}
	var rs *apitest.Response
	if way == "wrapped" {
		rs = w.Unwrap(apitest.RootID, w.Wrapped("POST", creator.id, route, body).Text("wrap_info.token"))
	} else {
		rs = w.Post(creator.id, route, body)
	}
	if n.id = rs.Want(200).Text("auth.client_token"); way == "alias" {
		n.entity = rs.Text("auth.entity_id")
		n.named = creator.named && n.entity == creator.entity
	}
	return n
}

func addInlineRules(body apitest.Obj, rules []treeRule) {
	var allow, deny []string
	for _, rule := range rules {
		for _, root := range treeRoots {
			if rule.rights == "deny" {
				deny = append(deny, root+rule.pattern)
			} else {
				allow = append(allow, rule.rights+":"+root+rule.pattern)
			}
		}
	}
	if allow != nil {
		body["allow"] = append(allow, "update,sudo:auth/token/create*")
	}
	if deny != nil {
		body["deny"] = deny
	}
}

// policiesAllow evaluates the policies of one token. If named is set, those of its entity can only restrict.
func (w *treeWorld) policiesAllow(n *treeToken, named bool, right, name string) bool {
	if named && !w.listAllows(n.policies, right, name) {
		return false
	}
	return w.listAllows(slices.Concat(n.policies, w.entities[n.entity]), right, name)
}

// listAllows evaluates a list of policies: the most specific pattern decides.
func (w *treeWorld) listAllows(policies []string, right, name string) bool {
	rank := func(pattern string) int { return 2*len(pattern) - strings.Count(pattern, "*") }
	best, rights := 0, ""
	for _, policy := range policies {
		for _, rule := range w.policies[policy] {
			if rule.matches(name) && rank(rule.pattern) > best {
				best, rights = rank(rule.pattern), ""
			}
			if rule.matches(name) && rank(rule.pattern) == best {
				rights += "," + rule.rights
			}
		}
	}
	return strings.Contains(rights, right) && !strings.Contains(rights, "deny")
}

func (n *treeToken) rulesAllow(right, name string) bool {
	has := func(match func(treeRule) bool) bool { return slices.ContainsFunc(n.rules, match) }
	return !has(func(r treeRule) bool { return r.rights == "deny" && r.matches(name) }) &&
		(!has(func(r treeRule) bool { return r.rights != "deny" }) ||
			has(func(r treeRule) bool { return strings.Contains(r.rights, right) && r.matches(name) }))
}

// allows is the oracle. A named token gets nothing from an entity, also not through an ancestor.
func (w *treeWorld) allows(n *treeToken, right, name string) bool {
	if !w.policiesAllow(n, n.named, right, name) {
		return false
	}
	for heir := n; heir.derives; heir = heir.creator {
		if !w.policiesAllow(heir.creator, n.named, right, name) {
			w.limited["ancestor"]++
			return false
		}
	}
	for ; n != nil; n = n.creator {
		if !n.rulesAllow(right, name) {
			w.limited["rule"]++
			return false
		}
	}
	return true
}

// checkToken puts all questions to authorize and to sys/capabilities, and one of them each to the
// route itself and to sys/grove/explain.
func (w *treeWorld) checkToken(n *treeToken) {
	var questions []apitest.Obj
	var paths []string
	for _, name := range treeNames {
		paths = append(paths, treeRoots[1]+name)
		questions = append(questions, apitest.Obj{"capability": "read", "path": treeRoots[0] + name}, apitest.Obj{"capability": "delete", "path": treeRoots[0] + name})
	}
	results, _ := w.Post(n.id, "sys/grove/authorize", apitest.Obj{"questions": questions}).Want(200).At("data.results").(apitest.Arr)
	capabilities, _ := w.Post(apitest.RootID, "sys/capabilities", apitest.Obj{"token": n.id, "paths": paths}).Want(200).At("data").(apitest.Obj)
	sample := w.r.IntN(len(questions))
	for i := range questions {
		right, path := treeRights[i%2], paths[i/2]
		listed, _ := capabilities[path].(apitest.Arr)
		got := map[string]any{"authorize": results[i].(apitest.Obj)["allowed"], "capabilities": slices.Contains(listed, any(right))}
		if i == sample {
			got["the route"] = w.Call([]string{"GET", "DELETE"}[i%2], n.id, path, nil).Status != 403
			got["explain"] = w.Post(apitest.RootID, "sys/grove/explain", apitest.Obj{"token": n.id, "capability": right, "path": pickOne(w.r, treeRoots) + treeNames[i/2]}).At("data.allowed")
		}
		want := w.allows(n, right, treeNames[i/2])
		for route, allowed := range got {
			if allowed != want {
				w.Errorf("seed %d: %s allows %s on %s: %v, want %v, for the token %+v", w.seed, route, right, treeNames[i/2], allowed, want, n)
			}
		}
	}
}
