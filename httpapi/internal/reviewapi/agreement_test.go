package reviewapi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/sample"
)

// setsPerServer sets share a server, whose start costs more than a set. The first one has the root
// namespace as its top, and each other one a namespace of its own.
const setsPerServer = 10

// TestReviewAgreesWithRealRequests generates policies, people, groups, roles, offers and tokens in two
// nested namespaces. Each holder then sends real requests, and must have a row exactly for those that are allowed.
func TestReviewAgreesWithRealRequests(t *testing.T) {
	verdicts := map[string]int{}
	for server := range sample.Size(1000/setsPerServer, 33) {
		t.Run(fmt.Sprint(server), func(t *testing.T) {
			top := newRoot(t)
			for i := range setsPerServer {
				seed := server*setsPerServer + i
				g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), seed: seed, verdicts: verdicts}
				if i == 0 {
					g.run(top)
				} else {
					g.run(top.child(fmt.Sprint("set", seed)))
				}
			}
		})
	}
	t.Log(verdicts)
	for _, kind := range []string{
		wire.HolderEntity, wire.HolderTokenRole, wire.HolderLoginRole, wire.HolderToken, afterApproval + wire.HolderEntity,
		afterApproval + wire.HolderLoginRole,
	} {
		if verdicts[kind+" allowed"] == 0 || verdicts[kind+" refused"] == 0 {
			t.Errorf("got %v, want allowed and refused requests of each %s", verdicts, kind)
		}
	}
}

type generator struct {
	*rand.Rand
	seed     int
	holders  []holder
	verdicts map[string]int
}

// holder is the subject of a row, with the tokens that it has or can get.
type holder struct {
	kind, home, id string
	tokens         []string
}

var (
	methods = map[string]string{"create": "POST", "read": "GET", "delete": "DELETE", "list": "LIST"}
	// Token roles allow only the policies with p, whose templates depend on nothing but the creator's team.
	rolePolicies = []string{"p0", "p1", "p2"}
	allPolicies  = append([]string{"q0", "q1"}, rolePolicies...)
)

func (g *generator) pick(all ...string) string { return all[g.IntN(len(all))] }

func (g *generator) some(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(string) bool { return g.IntN(5) < 3 })
}

func (g *generator) pattern(starts []string, templates ...string) string {
	segments := append([]string{"a", "b", "+"}, templates...)
	if g.IntN(3) == 0 {
		return g.pick(starts...) + g.pick("*", g.pick(segments...)+"/*")
	}
	return g.pick(starts...) + g.pick(segments...) + "/" + g.pick("*", "a*", g.pick(segments...))
}

func (g *generator) run(top tenant) {
	dev := top.child("dev")
	g.populate(top, "", "kv/", "dev/kv/", "+/kv/")
	g.populate(dev, "dev/", "kv/")
	path := func() string { return "kv/" + g.pick("a", "b") + "/" + g.pick("a", "b") }
	inTop, inDev := path(), path()
	g.compare(top, inTop, "", g.sendRequests(top, inTop))
	allowed := g.sendRequests(dev, inDev)
	g.compare(top, "dev/"+inDev, "", allowed)
	maps.DeleteFunc(allowed, func(key string, _ []string) bool { return !strings.HasPrefix(key, "dev/ ") })
	g.compare(dev, inDev, "dev/", allowed)
}

