package reviewapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

const holders = wire.AccessHoldersPath

func TestRowsNameThePolicyAndTheGroup(t *testing.T) {
	n := newRoot(t)
	n.policy("dba", rule("kv/prod/*", "read"))
	n.policy("lister", rule("kv/prod/*", "list"))
	n.policy("barred", rule("kv/prod/db", "deny"))
	dave, eve := n.person("dave", []string{"lister"}, nil), n.person("eve", []string{"barred"}, nil)
	n.person("amy", []string{"dba"}, obj{"disabled": true})
	inner := n.set("identity/group", obj{
		"name": "inner", "member_entity_ids": []string{dave.Text("auth.entity_id"), eve.Text("auth.entity_id")},
	})
	n.set("identity/group", obj{"name": "keepers", "policies": "dba", "member_group_ids": inner.Text("data.id")})
	n.set("auth/token/roles/ops", obj{"allowed_policies_glob": "db*"})
	n.set("auth/token/roles/other", obj{"allowed_policies_glob": "*", "disallowed_policies": "dba"})
	n.token("office", obj{"policies": "dba", "ttl": "1m"})
	n.Clock = n.Clock.Add(time.Minute)

	n.wantRows(root, "path=kv/prod/db&capability=read",
		"group inner after_login read dba:keepers::kv/prod/*",
		"group keepers after_login read dba:keepers::kv/prod/*",
		"entity dave after_login read dba:keepers::kv/prod/*",
		"entity amy after_login read dba::auth/userpass/users/amy:kv/prod/* suspended: the entity is disabled",
		"token_role ops after_login read dba:::kv/prod/*",
		"login_role dave after_login read dba:keepers::kv/prod/*",
		"login_role amy after_login read dba:::kv/prod/* suspended: the entity is disabled",
		"token userpass-dave now read dba:keepers::kv/prod/*",
		"token userpass-amy now read dba:::kv/prod/* suspended: the token is locked, or its entity is disabled or deleted")
	n.wantRows(root, "policy=DBA&kind=entity,token_role",
		"entity dave after_login dba:keepers::", "entity eve after_login dba:keepers::",
		"entity amy after_login dba::auth/userpass/users/amy: suspended: the entity is disabled",
		"token_role ops after_login dba:::")
	n.Get(root, "sys/grove/policy-holders/dba").Is("data.roles.names", []any{"auth/token/roles/ops", "auth/userpass/user/amy"})
}

func TestListNamesItsRuleWhenAnotherPolicyHidesAPrefix(t *testing.T) {
	n := newRoot(t)
	n.policy("lister", rule("kv/*", "list"), rule("+/a/*", "list"))
	n.policy("reader", rule("kv/a*", "read"))
	n.token("a", obj{"policies": []string{"lister", "reader"}})
	n.wantRows(root, "path=kv/a/b&capability=list", "token token-a now list lister:::+/a/*")
}

func TestRulesAppearOnlyToReadersOfTheirPolicy(t *testing.T) {
	n := newRoot(t)
	n.policy("open", `path "kv/*" { capabilities = ["update"] required_parameters = ["ticket"] }`)
	n.policy("closed", `path "kv/a*" { capabilities = ["update"] denied_parameters = { secret_name = [] } }`)
	n.policy("auditor", rule(holders, "read", "sudo"), rule("sys/policies/acl/open", "read"))
	n.token("a", obj{"policies": "open"})
	n.token("b", obj{"policies": "closed"})
	n.wantRows(n.token("auditor", obj{"policies": "auditor"}), "path=kv/a",
		"token token-a now update open:::kv/* the policy open has required_parameters: ticket",
		"token token-b now update closed::: a rule restricts the parameters or the wrapping of a request")
}

func TestTemplateOfARoleIsACondition(t *testing.T) {
	n := newRoot(t)
	const own = "kv/team-{{identity.entity.metadata.team}}/*"
	n.policy("own", rule(own, "read"), rule("kv/team-{{identity.entity.metadata.team}}/locked", "deny"))
	n.set("auth/token/roles/r", obj{"allowed_policies": "own"})
	n.wantRows(root, "path=kv/team-red/a",
		"token_role r after_login read own:::"+own+" a template grants this only to an entity whose values fit the path")
	n.wantRows(root, "path=kv/team-red/locked")
	n.wantRows(root, "path=kv/other/a")
}

