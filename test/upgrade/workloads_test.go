package upgrade

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine/enginetest"
)

// workloads are the clients of the test. Each round has a unique name for the objects that it
// makes.
var workloads = []func(l *load, name string, round int){
	tokenTrees, limitedTokens, batchTokens, locks, revocationsByFilter, gatewayChecks, policiesAndRoles, logins,
	wrappedAnswers, largeTokens, secrets, approvals, signIns, lockEscapes, disabledKeys,
}

// prepare writes the configuration that the workloads share.
func (l *load) prepare() {
	l.write("sys/policies/acl/team", fields{"policy": `
		path "auth/token/create*"    { capabilities = ["update"] }
		path "identity/oidc/token/*" { capabilities = ["read"] }
		path "app/shop/orders/*"     { capabilities = ["read"] }`})
	l.write("sys/grove/gateways/shop", fields{"preset": "nginx", "charge": true, "request_id_header": "X-Request-Id", "response_headers": "accessor,meta.team"})
	l.write("sys/auth/approle", fields{"type": "approle"})
	l.write("sys/auth/userpass", fields{"type": "userpass"})
	l.write("auth/userpass/users/amy", fields{"password": "the password of amy", "token_policies": "team"})
	l.write("identity/oidc/key/main", fields{"algorithm": "ES256", "allowed_client_ids": "*"})
	l.write("identity/oidc/role/shop", fields{"key": "main"})
}

// team creates a token that may create children, with the metadata team=name.
func (l *load) team(name string) string {
	l.t.Helper()
	return l.create(l.root, fields{"policies": "team", "ttl": "2h", "meta": fields{"team": name}})
}

// tokenTrees creates children whose metadata differs from that of their parent, and revokes some.
func tokenTrees(l *load, name string, _ int) {
	parent := l.team(name)
	child := l.create(parent, fields{"ttl": "700h", "meta": fields{"team": "other"}})
	revoked := l.create(parent, fields{"meta": fields{"job": name}})
	grandchild := l.create(revoked, fields{})
	l.send(post("auth/token/renew-self", child, fields{"increment": "3h"}), 200)
	l.write("auth/token/revoke", fields{"token": revoked})
	l.expect(expectation{"a child with metadata", get("auth/token/lookup-self", child), 200, map[string]string{"meta": "map[team:other]"}})
	l.expectToken("the child of a revoked token", grandchild, 403)

	middle := l.create(parent, fields{"meta": fields{"job": name}})
	orphan := l.create(middle, fields{"meta": fields{"step": "1"}})
	l.write("auth/token/revoke-orphan", fields{"token": middle})
	l.expect(expectation{"an orphan", get("auth/token/lookup-self", orphan), 200, map[string]string{"orphan": "true"}})
	l.send(post("auth/token/create-orphan", orphan, fields{"ttl": "1h"}), 200)
	l.create(parent, fields{"ttl": "1s"}) // expires during the test

	// Until the cluster version has risen, a release may refuse to make an orphan of a child whose
	// metadata contradicts that of its parent.
	parent = l.team(name)
	child = l.create(parent, fields{"meta": fields{"team": "other"}})
	l.send(post("auth/token/revoke-orphan", l.root, fields{"token": parent}), 200, 204, 400)
	l.expectToken("a contradicting child after the revocation of only its parent", child, 200)
}

// expectUses expects the remaining uses of a token.
func (l *load) expectUses(what, token string, uses int) {
	l.t.Helper()
	l.expect(expectation{what, post("auth/token/lookup", l.root, fields{"token": token}), 200, map[string]string{"num_uses": fmt.Sprint(uses)}})
}

// limitedTokens spends uses, and repeats a creation with its Idempotency-Key.
func limitedTokens(l *load, name string, _ int) {
	parent := l.team(name)
	create := post("auth/token/create", parent, fields{"num_uses": 5})
	create.header = http.Header{"Idempotency-Key": {name}}
	limited := l.send(create, 200).Text("auth", "client_token")
	if again := l.send(create, 200).Text("auth", "client_token"); again != limited && !l.t.Failed() {
		l.t.Errorf("%s: a creation that is repeated with its Idempotency-Key returns another token", name)
	}
	l.send(get("auth/token/lookup-self", limited), 200)
	l.send(get("sys/mounts", limited), 403)
	l.expectUses("a limited token", limited, 3)

	single := l.create(parent, fields{"num_uses": 1})
	l.send(get("auth/token/lookup-self", single), 200)
	l.expectToken("a used-up token", single, 403)
}

