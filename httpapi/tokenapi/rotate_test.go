package tokenapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	rotateSelf     = "sys/grove/keys/rotate-self"
	rotateAccessor = "sys/grove/keys/rotate"
)

// rotateAsRoot returns the new key of a token.
func rotateAsRoot(s *apitest.Server, accessor string, more ...obj) string {
	s.Helper()
	return s.Post(rootID, rotateAccessor, apitest.Merged(obj{"accessor": accessor}, more...)).Want(200).Text("auth.client_token")
}

func accessorOf(s *apitest.Server, id string) string {
	s.Helper()
	return s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).Text("data.accessor")
}

func TestRotationKeepsTheToken(t *testing.T) {
	s := newKeyServer(t)
	old, accessor := newKey(s, obj{"ttl": "10h", "meta": obj{"customer": "acme"}})
	child, tokens, end := s.ChildOf(old, nil), s.TokenCount(), s.Clock.Add(time.Hour).Format(time.RFC3339)
	key := s.Post(old, rotateSelf, nil).Want(200).Is("auth.accessor", accessor).Is("auth.lease_duration", 36000).
		Is("data.previous_key_expire_time", end).Text("auth.client_token")
	s.WantNotInLog(key[10:42])
	s.Get(key, lookupSelf).Is("data.ttl", 36000).Is("data.key_hint", hintOf(key)).Is("data.meta.customer", "acme").Is("data.previous_key_expire_time", end)
	s.Get(old, lookupSelf).Is("data.ttl", 3600).Is("data.key_hint", hintOf(old))
	s.Post(old, "auth/token/renew-self", obj{"increment": "20h"}).Is("auth.lease_duration", 3600)
	s.Post(old, rotateSelf, obj{"overlap": 0}).Refused(403, "only the new key may rotate")

	s.Clock = s.Clock.Add(time.Hour - 1)
	s.ThroughGateway(old, "GET", "/orders/7").Want(200)
	s.Clock = s.Clock.Add(1)
	s.ThroughGateway(old, "GET", "/orders/7").Want(401)
	s.Get(old, lookupSelf).Want(403)
	s.Post(old, "auth/token/create", nil).Want(403)
	s.Post(rootID, "auth/token/renew", obj{"token": old}).Refused(400, "not found")
	s.Post(rootID, "auth/token/revoke", obj{"token": old}).Want(204)
	s.Get(key, lookupSelf).Is("data.ttl", 19*3600).Is("data.previous_key_expire_time", nil)
	if s.Get(child, lookupSelf).Want(200); s.TokenCount() != tokens {
		t.Errorf("%d tokens after the rotation, want %d", s.TokenCount(), tokens)
	}
	s.Post(key, "auth/token/revoke-self", nil).Want(204)
	s.Get(child, lookupSelf).Want(403)
}

func TestBothKeysShareUsesAndLocks(t *testing.T) {
	s := newKeyServer(t)
	old, accessor := newKey(s, obj{"num_uses": 4})
	key := s.Post(old, rotateSelf, nil).Is("auth.num_uses", 3).Text("auth.client_token")
	s.Put(rootID, "sys/grove/locks/a", obj{"filter": `accessor == "` + accessor + `"`})
	s.Post(key, rotateSelf, obj{"reissue": true}).Refused(403, "locked")
	key = rotateAsRoot(s, accessor, obj{"reissue": true})
	s.Get(key, lookupSelf).Refused(403, "locked")
	s.Get(old, lookupSelf).Refused(403, "locked")
	s.Delete(rootID, "sys/grove/locks/a")
	s.Get(old, lookupSelf).Is("data.num_uses", 2).Is("data.ttl", 3600)
	s.Get(key, lookupSelf).Is("data.num_uses", 1)
	s.CallTwice("GET", key, lookupSelf, nil, "last").Is("data.num_uses", 0)
	s.Get(old, lookupSelf).Want(403)

	last, _ := newKey(s, obj{"num_uses": 1})
	s.Post(last, rotateSelf, nil).Refused(400, "last use")
}