func (g *generator) populate(n tenant, home string, starts ...string) {
	add := func(kind, id string, tokens ...string) { g.holders = append(g.holders, holder{kind, home, id, tokens}) }
	addToken := func(a *apitest.Response) string {
		add(wire.HolderToken, a.Want(200).Text("auth.accessor"), a.Text("auth.client_token"))
		return a.Text("auth.client_token")
	}
	g.writePolicies(n, starts)
	n.policy("maker", rule("auth/token/create*", "update"))

	n.policy("asker", rule(wire.RequestAccessPath+"offer", "update"))
	n.policy("approver", rule(wire.ApproveAccessPath+"offer", "update"))
	n.set(wire.OffersPath+"offer", obj{"policies": []string{g.pick(allPolicies...)}, "max_ttl": "1h"})

	var entities []string
	var logins []*apitest.Response
	people := []string{"a", "b", "c"}
	for _, name := range people {
		own := g.some(allPolicies)
		login := n.person(name, append(own, "maker", g.pick("asker", "default")), obj{
			"policies": g.some(allPolicies[:3]), "metadata": obj{g.pick("team", "team", "other"): g.pick("a", "b")},
		})
		id := addToken(login)
		logins = append(logins, login)
		entities = append(entities, login.Text("auth.entity_id"))
		add(wire.HolderEntity, login.Text("auth.entity_id"), id)
		add(wire.HolderLoginRole, "auth/userpass/users/"+name, id)
		child := obj{"policies": append(g.some(own), "default")}
		switch g.IntN(3) {
		case 0:
			child["allow"] = []string{g.pick("read:", "list,delete:") + g.pattern(starts)}
		case 1:
			child["deny"] = []string{g.pattern(starts)}
		}
		addToken(n.call("POST", id, "auth/token/create", child))
	}
	var subgroups []string
	for _, name := range []string{"inner", "outer"} {
		subgroups = []string{n.set("identity/group", obj{
			"name": name, "policies": g.some(allPolicies), "metadata": obj{"team": g.pick("a", "b")},
			"member_entity_ids": g.some(entities), "member_group_ids": subgroups,
		}).Text("data.id")}
	}
	approver := n.person("approver", []string{"approver"}, nil).Text("auth.client_token")
	for i, login := range logins {
		if a := collect(n, login.Text("auth.client_token"), approver); a != nil {
			collected := addToken(a)
			add(afterApproval+wire.HolderEntity, login.Text("auth.entity_id"), collected)
			add(afterApproval+wire.HolderLoginRole, "auth/userpass/users/"+people[i], collected)
			add(afterApproval+wire.HolderToken, login.Text("auth.accessor"), collected)
		}
	}
	addToken(n.set("auth/token/create", obj{"policies": append(g.some(allPolicies), "default")}))
	n.set("auth/token/revoke", obj{"token": n.token("revoked", obj{"policies": allPolicies})})

	n.set("sys/auth/approle", obj{"type": "approle"})
	n.set("auth/approle/role/app", obj{"role_id": "app", "token_policies": g.some(allPolicies)})
	secret := n.set("auth/approle/role/app/secret-id", nil).Text("data.secret_id")
	add(wire.HolderLoginRole, "auth/approle/role/app",
		addToken(n.call("POST", "", "auth/approle/login", obj{"role_id": "app", "secret_id": secret})))

	listed := g.some(rolePolicies)
	glob := g.pick("p*", "*1", "none*")
	disallowed := append(g.some(rolePolicies), "q1")
	n.set("auth/token/roles/r", obj{"allowed_policies": listed, "allowed_policies_glob": glob, "disallowed_policies": disallowed})
	choices := slices.Collect(slices.Chunk(rolePolicies, 1))
	// Policies can grant more together than alone: the longer prefix of one hides a deny of another.
	together := slices.DeleteFunc(listed, func(name string) bool { return slices.Contains(disallowed, name) })
	if len(together) > 1 {
		choices = append(choices, together)
	}
	var ofRole []string
	for _, team := range []string{"a", "b", "none"} {
		creator := n.person("maker-"+team, []string{"maker"}, obj{"metadata": obj{"team": team}}).Text("auth.client_token")
		for _, policies := range choices {
			if a := n.call("POST", creator, "auth/token/create/r", obj{"policies": policies}); a.Status != 400 {
				ofRole = append(ofRole, addToken(a))
			}
		}
	}
	add(wire.HolderTokenRole, "auth/token/roles/r", ofRole...)
}

// afterApproval precedes the kind of a holder in the key of its second row.
const afterApproval = "approved "

// collect returns the response with the token of the offer, or nil if the login may not ask for it.
func collect(n tenant, login, approver string) *apitest.Response {
	asked := n.call("POST", login, wire.RequestAccessPath+"offer", obj{"reason": "work"})
	if asked.Status == 403 {
		return nil
	}
	id := asked.Want(200).Text("data.id")
	n.call("POST", approver, wire.ApproveAccessPath+"offer", obj{"id": id}).Want(200)
	return n.call("POST", login, wire.AccessRequestsPath+"/"+id+"/collect", nil)
}