// batchTokens creates tokens that one release encodes and the other decodes.
func batchTokens(l *load, name string, _ int) {
	batch := fields{"type": "batch", "ttl": "1h", "meta": fields{"team": "other"}}
	l.expectToken("a batch token", l.create(l.team(name), batch), 200)
	parent := l.team(name)
	child := l.create(parent, batch)
	l.send(post("auth/token/revoke-self", parent, nil), 204)
	l.expectToken("the batch token of a revoked parent", child, 403)
}

// missingKeyFilter matches a team's tokens without an owner up to cluster version 3, and none
// afterwards.
func missingKeyFilter(team string) string {
	return fmt.Sprintf(`meta.team == %q and meta.owner == ""`, team)
}

// lock writes a lock. Below cluster version 4, an upgraded node cannot cover descendants, and names the remedy.
func (l *load) lock(path string, body fields) {
	l.t.Helper()
	n, release := l.balancer.pick()
	defer release()
	r := l.sendAt(n, post(path, l.root, body), 200, 400)
	if r.Status == 400 && strings.Contains(r.Raw, "needs cluster version 4") {
		body["descendants"] = false
		l.sendAt(n, post(path, l.root, body), 200)
	} else if r.Status == 400 {
		l.t.Errorf("%s at %s: got %s, want a lock", path, describe(n), r.Raw)
	}
}

// locks suspends and releases tokens. Some locks stay, and must keep their meaning.
func locks(l *load, name string, round int) {
	token, path := l.team(name), "sys/grove/locks/"+name
	l.lock(path, fields{"filter": fmt.Sprintf("meta.team == %q", name), "reason": "upgrade", "ttl": "2h"})
	l.send(post("auth/token/create", token, fields{}), 403)
	const every, kept = 10, 20
	switch {
	case round < every*kept && round%every == 0:
		l.expectToken("a locked token", token, 403)
		return
	case round < every*kept && round%every == every/2:
		// A release may refuse this filter until the cluster version has risen.
		l.send(post(path, l.root, fields{"filter": missingKeyFilter(name)}), 200, 400)
		l.expectUnchanged("a token under a lock on a missing key", token)
		return
	case round < every*kept && round%every == 1:
		// The option is refused until the cluster version has risen. It is never ignored.
		child := l.create(l.team(name+"-tree"), fields{})
		tree := fields{"filter": fmt.Sprintf("meta.team == %q", name+"-tree"), "descendants": true}
		status := 200
		if l.send(post(path, l.root, tree), 200, 400).Status == 200 {
			status = 403
		}
		l.expectToken("a child after a lock with descendants", child, status)
		return
	}
	l.send(request{method: http.MethodDelete, path: path, token: l.root}, 204)
	l.expectToken("an unlocked token", token, 200)
}

// revocationsByFilter revokes by filters of each kind, and by a prefix.
func revocationsByFilter(l *load, name string, round int) {
	token := l.team(name)
	child := l.create(token, fields{"ttl": "700h", "meta": fields{"job": name}})
	revoke := func(filter string, statuses ...int) {
		l.t.Helper()
		l.send(post("sys/grove/tokens/revoke", l.root, fields{"filter": filter}), statuses...)
	}
	// The effect of these filters depends on the cluster version, and a release may refuse them
	// until it has risen.
	versioned := []string{
		missingKeyFilter(name),
		fmt.Sprintf(`meta.team == %q and "Team" in policies`, name),
		fmt.Sprintf(`meta.job == %q and expires < "24h"`, name),
	}
	switch n := round % (len(versioned) + 3); n {
	case 0:
		revoke(fmt.Sprintf("meta.team == %q", name), 200)
	case 1:
		revoke(fmt.Sprintf(`meta.job matches "^%s$"`, name), 200)
	case 2:
		l.write("auth/token/roles/"+name, fields{"allowed_policies": "team"})
		child = l.write("auth/token/create/"+name, fields{}).Text("auth", "client_token")
		l.write("sys/leases/revoke-prefix/auth/token/create/"+name, nil)
	default:
		revoke(versioned[n-3], 200, 400)
		l.expectUnchanged("a token after the filter "+versioned[n-3], child)
		return
	}
	l.expectToken("a token after a mass revocation", child, 403)
}