func TestRotationIsSafeToRepeat(t *testing.T) {
	s := newKeyServer(t)
	first, accessor := newKey(s)
	second := s.CallTwice("POST", first, rotateSelf, obj{"overlap": 0}, "k").Want(200).Text("auth.client_token")
	s.Call("POST", first, rotateSelf, obj{"overlap": 0}, apitest.KeyHeader, "other").Want(403)

	wrapping := s.Wrapped("POST", rootID, rotateAccessor, obj{"accessor": accessor}).Is("wrap_info.wrapped_accessor", accessor)
	lost := s.Unwrap(rootID, wrapping.Text("wrap_info.token")).Text("auth.client_token")
	s.Post(rootID, rotateAccessor, obj{"accessor": accessor}).Refused(400, "rotated already")
	s.Get(lost, lookupSelf).Want(200)
	reissued := rotateAsRoot(s, accessor, obj{"reissue": true})
	for key, status := range map[string]int{first: 403, second: 200, lost: 403, reissued: 200} {
		s.Get(key, lookupSelf).Want(status)
	}
	last := rotateAsRoot(s, accessor, obj{"overlap": 0})
	for key, status := range map[string]int{second: 403, reissued: 403, last: 200} {
		s.Get(key, lookupSelf).Want(status)
	}
}

func TestInvalidRotations(t *testing.T) {
	s := newKeyServer(t)
	key, _ := newKey(s)
	for _, overlap := range []any{"", nil, "91d"} {
		s.Post(key, rotateSelf, obj{"overlap": overlap}).Refused(400, "field overlap")
	}
	s.Post(key, rotateSelf, obj{"reissue": true}).Refused(400, "overlap is running")
	s.Post(key, rotateSelf, obj{"reissue": true, "overlap": "1h"}).Refused(400, "send no overlap")
	s.Post(s.Batch(key, nil), rotateSelf, nil).Refused(400, "batch token")
	s.Post(rootID, rotateAccessor, obj{"accessor": "unknown"}).Refused(400, "invalid accessor")
	s.Post(rootID, rotateAccessor, obj{"accessor": accessorOf(s, rootID)}).Refused(400, rotateSelf)
	s.Post(rootID, rotateAccessor, obj{"accessor": s.Wrapped("POST", rootID, createKey, nil).Text("wrap_info.accessor")}).Refused(400, "wrapping token")
}

func TestLaggingNodeFollowsARotation(t *testing.T) {
	s := newKeyServer(t)
	s.Store.Lagging = true
	old, accessor := newKey(s)
	rotateAsRoot(s, accessor, obj{"overlap": 0})
	s.Post(old, "auth/token/create", nil).Want(403)

	old, accessor = newKey(s)
	key := rotateAsRoot(s, accessor)
	s.Post(rootID, "auth/token/revoke", obj{"token": old}).Want(200)
	s.Get(key, lookupSelf).Want(200)

	key = rotateAsRoot(s, accessor)
	s.Post(rootID, "auth/token/revoke", obj{"token": key}).Want(204).HasHeader("X-Grove-Revoked", "1")
	s.Get(key, lookupSelf).Want(403)
}

func TestRevocationOfThePreviousKey(t *testing.T) {
	s := newKeyServer(t)
	byItself := func(old string) { s.Post(old, "auth/token/revoke-self", nil) }
	byValue := func(old string) { s.Post(rootID, "auth/token/revoke", obj{"token": old}) }
	asLeaked := func(old string) { s.Post("", reportLeak, obj{"token": old}) }
	for i, tc := range []struct {
		rotatesItself bool
		revoke        func(old string)
		newKeyWorks   bool
	}{
		{false, byItself, true}, {false, byValue, true}, {false, asLeaked, true},
		{true, byItself, true}, {true, byValue, false}, {true, asLeaked, false},
	} {
		old, accessor := newKey(s)
		var key string
		if tc.rotatesItself {
			key = s.Post(old, rotateSelf, nil).Text("auth.client_token")
		} else {
			key = rotateAsRoot(s, accessor)
		}
		tc.revoke(old)
		s.Get(old, lookupSelf).Want(403)
		if got := s.Get(key, lookupSelf).Status == 200; got != tc.newKeyWorks {
			t.Errorf("case %d: the new key works: %v, want %v", i, got, tc.newKeyWorks)
		}
	}
}