// keepGains reduces each row after an approval to the capabilities that its holder lacks without one.
func keepGains(rows map[string][]string) {
	for key, capabilities := range rows {
		if !strings.Contains(key, afterApproval) {
			continue
		}
		held := rows[strings.Replace(key, afterApproval, "", 1)]
		rows[key] = slices.DeleteFunc(slices.Clone(capabilities), func(c string) bool { return slices.Contains(held, c) })
		if len(rows[key]) == 0 {
			delete(rows, key)
		}
	}
}

func (g *generator) writePolicies(n tenant, starts []string) {
	for _, name := range allPolicies {
		templates := []string{"{{identity.entity.metadata.team}}"}
		if !slices.Contains(rolePolicies, name) {
			templates = append(templates, "{{identity.entity.name}}", "{{identity.groups.names.outer.metadata.team}}")
		}
		var rules []string
		for range 1 + g.IntN(4) {
			capabilities := append(g.some([]string{"create", "delete", "list"}), g.pick("read", "list"))
			if g.IntN(5) == 0 {
				capabilities = []string{"deny"}
			}
			rules = append(rules, rule(g.pattern(starts, templates...), capabilities...))
		}
		n.policy(name, rules...)
	}
}

// sendRequests returns the sorted capabilities with which each holder succeeds, by "namespace kind ID".
func (g *generator) sendRequests(n tenant, path string) map[string][]string {
	byToken, allowed := map[string][]string{}, map[string][]string{}
	for _, h := range g.holders {
		if h.kind == wire.HolderToken {
			byToken[h.tokens[0]] = succeedingCapabilities(n, h.tokens[0], path)
		}
	}
	for _, h := range g.holders {
		var all []string
		for _, id := range h.tokens {
			all = append(all, byToken[id]...)
		}
		all = slices.Compact(slices.Sorted(slices.Values(all)))
		g.verdicts[h.kind+" allowed"] += len(all)
		g.verdicts[h.kind+" refused"] += len(methods) - len(all)
		if len(all) > 0 {
			allowed[h.home+" "+h.kind+" "+h.id] = all
		}
	}
	return allowed
}

func succeedingCapabilities(n tenant, id, path string) (capabilities []string) {
	for capability, method := range methods {
		var body any
		if capability == "create" {
			body = obj{"a": "b"}
		}
		switch a := n.call(method, id, path, body); a.Status {
		case 403:
			continue
		case 200, 204, 404:
			capabilities = append(capabilities, capability)
		default:
			n.Fatalf("%s %s: got %d %s", method, path, a.Status, a.Raw)
		}
		if capability == "create" {
			n.call("DELETE", root, path, nil).Want(204)
		}
	}
	return capabilities
}

// compare asks in n, whose path below the top is home, for all capabilities and then for one.
func (g *generator) compare(n tenant, path, home string, allowed map[string][]string) {
	for _, capability := range []string{"", g.pick("create", "read", "delete", "list")} {
		got, want := map[string][]string{}, map[string][]string{}
		for key, all := range allowed {
			if capability == "" {
				want[key] = all
			} else if slices.Contains(all, capability) {
				want[key] = []string{capability}
			}
		}
		for _, h := range n.review(root, fmt.Sprintf("path=%s&capability=%s&limit=%d", path, capability, 1+g.IntN(40))) {
			key := home + h.Namespace + " " + h.Kind + " " + h.ID
			if h.When == wire.AccessAfterApproval {
				key = strings.Replace(key, " ", " "+afterApproval, 1)
			}
			if got[key] != nil || len(h.Grants) == 0 {
				n.Errorf("seed %d: %s is listed twice, or without a grant: %+v", g.seed, key, h)
			}
			if sendsRequests := h.Kind != wire.HolderGroup && h.Kind != wire.HolderOffer; sendsRequests && h.Name != "root" {
				got[key] = slices.Sorted(slices.Values(h.Capabilities))
			}
		}
		keepGains(got)
		keepGains(want)
		if !maps.EqualFunc(got, want, slices.Equal) {
			n.Errorf("seed %d: %s %s%s: the review has\n%v\nreal requests allow\n%v", g.seed, capability, n.path, path, got, want)
		}
	}
}