// lockEscapes sends the requests whose results change with cluster version 11. All nodes must agree on
// them, whichever version the cluster has.
func lockEscapes(l *load, name string, _ int) {
	batch := l.create(l.team(name), fields{"type": "batch", "meta": fields{"batch": name}})
	l.write("sys/grove/tokens/revoke", fields{"filter": fmt.Sprintf("meta.batch == %q", name)})
	l.expectUnchanged("a batch token after a revocation by filter", batch)

	parent := l.team(name)
	accessor := l.send(get("auth/token/lookup-self", parent), 200).Text("data", "accessor")
	l.create(parent, fields{})
	// The key shares no policy with the orphan batch tokens of other workloads, which its join would end.
	key := l.write("auth/token/create", fields{"policies": "joining", "no_default_policy": true, "meta": fields{"key": name}})
	l.send(post("sys/grove/plans/joining", l.root, fields{"requests": 100}), 204, 400, 404)
	entity := l.send(post("identity/entity", l.root, fields{"name": name}), 200, 400, 404).Text("data", "id")
	lock := "sys/grove/locks/" + name
	for filter, escape := range map[string]request{
		fmt.Sprintf(`meta.key == %q and "customer" not in meta`, name): post("sys/grove/customer-keys", l.root,
			fields{"accessor": key.Text("auth", "accessor"), "customer": name, "plan": "joining"}),
		fmt.Sprintf("ancestor == %q", accessor): post("auth/token/revoke-orphan", l.root, fields{"token": parent}),
		fmt.Sprintf("owner == %q", name):        post("identity/entity/id/"+entity, l.root, fields{"name": name + "-new"}),
	} {
		if l.send(post(lock, l.root, fields{"filter": filter}), 200, 400).Status == 200 {
			l.send(escape, 200, 204, 400, 404)
			l.send(request{method: http.MethodDelete, path: lock, token: l.root}, 204)
		}
	}
}

// gatewayChecks charges use-limited tokens as a gateway does, and repeats the checks.
func gatewayChecks(l *load, name string, _ int) {
	check := func(token, uri, id string) request {
		q := get("sys/grove/authorize/shop", token)
		q.header = http.Header{"X-Original-Method": {"GET"}, "X-Original-Uri": {uri}, "X-Request-Id": {id}}
		return q
	}
	parent := l.team(name)
	limited := l.create(parent, fields{"num_uses": 3, "meta": fields{"team": "other"}})
	l.send(check(limited, "/orders/7", "first"), 200)
	l.send(check(limited, "/orders/7", "first"), 200)
	l.send(check(limited, "/admin", "second"), 403)
	l.expectUses("a token that a gateway has charged", limited, 2)

	single := l.create(parent, fields{"num_uses": 1})
	l.send(check(single, "/orders/7", "first"), 200)
	// Up to cluster version 3, any mass revocation ends the repeats of a last use.
	l.send(check(single, "/orders/7", "first"), 200, 401)
	l.expect(expectation{what: "a token that a gateway has used up", read: check(single, "/orders/7", "second"), status: 401})
}

// policiesAndRoles writes, uses and deletes policies, roles and gateways.
func policiesAndRoles(l *load, name string, round int) {
	l.write("sys/policies/acl/"+name, fields{"policy": `path "sys/mounts" { capabilities = ["read"] }`})
	l.write("auth/token/roles/"+name, fields{"allowed_policies": name + ",misspelled", "token_period": "2h"})
	token := l.write("auth/token/create/"+name, fields{"policies": name}).Text("auth", "client_token")
	l.send(post("auth/token/renew-self", token, fields{"increment": "1m"}), 200)
	l.write("sys/grove/gateways/other", fields{"preset": "caddy", "path_prefix": "app/" + name})
	l.send(get("sys/grove/gateways/other", l.root), 200)
	status := 200
	if round%2 == 0 {
		l.send(request{method: http.MethodDelete, path: "sys/policies/acl/" + name, token: l.root}, 200, 204)
		status = 403
	}
	l.expect(expectation{what: "a token of a role", read: get("sys/mounts", token), status: status})
}