func TestNameOfASecretCoversItsRoutes(t *testing.T) {
	n := newRoot(t)
	n.set("sys/mounts/secret", obj{"type": "kv", "options": obj{"version": "2"}})
	for name, text := range map[string]string{
		"reader": rule("secret/data/prod/*", "read"), "mistaken": rule("secret/prod/*", "read"),
		"eraser": rule("secret/destroy/*", "update"), "browser": rule("secret/metadata/*", "list", "read"),
		"keeper": rule("secret/metadata/*", "patch") + rule("secret/subkeys/*", "read") + rule("secret/undelete/*", "update"),
	} {
		n.policy(name, text)
		n.token(name, obj{"policies": name})
	}
	const reader = "token token-reader now read reader:::secret/data/prod/*"
	n.wantRows(root, "path=secret/prod/db", reader, "token token-eraser now delete eraser:::secret/destroy/*",
		"token token-browser now read metadata browser:::secret/metadata/*",
		"token token-keeper now read subkeys,undelete,write metadata "+
			"keeper:::secret/metadata/* keeper:::secret/subkeys/* keeper:::secret/undelete/*")
	n.wantRows(root, "path=secret/prod/db&capability=read", reader)
	n.wantRows(root, "path=secret/data/prod/db", reader)
	n.wantRows(root, "path=secret/prod&capability=list", "token token-browser now list browser:::secret/metadata/*")
	if got := n.page(root, "path=secret/prod/db", "").Path; got != "secret/data/prod/db" {
		t.Errorf("got the path %q, want that of the data", got)
	}
}

func TestPathWithTwoReadingsOrNone(t *testing.T) {
	n := newRoot(t)
	n.set("sys/mounts/secret", obj{"type": "kv", "options": obj{"version": "2"}})
	n.policy("reader", rule("secret/data/*", "read"))
	n.token("reader", obj{"policies": "reader"})
	wantText := func(path, field, want string) {
		t.Helper()
		if got := fmt.Sprint(n.Get(root, holders+"?path="+path).At("data." + field)); !strings.Contains(got, want) {
			t.Errorf("%s: the %s are %s, want %q", path, field, got, want)
		}
	}
	for _, name := range []string{"config", "metadata/x", "delete/x", "destroy/x", "subkeys/x", "undelete/x", "data/x"} {
		wantText("secret/"+name, "unseen", "ask for secret/data/"+name)
		n.set("secret/data/"+name, obj{"data": obj{"a": "b"}})
		wantText("secret/"+name, "warnings", "ask for secret/data/"+name)
		n.wantRows(root, "capability=read&path=secret/"+name, "token token-reader now read reader:::secret/data/*")
	}
	for _, path := range []string{"SECRET/db", "nomount/x", "sys/nothing", "auth/userpass/nothing"} {
		wantText(path, "warnings", "No route")
	}
	for _, path := range []string{"secret/db", "secret/data/db", "secret", "kv", "kv/a", "sys/audit", "auth/userpass/users/"} {
		n.Get(root, holders+"?path="+path).Is("data.warnings", []any{})
	}
}

func TestPersonWithoutANameIsShownByTheAlias(t *testing.T) {
	n := newRoot(t)
	n.policy("dba", rule("kv/*", "read"))
	n.set("auth/userpass/users/ivy", obj{"password_hash": passwordHash, "token_policies": "dba"})
	n.call("POST", "", "auth/userpass/login/ivy", obj{"password": "pw"}).Want(200)
	n.wantRows(root, "path=kv/a&kind=entity", "entity userpass:ivy after_login read dba::auth/userpass/users/ivy:kv/*")
	for _, h := range n.review(root, "policy=dba") {
		if h.EntityName != "userpass:ivy" {
			t.Errorf("got %+v, want the owner userpass:ivy", h)
		}
	}
}

func TestRouteThatNeedsSudoHasOnlyHoldersWithSudo(t *testing.T) {
	n := newRoot(t)
	n.policy("with", rule("sys/audit", "read", "sudo"))
	n.policy("without", rule("sys/audit", "read"))
	n.Get(n.token("with", obj{"policies": "with"}), "sys/audit").Want(200)
	n.Get(n.token("without", obj{"policies": "without"}), "sys/audit").Want(403)
	n.wantRows(root, "path=sys/audit&capability=read", "token token-with now read with:::sys/audit")
}

