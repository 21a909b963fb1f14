package ownerapi_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type (
	obj = apitest.Obj
	arr = apitest.Arr
)

const root = apitest.RootID

// office has the entity "Bob B", who is in the group checkout, a subgroup of shop.
type office struct {
	*apitest.Server
	token, bob, shop, checkout string
}

func newOffice(t *testing.T, change ...func(*httpapi.Config)) *office {
	s, _ := apitest.NewLeaseServer(t, change...)
	return openOffice(s)
}

func openOffice(s *apitest.Server) *office {
	o := &office{Server: s}
	s.OpenShop(obj{"response_headers": "accessor"})
	s.Put(root, "sys/policies/acl/work", obj{"policy": `
path "auth/token/create*" { capabilities = ["update"] }
path "bank/*"             { capabilities = ["read"] }`}).Want(204)
	o.token, o.bob = o.logIn("staff")
	s.Post(root, "identity/entity/id/"+o.bob, obj{"name": "Bob B"}).Want(204)
	o.checkout = s.Post(root, "identity/group", obj{"name": "checkout", "member_entity_ids": arr{o.bob}}).Text("data.id")
	o.shop = s.Post(root, "identity/group", obj{"name": "shop,all", "member_group_ids": arr{o.checkout}}).Text("data.id")
	return o
}

// logIn enables a login method, and returns the token and the entity of its first login.
func (o *office) logIn(method string, user ...obj) (token, entity string) {
	o.Helper()
	o.CreateBob(method, apitest.Merged(obj{"token_policies": "work,shop", "token_ttl": "1h"}, user...))
	a := o.Login(method, "pw").Want(200)
	return a.Text("auth.client_token"), a.Text("auth.entity_id")
}

func (o *office) count(filter string) *apitest.Response {
	o.Helper()
	return o.Get(root, "sys/grove/tokens?filter="+url.QueryEscape(filter))
}

func (o *office) wantStatus(status int, tokens ...string) {
	o.Helper()
	for _, id := range tokens {
		o.Get(id, "auth/token/lookup-self").Want(status)
	}
}

func TestFiltersSelectByOwnerAndGroup(t *testing.T) {
	o := newOffice(t)
	o.ChildOf(o.token, obj{"display_name": "amy", "meta": obj{"owner": "amy", "group": "admins"}})
	o.logIn("lab")
	for filter, want := range map[string]int{
		`owner == "bob b"`: 2, `owner == "` + o.bob + `"`: 2, `owner != "Bob B"`: 2, `owner is empty`: 1, `owner is not empty`: 3,
		`group == "shop,all"`: 2, `"checkout" in groups`: 2, `group == "` + o.shop + `"`: 2, `group is empty`: 2, `(group != "checkout")`: 2,
	} {
		o.count(filter).Is("data.count", want).Warns()
	}
	o.count(`owner == "amy"`).Is("data.count", 0).Warns(`no owner has the name or ID "amy"`)
	o.count(`owner == ""`).Refused(400, "want a name or an ID")
	o.count(`group matches "a"`).Refused(400, "allows only these operators")
	o.Post(root, "sys/grove/tokens/revoke", obj{"filter": `group != "shpo"`}).Refused(400, "would match every token")
	o.Post(root, "sys/grove/tokens/revoke", obj{"filter": `group == "checkout"`}).Is("data.tokens", 2)
}

func TestOwnersNeedTheUpgrade(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.IdentityVersion - 1})
	for path, body := range map[string]obj{
		"sys/grove/locks/l":        {"filter": `owner == "a"`},
		"sys/grove/notices/n":      {"filter": `group == "a"`, "before": "1h"},
		"sys/grove/gateways/g":     {"preset": "nginx", "response_headers": "owner"},
		"sys/grove/entities/prune": {"unused_for": "3h"},
		"sys/grove/entities/00000000-0000-0000-0000-000000000001/offboard": nil,
	} {
		s.Post(root, path, body).Refused(400, "needs cluster version 5")
	}
}