// logins logs in with AppRole, OAuth2 and a password, and signs identity tokens.
func logins(l *load, name string, round int) {
	role := "auth/approle/role/" + name
	l.write(role, fields{"role_id": name, "token_policies": "team", "token_ttl": "2h", "secret_id_num_uses": 2})
	secret := l.write(role+"/secret-id", nil).Text("data", "secret_id")
	client := func(secret string) fields {
		return fields{"grant_type": "client_credentials", "client_id": name, "client_secret": secret}
	}
	l.send(post("auth/approle/login", "", fields{"role_id": name, "secret_id": "wrong"}), 400)
	l.send(post("sys/grove/oauth2/token", "", client("wrong")), 401)
	token := l.send(post("auth/approle/login", "", fields{"role_id": name, "secret_id": secret}), 200).Text("auth", "client_token")
	l.expectToken("the token of an AppRole login", token, 200)
	l.expectToken("the token of an OAuth2 client", l.send(post("sys/grove/oauth2/token", "", client(secret)), 200).Text("access_token"), 200)
	l.send(get("identity/oidc/token/shop", l.create(token, fields{"meta": fields{"role_name": "other"}})), 200)
	if round%4 == 0 { // a password hash takes as long as all other requests of a round
		login := post("auth/userpass/login/Amy", "", fields{"password": "the password of amy"})
		l.expectToken("the token of a password login", l.send(login, 200).Text("auth", "client_token"), 200)
		l.write("identity/oidc/key/main/rotate", fields{"verification_ttl": "1s"})
	}
}

// wrappedAnswers passes a token in a wrapped answer, and writes to its cubbyhole.
func wrappedAnswers(l *load, name string, _ int) {
	create := post("auth/token/create", l.team(name), fields{})
	create.header = http.Header{"X-Vault-Wrap-Ttl": {"1h"}}
	wrapping := l.send(create, 200).Text("wrap_info", "token")
	token := l.send(post("sys/wrapping/unwrap", wrapping, nil), 200).Text("auth", "client_token")
	l.send(post("cubbyhole/note", token, fields{"text": name}), 204)
	l.expect(expectation{"a cubbyhole", get("cubbyhole/note", token), 200, map[string]string{"text": name}})
}

// largeTokens creates tokens that one release may refuse for their size or depth. A token that any
// release has made must work on every node.
func largeTokens(l *load, name string, round int) {
	parent := l.team(name)
	meta := fields{}
	for i := range 1 << (round % 7) {
		meta[fmt.Sprint("key", i)] = strings.Repeat("v", 500)
	}
	large := post("auth/token/create", parent, fields{"meta": meta, "display_name": strings.Repeat("n", 1<<(round%12))})
	if r := l.send(large, 200, 400); r.Status == 200 {
		l.expectToken("a large token", r.Text("auth", "client_token"), 200)
	}
}

// secrets writes and moves a secret, as soon as the cluster version allows a KV mount.
func secrets(l *load, name string, _ int) {
	l.send(post("sys/mounts/secret", l.root, fields{"type": "kv-v2"}), 204, 400)
	if l.send(get("secret/config", l.root), 200, 404).Status != 200 {
		return
	}
	l.write("secret/data/"+name+"/db", fields{"data": fields{"password": "first"}})
	l.write("secret/data/"+name+"/db", fields{"data": fields{"password": name}, "options": fields{"cas": 1}})
	l.write("sys/grove/kv/move", fields{"from": "secret/" + name + "/", "to": "secret/moved/" + name + "/"})
	l.expect(expectation{"a moved secret", get("secret/data/moved/"+name+"/db", l.root), 200, map[string]string{"data": "map[password:" + name + "]"}})
	l.expect(expectation{what: "the old name of a moved secret", read: get("secret/data/"+name+"/db", l.root), status: 404})
}

// disabledKeys disables a mount with a protected key, which only an upgraded cluster retains.
func disabledKeys(l *load, name string, _ int) {
	mount := "keys-" + name
	if l.send(post("sys/mounts/"+mount, l.root, fields{"type": "transit"}), 204, 400).Status != 204 {
		return // the cluster version has no transit yet
	}
	l.write(mount+"/keys/orders", fields{})
	l.send(request{method: http.MethodDelete, path: "sys/mounts/" + mount, token: l.root}, 204)
	l.send(get(mount+"/keys/orders", l.root), 404)
}

// approvedRequest names the only expectation that a restore changes.
const approvedRequest = "an approved request"