func TestCubbyholeBelongsToTheNewKey(t *testing.T) {
	s := newKeyServer(t)
	old, _ := newKey(s)
	s.Put(old, "cubbyhole/a", obj{"v": "1"}).Want(204)
	key := s.Post(old, rotateSelf, nil).Warns("the token's cubbyhole was emptied, because only the previous key could decrypt it").Text("auth.client_token")
	s.Get(key, "cubbyhole/a").Want(404)
	s.Put(key, "cubbyhole/a", obj{"v": "2"}).Want(204)
	s.Get(old, "cubbyhole/a").Refused(400, "belongs to the new key")
	s.Put(old, "cubbyhole/a", obj{"v": "3"}).Refused(400, "belongs to the new key")
	s.Get(key, "cubbyhole/a").Is("data.v", "2")
}

func TestRotationGivesThePresentPrefix(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"key_prefix": ""}).Want(204)
	_, accessor := newKey(s)
	for _, tc := range []struct{ ofRole, want string }{{"", "hvs."}, {"one", "one_"}, {"two", "two_"}, {"", "two_"}} {
		s.Put(rootID, keyRole, obj{"key_prefix": tc.ofRole}).Want(204)
		if key := rotateAsRoot(s, accessor, obj{"overlap": 0}); !strings.HasPrefix(key, tc.want) {
			t.Errorf("with the prefix %q the key is %q, want %s…", tc.ofRole, key, tc.want)
		}
	}
}

func TestRotationGivesNoMoreThanCreation(t *testing.T) {
	s := newKeyServer(t)
	const mayRotate = `path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }` + "\n"
	const mayIssue = mayRotate + `path "auth/token/create/key" { capabilities = ["update"] }`
	var (
		nobody  = s.TokenWithPolicy(mayRotate)
		issuer  = s.TokenWithPolicy(mayIssue)
		limited = s.TokenWithPolicy(mayIssue, obj{"num_uses": 9})
		forShop = s.TokenWithPolicy(mayRotate + `path "auth/token/create/key" {
  capabilities = ["update"]
  allowed_parameters = { policies = [["shop"]] }
}`)
		creator = s.TokenWithPolicy(mayRotate + `path "auth/token/create" { capabilities = ["update"] }`)
		admin   = s.TokenWithPolicy(mayRotate + `path "auth/token/create" { capabilities = ["update", "sudo"] }`)
	)
	s.Put(rootID, keyRole, obj{"allowed_entity_aliases": "dana"}).Want(204)
	_, key := newKey(s)
	_, shopKey := newKey(s, obj{"policies": arr{"shop"}})
	_, otherKey := newKey(s, obj{"policies": arr{"rotate"}})
	_, ofDana := newKey(s, obj{"entity_alias": "dana"})
	s.Put(rootID, keyRole, obj{"allowed_entity_aliases": "erik"}).Want(204)
	_, ofErik := newKey(s, obj{"entity_alias": "erik"})
	s.CreateBob("userpass")
	login, plain := s.Login("userpass", "pw").Want(200).Text("auth.accessor"), accessorOf(s, s.ShopToken())
	for _, tc := range []struct{ caller, target, refusal string }{
		{issuer, key, ""},
		{issuer, ofErik, ""},
		{forShop, shopKey, ""},
		{creator, accessorOf(s, s.ChildOf(s.ChildOf(creator, nil), nil)), ""},
		{admin, plain, ""},
		{nobody, key, "do not allow creating it at auth/token/create/key"},
		{forShop, otherKey, "do not allow creating it"},
		{limited, key, "limited uses"},
		{s.TokenWithPolicy(mayIssue, obj{"deny": arr{"app/*"}}), key, "outside of the rules"},
		{s.Token(obj{"deny": arr{"app/*"}}), plain, "outside of the rules"},
		{issuer, ofDana, "another entity"},
		{issuer, plain, "do not allow creating it"},
		{creator, plain, "policies that your token lacks"},
		{admin, login, "comes from a login"},
		{admin, accessorOf(s, s.Token(nil)), "root token"},
		{s.Token(obj{"ttl": "1h"}), accessorOf(s, rootID), "never expires"},
	} {
		if a := s.Post(tc.caller, rotateAccessor, obj{"accessor": tc.target, "overlap": 0}); tc.refusal == "" {
			a.Want(200)
		} else {
			a.Refused(403, tc.refusal)
		}
	}
	s.Put(rootID, keyRole, obj{"allowed_policies": "shop"}).Want(204)
	s.Post(issuer, rotateAccessor, obj{"accessor": key}).Refused(403, "does not give you its policies")
}