func TestLockOfAGroupFollowsItsMembersAndCoversAllDescendants(t *testing.T) {
	o := newOffice(t)
	o.Post(root, "auth/token/roles/other", obj{"allowed_entity_aliases": "robot"}).Want(204)
	forRobot := o.Post(o.token, "auth/token/create/other", obj{"entity_alias": "robot"}).Want(200).Text("auth.client_token")
	family := []string{o.token, o.ChildOf(o.token, nil), o.Batch(o.token, nil), forRobot}
	outsider, entity := o.logIn("lab")

	o.Post(root, "sys/grove/locks/l", obj{"filter": `group == "shop,all"`, "descendants": true}).Want(200).Is("data.tokens", 3).Warns()
	o.wantStatus(403, family...)
	o.wantStatus(200, outsider)
	o.count(`locked == true`).Is("data.count", 3)

	o.Post(root, "identity/group/id/"+o.checkout, obj{"member_entity_ids": arr{entity}}).Want(204)
	o.wantStatus(200, family...)
	o.wantStatus(403, outsider)

	o.Post(root, "identity/group/id/"+o.shop, obj{"name": "store"}).Refused(400, "with the ID instead")
	o.Delete(root, "identity/group/id/"+o.shop).Want(204)
	o.Post(root, "identity/group", obj{"name": "store"}).Want(200)
	o.List(root, "sys/grove/locks").Warns(`The lock "l" names the group "shop,all", which does not exist.`)
	o.Post(root, "sys/grove/locks/l", obj{"filter": `owner == "Bob B" and role == "x"`, "descendants": true}).Refused(400, "their results can change")
	many := strings.Repeat(`group == "store" or `, 63) + `group == "store"`
	o.Post(root, "sys/grove/locks/many", obj{"filter": many}).Refused(400, "at most 64 conditions on groups")
}

func TestOtherSystemsLearnTheOwner(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.AddOAuthClient(nil, func(c *httpapi.Config) { c.Audit = s.Trail })
	o := openOffice(s.Server)
	s.Enable("f", s.File)
	s.Post(root, apitest.ShopGateway, obj{"response_headers": "entity_id,owner,groups"}).Want(204)
	groups, forged := arr{"checkout", "shop,all"}, obj{"display_name": "amy", "meta": obj{"owner": "amy"}}
	for _, id := range []string{o.token, o.ChildOf(o.token, forged), o.Batch(o.token, forged)} {
		s.ThroughGateway(id, "GET", "/orders/7").Want(200).
			HasHeader("X-Grove-Entity-Id", o.bob).HasHeader("X-Grove-Owner", "Bob%20B").HasHeader("X-Grove-Groups", "checkout,shop%2Call")
		if record, _ := s.Last(); record["auth.owner"] != "Bob B" || fmt.Sprint(record["auth.groups"]) != fmt.Sprint(groups) {
			t.Errorf("got the audit record %v, want the owner and its groups", record)
		}
		s.OAuth("introspect", "token="+id).Is("entity_id", o.bob).Is("owner", "Bob B").Is("groups", groups)
		s.Post(id, apitest.AuthorizePath, obj{"path": "app/shop/orders/7", "capability": "read"}).Is("data.token.owner", "Bob B").Is("data.token.groups", groups)
	}
	s.ThroughGateway(s.ShopToken(forged), "GET", "/orders/7").Want(200).HasHeader("X-Grove-Owner", "").HasHeader("X-Grove-Groups", "")

	s.Post(root, "sys/grove/notices/n", obj{"filter": `group == "checkout" and orphan == true`, "before": "2h"})
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent == 1 })
	s.Post(root, "sys/grove/entities/"+o.bob+"/offboard", nil).Want(200)
	s.RecordDeaths()
	types := map[any]int{}
	for _, record := range s.Lines() {
		if record["auth.owner"] == "Bob B" {
			types[record["type"]]++
		}
	}
	if types["notice"] != 1 || types["death"] != 2 {
		t.Errorf("got these records with the owner: %v, want 1 notice and 2 deaths", types)
	}
}