func TestHoldersThatCanGrantThemselves(t *testing.T) {
	n := newRoot(t)
	red := n.child("red")
	n.child("blue")
	for name, text := range map[string]string{
		"author":  rule("sys/policies/acl/*", "update"),
		"stopped": rule("sys/policies/acl/*", "deny"),
		"limited": `path "auth/userpass/users/*" { capabilities = ["update"] allowed_parameters = { password = [] } }`,
		"red":     rule("red/*", "update") + rule("red/kv/*", "deny"),
		"data":    rule("+/data/*", "update"),
		"blue":    rule("blue/*", "update"),
	} {
		n.policy(name, text)
		n.token(name, obj{"policies": name})
	}
	n.token("denied", obj{"policies": []string{"author", "stopped"}})
	n.token("narrowed", obj{"policies": "author", "allow": []string{"read:kv/other"}})
	const reason = " a policy of any name can grant every path"
	const author = "token token-author can_grant_itself author:::sys/policies/acl/*" + reason
	const limited = "token token-limited can_grant_itself limited:::auth/userpass/users/* " +
		"a role or an account of any name can have every policy the policy limited has allowed_parameters: password"
	n.wantRows(root, "path=kv/a", author, limited)
	n.wantRows(root, "path=red/kv/a", author, limited, "token token-red can_grant_itself red:::red/*"+reason)
	red.wantRows(root, "path=kv/a")

	rows := n.review(root, "path=kv/a&capability=read")
	i := slices.IndexFunc(rows, func(h wire.AccessHolder) bool { return h.Name == "root" })
	if i < 0 || rows[i].When != wire.AccessByOwnGrant || !slices.Equal(rows[i].Capabilities, []string{"read"}) {
		t.Errorf("got %+v, want the root token, which reads and can grant itself", rows)
	}
}

func TestOffersGiveAccessAfterApproval(t *testing.T) {
	n := newRoot(t)
	n.policy("dba", rule("kv/prod/db", "read"))
	n.policy("admin", rule("sys/policies/acl/*", "update"))
	n.policy("asker", rule(wire.RequestAccessPath+"prod", "update"))
	n.policy("barred", rule("kv/*", "deny"))
	n.set(wire.OffersPath+"prod", obj{"policies": "dba", "max_ttl": "1h"})
	n.set(wire.OffersPath+"admin", obj{"policies": "admin", "max_ttl": "1h"})
	amy := n.person("amy", []string{"asker"}, nil).Text("auth.client_token")
	n.person("barred", []string{"asker", "barred"}, nil)
	n.person("stranger", nil, nil)
	n.set("identity/group", obj{"name": "oncall", "policies": "asker"})
	n.set("sys/auth/approle", obj{"type": "approle"})
	n.set("auth/approle/role/program", obj{"token_policies": "asker"})
	n.token("program", obj{"policies": "asker"})
	n.Post(amy, wire.RequestAccessPath+"prod", obj{"reason": "its ticket is no holder"}).Want(200)

	const byOffer = " after_approval read dba::sys/grove/access/offers/prod:kv/prod/db"
	n.wantRows(root, "path=kv/prod/db", "entity amy"+byOffer, "token userpass-amy"+byOffer, "login_role amy"+byOffer,
		"group oncall"+byOffer,
		"offer prod after_approval read dba:::kv/prod/db",
		"offer admin after_approval admin:::sys/policies/acl/* a policy of any name can grant every path")
	n.wantRows(root, "policy=dba&kind=offer,entity", "offer prod after_approval dba:::",
		"entity amy after_approval dba::sys/grove/access/offers/prod:",
		"entity barred after_approval dba::sys/grove/access/offers/prod:")
	n.Get(root, "sys/grove/policy-holders/dba").Is("data.roles.names", []any{"sys/grove/access/offers/prod"})
}

func TestNoWildcardGrantsAReview(t *testing.T) {
	n := newRoot(t)
	red := n.child("red")
	for pattern, want := range map[string]int{"*": 403, "red/*": 403, "red/sys/grove/access/*": 403, "red/" + holders: 200} {
		red.call("GET", n.TokenWithPolicy(rule(pattern, "read", "sudo")), holders+"?path=kv/a", nil).Want(want)
	}
	n.Get(n.TokenWithPolicy(rule("sys/grove/*", "read", "sudo")), holders+"?path=kv/a").Want(403)
	n.Get(n.TokenWithPolicy(rule(holders, "read")), holders+"?path=kv/a").Want(403)
}