func TestHolderRotatesItsOwnTokens(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, "sys/policies/acl/dev", obj{"policy": `
path "auth/token/create" { capabilities = ["update"] }
path "sys/grove/own/*" { capabilities = ["read", "update"] }`}).Want(204)
	s.CreateBob("userpass", obj{"token_policies": "dev,shop"})
	login := func() string { return s.Login("userpass", "pw").Want(200).Text("auth.client_token") }
	rotate := func(caller, target string) *apitest.Response {
		return s.Post(caller, "sys/grove/own/tokens/"+target+"/rotate", obj{"overlap": 0})
	}
	yesterday, today := login(), login()
	sibling, child := s.ChildOf(yesterday, nil), accessorOf(s, s.ChildOf(yesterday, nil))
	rotate(yesterday, child).Want(200)
	s.Get(rotate(today, child).Want(200).Text("auth.client_token"), lookupSelf).Is("data.accessor", child)
	narrowed := accessorOf(s, s.ChildOf(yesterday, obj{"policies": arr{"shop"}, "allow": arr{"read:app/shop/orders/*"}}))
	key := rotate(today, narrowed).Want(200).Text("auth.client_token")
	s.ThroughGateway(key, "GET", "/orders/7").Want(200)
	s.ThroughGateway(key, "GET", "/prices").Want(403)
	next := s.Post(today, "sys/grove/own/tokens/"+narrowed+"/rotate", nil).Want(200).Text("auth.client_token")
	s.Post(today, "sys/grove/own/tokens/revoke", obj{"token": key}).Want(200).Is("data.tokens", 0)
	s.ThroughGateway(key, "GET", "/orders/7").Want(401)
	s.ThroughGateway(next, "GET", "/orders/7").Want(200)
	rotate(today, accessorOf(s, yesterday)).Refused(403, "comes from a login")
	rotate(today, accessorOf(s, s.ShopToken())).Want(404)
	rotate(sibling, child).Want(404)
	rotate(sibling, accessorOf(s, yesterday)).Want(404)
	rotate(sibling, accessorOf(s, sibling)).Refused(400, rotateSelf)

	s.Post(rootID, "auth/userpass/users/bob", obj{"token_policies": "dev,shop,denies"}).Want(204)
	rotate(login(), child).Refused(403, "its creator had other policies")
	s.Post(rootID, "auth/userpass/users/bob", obj{"token_policies": "dev"}).Want(204)
	rotate(login(), child).Refused(403, "policies that your token lacks")
}

func TestBothKeysShareTheBudget(t *testing.T) {
	s := newKeyServer(t)
	old, accessor := newKey(s, obj{"budget_requests": 2, "budget_tokens": 1})
	key := rotateAsRoot(s, accessor)
	s.ThroughGateway(old, "GET", "/orders/7").Want(200)
	s.ThroughGateway(key, "GET", "/orders/7").Want(200)
	s.ThroughGateway(old, "GET", "/orders/7").Want(429)
	s.ThroughGateway(key, "GET", "/orders/7").Want(429)
	s.Post(s.Token(obj{"budget_requests": 9}), rotateAccessor, obj{"accessor": accessor}).Refused(403, "outside of the rules, addresses or budget")
	s.Post("", reportLeak, obj{"token": key}).Want(204)
	s.Get(key, lookupSelf).Want(403)
}