func TestEventsHaveTheOwner(t *testing.T) {
	buffer := event.NewBuffer(64)
	o := newOffice(t, func(c *httpapi.Config) { c.Events = buffer })
	buffer.Reset(o.Store.Index)
	o.Store.Events = buffer
	for i := range 70 {
		o.Post(root, "identity/group", obj{"name": fmt.Sprint("g", i), "member_entity_ids": arr{o.bob}})
	}
	o.ChildOf(o.token, nil)
	o.Token(nil)
	events, _ := o.Get(root, "sys/grove/events?follow=false&types=token&filter="+url.QueryEscape(`group == "shop,all"`)).At("data.events").(arr)
	if len(events) != 1 {
		t.Fatalf("got the events %v, want that of the child", events)
	}
	token := events[0].(obj)["token"].(obj)
	if token["entity_id"] != o.bob || token["owner"] != "Bob B" || len(token["groups"].(arr)) != 64 || token["groups_omitted"] != 8.0 {
		t.Errorf("got %v, want the owner with 64 of its 72 groups", token)
	}
}

func TestShowAndOffboard(t *testing.T) {
	o := newOffice(t)
	second, merged := o.logIn("lab")
	batch, mergedBatch := o.logIn("jobs", obj{"token_type": "batch"})
	outsider, _ := o.logIn("other")
	o.Post(root, "identity/entity/merge", obj{"to_entity_id": o.bob, "from_entity_ids": arr{merged, mergedBatch}}).Want(204)
	child := o.ChildOf(second, nil)
	lease := o.Get(child, "bank/creds/a").Want(200).Text("lease_id")
	o.Get(outsider, "bank/creds/b").Want(200)

	path := "sys/grove/entities/" + o.bob
	shown := o.Get(root, path).Is("data.entity.name", "Bob B").Is("data.groups", arr{"checkout", "shop,all"}).
		Is("data.tokens", 3).Is("data.trees", 2).Is("data.leases", 1)
	if trees, leases := shown.At("data.largest_trees").(arr), shown.At("data.first_leases").(arr); len(trees) != 2 || trees[0].(obj)["tokens"] != 2.0 || leases[0].(obj)["id"] != lease {
		t.Errorf("got %s, want two trees and the lease", shown.Raw)
	}
	o.Get(root, "sys/grove/entities/"+merged).Is("data.entity.id", o.bob)
	o.Get(root, "sys/grove/entities/"+o.shop).Refused(404, "no entity")
	o.Get(root, "sys/grove/entities/bob").Refused(400, "want an ID")

	path += "/offboard"
	o.Post(root, path, obj{"dry_run": true}).Is("data.tokens", 3).Is("data.leases", 1).Warns("the entity is not disabled, so its user can log in again")
	o.Post(root, path, obj{"disabled": true}).Refused(400, "use disable")
	o.Post(root, path, obj{"color": "red"}).Refused(400, `unknown parameter "color"`)
	o.Post(root, path, obj{"disable": true, "expect": 2}).Want(409)
	o.Post(root, "sys/grove/entities/"+merged+"/offboard", nil).Refused(400, "was merged into "+o.bob)
	o.Post(root, "sys/grove/entities/"+o.shop+"/offboard", obj{"disable": true}).Refused(400, "none can be disabled")
	o.Post(o.TokenWithPolicy(apitest.EverythingButSudo), path, nil).Want(403)
	o.wantStatus(200, o.token, second, child, batch)

	before := o.Store.Index
	o.CallTwice("POST", root, path, obj{"disable": true, "expect": 3}, "key").Is("data.tokens", 3).Is("data.leases", 1).Is("data.index", before+1).Warns()
	o.Login("lab", "pw").Want(403)
	o.Post(root, "identity/entity/id/"+o.bob, obj{"disabled": false}).Want(204)
	o.wantStatus(403, o.token, second, child, batch)
	o.wantStatus(200, outsider, o.Login("jobs", "pw").Want(200).Text("auth.client_token"))
	if got := o.RevocationQueue(); len(got) != 1 || got[0] != lease {
		t.Errorf("got the revocations %q, want %q", got, lease)
	}
}

