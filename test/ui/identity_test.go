package ui

import (
	"fmt"
	"net/url"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/test/grovetest"
)

// logInAt creates the user amy at a new login method, logs her in, and returns her entity.
func (s *server) logInAt(method string) (entity string) {
	s.api("POST", "sys/auth/"+method, obj{"type": "userpass"})
	s.api("POST", "auth/"+method+"/users/amy", obj{"password_hash": enginetest.CheapHash("pw"), "token_ttl": "8h"})
	r := s.api("POST", "auth/"+method+"/login/amy", obj{"password": "pw"})
	return r.Text("auth", "entity_id")
}

func TestEntitiesAndGroupsInBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.open("/ui/entities")
	b.waitText("No entities yet")
	amy := s.logInAt("staff")
	second := s.logInAt("lab")
	s.api("POST", "identity/entity", obj{"name": "<i>" + `"'><b>`, "metadata": obj{"note": `"'><b>`}})

	b.open("/ui/entities/" + amy)
	b.follow("#edit")
	b.fill("#name", "Amy Adams")
	b.fill("#policies", "orders\nreports")
	b.fill("#metadata", "team")
	b.follow("#save")
	b.waitText("Enter one key=value per line")
	b.audit("entity-edit")
	b.fill("#metadata", "team=shop")
	b.follow("#save")
	b.follow("#merge")
	b.fill("[name=from]", second)
	b.follow("#preview")
	b.audit("entity-merge")
	b.follow("#confirm")
	b.waitText("into this entity")

	b.open("/ui/groups")
	b.follow("#create")
	b.fill("#name", "engineers")
	b.click("#external")
	b.follow("#save")
	b.withElement("select[name=method]", "e.selectedIndex = 1")
	b.fill("#link [name=name]", "engineering")
	b.follow("#add-alias")
	b.waitText("if their last login reported")
	b.audit("group-external")
	b.open("/ui/groups/new")
	b.fill("#name", "shop")
	b.fill("#policies", "shop-admin")
	b.follow("#save")
	b.fill("[name=group]", "engineers")
	b.follow("#add-group")
	b.fill("[name=entity]", "nobody")
	b.follow("#add-entity")
	b.waitText("No entity has the name or ID")
	b.fill("[name=entity]", "amy adams")
	b.follow("#add-entity")
	b.waitText("1 member")
	b.audit("group")
	b.open("/ui/groups")
	b.audit("groups")

	b.open("/ui/entities")
	b.audit("entities")
	b.open("/ui/entities/" + second)
	b.waitText("shop-admin")
	b.audit("entity")
	b.follow("#offboard")
	b.audit("entity-offboard")
	s.api("POST", "auth/staff/login/amy", obj{"password": "pw"})
	b.follow("#confirm")
	b.waitText("The number of tokens has changed")
	b.follow("#confirm")
	b.waitText("Revoked 3 tokens and 0 leases, and disabled the entity")
	b.waitText("This entity is disabled")

	b.open("/ui/entities/prune")
	b.waitText("Nothing to prune")
	b.audit("entities-prune")
	b.open("/ui/entities/" + amy + "/delete")
	b.follow("#proceed")
	b.waitText("1 entity")
}

func TestTwentyThousandEntitiesStayOnePage(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	const total, writers = 20_000, 50
	ids := make([]string, total)
	var done sync.WaitGroup
	for w := range writers {
		done.Go(func() {
			for i := w; i < total; i += writers {
				ids[i] = s.api("POST", "identity/entity", obj{"name": fmt.Sprintf("user-%05d", i)}).Text("data", "id")
			}
		})
	}
	done.Wait()
	group := "/ui/groups/" + s.api("POST", "identity/group", obj{"name": "all", "member_entity_ids": ids[:10_000]}).Text("data", "id")
	u := s.signIn(s.Root)
	u.get("/ui/entities").want(200, "20,000 entities", "Showing 50 of 20,000", "?after=user-00049").wantNo("user-00050")
	u.get("/ui/entities?after=user-19990").want(200, "user-19999", "First").wantNo(`rel="next"`)
	u.get("/ui/entities?search=R-1234").want(200, "10 entities")
	u.get(group).want(200, "10,000 members", "user-00049").wantNo("user-00050")
	u.post(group, url.Values{"action": {"remove-entity"}, "id": {ids[7]}})
	u.get(group+"?search=user-0000").want(200, "9 members").wantNo("user-00007")
}

func TestEntityPageWithFewPermissions(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	amy := s.logInAt("staff")
	u := s.signIn(s.tokenWithPolicy(`path "identity/entity/id/*" { capabilities = ["read"] }`))
	u.get("/ui/entities").want(403, "needs read on identity/search/entity")
	u.get("/ui/entities/"+amy).want(200, "amy", "The groups are hidden", "The tokens and leases are hidden").wantNo("Offboard", "Disable", "Remove")
	u.post("/ui/entities/"+amy, url.Values{"action": {"disable"}}).want(403, "needs update")
	u.get("/ui/entities/"+amy+"/offboard").want(403, "sudo")
}

func TestOffboardingListsDetachedTokens(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	amy := s.logInAt("staff")
	s.api("POST", "auth/token/roles/keys", obj{"allowed_policies": "default", "orphan": true})
	s.api("PUT", "sys/policies/acl/clerk", obj{"policy": `path "auth/token/create/keys" { capabilities = ["update"] }`})
	s.api("POST", "identity/entity/id/"+amy, obj{"policies": "clerk"})
	u := s.signIn(s.Root)
	u.get("/ui/entities/" + amy + "/offboard").want(200).wantNo("keep working")

	clerk := s.api("POST", "auth/staff/login/amy", obj{"password": "pw"}).Text("auth", "client_token")
	key, err := (&grovetest.Node{URL: s.URL}).Call(t.Context(), "POST", "auth/token/create/keys", clerk, obj{"display_name": "acme"})
	if err != nil || key.Status != 200 {
		t.Fatalf("creating the key: %d %s %v", key.Status, key.Raw, err)
	}
	accessor := key.Text("auth", "accessor")
	u.get("/ui/entities/"+amy+"/offboard").want(200, "Tokens that keep working", "token-acme", "/ui/tokens/"+accessor)
	u.get("/ui/tokens/"+accessor).want(200, "Detached by", "/ui/entities/"+amy)
}

func TestListOfEntitiesHasThePoliciesOfTheirGroups(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	amy := s.api("POST", "identity/entity", obj{"name": "amy", "policies": "reader"}).Text("data", "id")
	s.api("POST", "identity/entity", obj{"name": "bob"})
	team := s.api("POST", "identity/group", obj{"name": "team", "member_entity_ids": amy}).Text("data", "id")
	s.api("POST", "identity/group", obj{"name": "staff", "member_group_ids": team, "policies": "administrator,reader"})
	b := s.browse(s.Root)
	b.open("/ui/entities")
	got := evaluate[string](b, `[...document.querySelectorAll("#entities td:nth-child(3)")].map((td) => td.innerText).join("|")`)
	if want := "reader\nadministrator|Only those of its logins"; got != want {
		t.Errorf("got the policies %q, want %q", got, want)
	}
	b.audit("entities-with-groups")
}