func TestTeamSeesOnlyItsOwnHolders(t *testing.T) {
	n := newRoot(t)
	red, blue := n.child("red"), n.child("blue")
	n.policy("app", rule("red/kv/*", "read"))
	n.token("above", obj{"policies": "app"})
	for _, team := range []tenant{red, blue} {
		team.policy("app", rule("kv/*", "read"))
		team.token("own", obj{"policies": "app"})
	}
	red.policy("auditor", rule(holders, "read", "sudo"))
	auditor := red.token("auditor", obj{"policies": "auditor"})

	red.wantRows(auditor, "path=kv/a", "token token-own now read app:::")
	red.wantRows(auditor, "policy=app", "token token-own now app:::")
	n.wantRows(root, "path=red/kv/a", "token token-above now read app:::red/kv/*", "token red/token-own now read app:::kv/*")
	page := red.page(auditor, "path=kv/a", "")
	if page.Index != 0 || !strings.Contains(strings.Join(page.Unseen, " "), "namespaces above may also have access") {
		t.Errorf("got %+v, want no index, and a sentence about the namespaces above", page)
	}
	blue.call("GET", auditor, holders+"?path=kv/a", nil).Want(403)
	red.call("GET", auditor, holders+"?path=sys/audit", nil).Refused(400, "only in the root namespace")
	n.set("sys/namespaces/api-lock/lock/red", nil)
	n.Get(root, holders+"?path=red/kv/a").Want(423)
}

func TestCursor(t *testing.T) {
	n := newRoot(t)
	red := n.child("red")
	red.policy("app", rule("kv/*", "read"))
	first := red.token("1", obj{"policies": "app"})
	red.token("2", obj{"policies": "app"})
	red.token("3", obj{"policies": "app"})
	const query = "path=kv/a&limit=1"
	next := red.page(root, query, "").Next
	wantSecond := func(when string, changed bool) {
		t.Helper()
		if p := red.page(root, query, next); len(p.Holders) != 1 || p.Holders[0].Name != "token-2" || p.Changed != changed {
			t.Errorf("%s: got %+v, want the second token, and changed=%v", when, p, changed)
		}
	}
	red.set("auth/token/revoke", obj{"token": first})
	n.Store.Restart()
	n.Store.CatchUp()
	wantSecond("on a new replica, without the token of the cursor", false)
	n.policy("unrelated", rule("kv/*", "read"))
	wantSecond("after a change in another namespace", false)
	red.set("identity/entity", obj{"name": "amy"})
	wantSecond("after a change of an entity", true)
	next = red.page(root, query, "").Next
	red.policy("app", rule("kv/*", "read", "list"))
	if p := red.page(root, query, next); !p.Changed || !red.page(root, query, p.Next).Changed {
		t.Error("after a change of a policy, a page does not report it")
	}

	for _, other := range []string{"path=kv/b", "path=kv/a&capability=read", "path=kv/a&kind=token", "policy=app"} {
		red.call("GET", root, holders+"?"+other+"&after="+next, nil).Refused(400, "the same question")
	}
	n.Get(root, holders+"?"+query+"&after="+next).Refused(400, "the same question")

	snapshot := n.Store.Replica
	snapshot.MergeClusterState(n.Store.Leader)
	red.call("GET", root, holders+"?"+query+"&after="+next, nil).Refused(400, "start the review again")
	if rows := red.review(root, query); len(rows) != 2 {
		t.Errorf("after a restore, a new review has %d rows, want 2", len(rows))
	}
}

func TestInvalidQuestions(t *testing.T) {
	n := newRoot(t)
	n.child("red")
	for query, want := range map[string]string{
		"":                          "either path or policy",
		"path=kv/a&policy=a":        "either path or policy",
		"policy=a&capability=read":  "capability needs path",
		"path=kv/a&capability=Read": "want create, read",
		"path=kv//a":                "empty segment",
		"path=red/":                 "names a namespace",
		"path=kv/a&kind=people":     "want group, entity",
		"path=kv/a&limit=0":         "want 1 to 10000",
		"path=kv/a&after=x":         "want the value of next",
		"path=kv/a&capabilty=read":  "capabilty",
	} {
		n.Get(root, holders+"?"+query).Refused(400, want)
	}
}