func TestPrune(t *testing.T) {
	o := newOffice(t)
	o.logIn("lab")
	o.logIn("long", obj{"token_ttl": "100h"})
	const path, jobs = "sys/grove/entities/prune", 1100 // more than one log entry holds
	o.Post(root, "auth/token/roles/job", obj{"allowed_entity_aliases": "*", "token_type": "batch", "orphan": true, "renewable": false}).Want(204)
	for i := range jobs {
		o.Post(root, "auth/token/create/job", obj{"entity_alias": fmt.Sprint(i), "policies": "default", "ttl": "1m"}).Want(200)
	}
	o.Post(root, path, obj{"unused_for": "2h", "dry_run": true}).Is("data.entities", 0)
	o.Clock = o.Clock.Add(3 * time.Hour)
	o.Post(root, path, obj{"unused_for": "1h"}).Refused(400, "at least 2h")
	o.Post(root, path, nil).Refused(400, "unused_for")
	o.Post(root, path, obj{"unused_for": "2h", "mount_accessor": ""}).Refused(400, "no login method")
	lab := o.Get(root, "sys/auth/lab").Text("data.accessor")
	o.Post(root, path, obj{"unused_for": "2h", "mount_accessor": lab, "dry_run": true}).Is("data.entities", 1)
	o.Post(root, path+"?dry_run", obj{"unused_for": "2h"}).Is("data.entities", jobs+1).Is("data.dry_run", true)

	limited := o.TokenWithPolicy(`path "sys/grove/entities/prune" { capabilities = ["update", "sudo"] }`, obj{"num_uses": 5})
	o.CallTwice("POST", limited, path, obj{"unused_for": "2h"}, "key").Is("data.entities", jobs+1)
	o.WantUses(limited, 4)
	o.Get(root, "identity/search/entity").Is("data.count", 2)
}

// names follows the pages of a search, and returns the names of all rows.
func (o *office) names(rows, path string) (names []string) {
	o.Helper()
	for after := ""; ; {
		a := o.Get(root, path+"&after="+url.QueryEscape(after)).Want(200)
		for _, row := range a.At("data." + rows).(arr) {
			names = append(names, fmt.Sprint(row.(obj)["name"], map[any]string{true: "*"}[row.(obj)["inherited"]]))
		}
		if after = a.Text("data.next"); after == "" {
			a.Is("data.count", len(names))
			return names
		}
	}
}

func TestSearch(t *testing.T) {
	o := newOffice(t)
	for _, name := range strings.Fields("h G f E d Ä ä a c") {
		o.Post(root, "identity/entity", obj{"name": name}).Want(200)
	}
	for query, want := range map[string]string{
		"entity?limit=1": "a|Bob B|c|d|E|f|G|h|Ä|ä", "entity?limit=2": "a|Bob B|c|d|E|f|G|h|Ä|ä", "entity?search=%C3%84": "Ä|ä",
		"entity?search=" + o.bob[:13]: "Bob B", "entity?search=nobody": "", "entity?group=" + o.shop: "Bob B*", "entity?group=" + o.checkout: "Bob B",
		"group?limit=1": "checkout|shop,all", "group?search=SHOP": "shop,all", "group?entity=" + o.bob: "checkout|shop,all*",
		"group?parent=" + o.shop: "checkout", "group?subgroup=" + o.checkout: "shop,all",
	} {
		rows := map[bool]string{true: "entities", false: "groups"}[strings.HasPrefix(query, "entity")]
		if got := strings.Join(o.names(rows, "identity/search/"+query), "|"); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	o.Post(root, "identity/entity/id/"+o.bob, obj{"name": "Robert"}).Want(204)
	o.Get(root, "identity/search/entity?search=BOB&limit=0").Is("data.count", 1).Is("data.entities", arr{})
	o.Get(root, "identity/search/entity?serach=a").Refused(400, "unknown parameter")
	o.Get(root, "identity/search/entity?limit=1001").Refused(400, "want 0 to 1000")
	o.Get(root, "identity/search/entity?group="+o.bob).Refused(404, "no group")
	o.Get(root, "identity/search/group?entity=").Refused(400, "want an ID")
}