// approvals takes access requests to each of their states, as soon as the cluster version allows an offer. A release
// without offers does not know the route.
func approvals(l *load, name string, _ int) {
	const access = "sys/grove/access/"
	offer := post(access+"offers/"+name, l.root, fields{"policies": "team", "max_ttl": "2h"})
	if r := l.send(offer, 200, 204, 400, 404); r.Status >= 400 {
		if r.Status == 400 && !strings.Contains(r.Raw, "cluster version") {
			l.t.Errorf("the offer %s is refused with %s, want only the cluster version as a reason", name, r.Raw)
		}
		return
	}
	askPath, approvePath := access+"request/"+name, access+"approve/"+name
	l.write("sys/policies/acl/"+name, fields{"policy": fmt.Sprintf(`
		path %q { capabilities = ["update"] }
		path %q { capabilities = ["update"] }`, askPath, approvePath)})
	logIn := func(user string) string {
		l.write("auth/userpass/users/"+user, fields{"password_hash": enginetest.CheapHash(user), "token_policies": name})
		return l.send(post("auth/userpass/login/"+user, "", fields{"password": user}), 200).Text("auth", "client_token")
	}
	requester, approver := logIn(name+"-requester"), logIn(name+"-approver")
	decided := func(deny bool) (path string) {
		id := l.send(post(askPath, requester, fields{"reason": name}), 200).Text("data", "id")
		l.send(post(approvePath, requester, fields{"id": id}), 403)
		l.send(post(approvePath, approver, fields{"id": id, "deny": deny}), 200)
		return access + "requests/" + id
	}
	l.expect(expectation{approvedRequest, get(decided(false), requester), 200, map[string]string{"state": "approved"}})
	l.expect(expectation{what: "a denied request", read: post(decided(true)+"/collect", requester, nil), status: 404})

	collect := post(decided(false)+"/collect", requester, nil)
	token := l.send(collect, 200).Text("auth", "client_token")
	l.expect(expectation{"a collected token", get("auth/token/lookup-self", token), 200, map[string]string{"renewable": "false"}})
	l.expect(expectation{what: "a collected request", read: collect, status: 404})
}

// signIns redeems the codes of a sign-in and of a consent, as soon as the cluster version allows a client. A release
// without a provider does not know the route.
func signIns(l *load, name string, round int) {
	const provider, oauth = "identity/oidc/provider/default/", "sys/grove/oauth2/"
	const redirect, uri = "https://agent.example/callback", "https://tools.example/mcp"
	client := post("identity/oidc/client/agent", l.root, fields{
		"client_id": "agent", "client_type": "public", "redirect_uris": redirect, "assignments": "allow_all", "key": "main",
	})
	if r := l.send(client, 200, 204, 400, 404); r.Status >= 400 {
		if r.Status == 400 && !strings.Contains(r.Raw, "cluster version") {
			l.t.Errorf("the client is refused with %s, want only the cluster version as a reason", r.Raw)
		}
		return
	}
	l.write(oauth+"resources/tools", fields{"uri": uri, "clients": "agent", "policies": "team"})
	l.write("auth/userpass/users/"+name, fields{"password_hash": enginetest.CheapHash(name), "token_policies": "team"})
	login := l.send(post("auth/userpass/login/"+name, "", fields{"password": name}), 200).Text("auth", "client_token")
	verifier := strings.Repeat("v", 43)
	challenge := sha256.Sum256([]byte(verifier))
	obtain := func(body fields) string {
		body["client_id"], body["redirect_uri"], body["response_type"] = "agent", redirect, "code"
		body["code_challenge"], body["code_challenge_method"] = base64.RawURLEncoding.EncodeToString(challenge[:]), "S256"
		code := l.send(post(provider+"authorize", login, body), 200).Text("code")
		redeem := post(provider+"token", "", fields{
			"grant_type": "authorization_code", "code": code, "code_verifier": verifier, "client_id": "agent", "redirect_uri": redirect,
		})
		token := l.send(redeem, 200).Text("access_token")
		l.expect(expectation{what: "a redeemed code", read: redeem, status: 400})
		l.expectToken("an access token at Grove's own API", token, 403)
		return token
	}
	userInfo := get(provider+"userinfo", "")
	userInfo.header = http.Header{"Authorization": {"Bearer " + obtain(fields{"scope": "openid"})}}
	consent := obtain(fields{"resource": uri, "scope": "team", "approved_scope": "team"})
	check := get("sys/grove/authorize?path=app/shop/orders/7&capability=read&audience="+uri, consent)
	if round%2 == 0 {
		l.expect(expectation{what: "a sign-in", read: userInfo, status: 200})
		l.expect(expectation{what: "a consent", read: check, status: 200})
		return
	}
	l.send(post("auth/token/revoke-self", login, nil), 204)
	l.expect(expectation{what: "a sign-in after its login", read: userInfo, status: 401})
	l.expect(expectation{what: "a consent after its login", read: check, status: 401})
}
