package tokenapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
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

func TestPreviousKeyEndsByTheAccessor(t *testing.T) {
	const revokePrevious = "sys/grove/keys/revoke-previous"
	s := newKeyServer(t)
	old, accessor := newKey(s, obj{"ttl": "10h"})
	body := obj{"accessor": accessor}
	s.Post(rootID, revokePrevious, body).Refused(400, "no previous key")
	key := rotateAsRoot(s, accessor)
	s.Post(s.TokenWithPolicy(`path "sys/grove/keys/*" { capabilities = ["update"] }`), revokePrevious, body).Want(403)
	s.Get(old, lookupSelf).Want(200)
	s.Post(rootID, revokePrevious, body).Want(204)
	s.Get(old, lookupSelf).Want(403)
	s.Post(rootID, revokePrevious, body).Refused(400, "no previous key")

	next := s.Post(key, rotateSelf, nil).Want(200).Text("auth.client_token")
	s.Post(rootID, revokePrevious, body).Refused(400, "has rotated itself")
	s.Get(key, lookupSelf).Want(200)
	s.Get(next, lookupSelf).Want(200)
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
	second := s.CallTwice("POST", first, rotateSelf, nil, "k").Want(200).Text("auth.client_token")
	s.Post(first, "auth/token/revoke-self", nil).Want(204)
	s.Call("POST", first, rotateSelf, nil, apitest.KeyHeader, "k").Want(403)
	ended, _ := newKey(s)
	s.Call("POST", ended, rotateSelf, obj{"overlap": 0}, apitest.KeyHeader, "k").Want(200)
	s.Call("POST", ended, rotateSelf, obj{"overlap": 0}, apitest.KeyHeader, "k").Want(403)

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
	for _, overlap := range []any{"", nil, "36501d"} {
		s.Post(key, rotateSelf, obj{"overlap": overlap}).Refused(400, "field overlap")
	}
	s.Post(key, rotateSelf, obj{"reissue": true}).Refused(400, "overlap is running")
	s.Post(key, rotateSelf, obj{"reissue": true, "overlap": "1h"}).Refused(400, "send no overlap")
	_, accessor := newKey(s)
	s.Post(rotateAsRoot(s, accessor), rotateSelf, obj{"reissue": true}).Refused(400, "not lost")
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
		orphans = s.TokenWithPolicy(mayRotate + `path "auth/token/create-orphan" { capabilities = ["update"] }`)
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
		{creator, plain, "creating it at auth/token/create-orphan"},
		{orphans, accessorOf(s, createBy(s, orphans, "create-orphan", nil)), ""},
		{orphans, plain, "policies that your token lacks"},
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

func TestRotationOfAForeignKeyObeysTheAllowedTTLs(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "1h"}).Want(204)
	issuer := s.TokenWithPolicy(`path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }
path "auth/token/create/key" {
  capabilities = ["update"]
  allowed_parameters = { ttl = ["2h", "1h30m"], "*" = [] }
}`)
	for ttl, status := range map[string]int{"1h": 200, "2h": 200, "90m": 200, "700h": 403} {
		_, key := newKey(s, obj{"ttl": ttl})
		s.Post(issuer, rotateAccessor, obj{"accessor": key}).Want(status)
	}
	withTTL := s.TokenWithPolicy(`path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }
path "auth/token/create/key" {
  capabilities = ["update"]
  required_parameters = ["ttl"]
  allowed_parameters = { ttl = ["2h"], "*" = [] }
}`)
	for ttl, status := range map[string]int{"2h": 200, "700h": 403} {
		_, key := newKey(s, obj{"ttl": ttl})
		s.Post(withTTL, rotateAccessor, obj{"accessor": key}).Want(status)
	}
	withoutTTL := s.TokenWithPolicy(`path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }
path "auth/token/create/key" {
  capabilities = ["update"]
  denied_parameters = { ttl = [] }
}`)
	for ttl, status := range map[string]int{"1h": 200, "700h": 403} {
		_, key := newKey(s, obj{"ttl": ttl})
		s.Post(withoutTTL, rotateAccessor, obj{"accessor": key}).Want(status)
	}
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
	rotate(today, child).Refused(403, "only the descendants")
	narrowed := accessorOf(s, s.ChildOf(today, obj{"policies": arr{"shop"}, "allow": arr{"read:app/shop/orders/*"}}))
	key := rotate(today, narrowed).Want(200).Text("auth.client_token")
	s.ThroughGateway(key, "GET", "/orders/7").Want(200)
	s.ThroughGateway(key, "GET", "/prices").Want(403)
	next := s.Post(today, "sys/grove/own/tokens/"+narrowed+"/rotate", nil).Want(200).Text("auth.client_token")
	s.Post(today, "sys/grove/own/tokens/revoke", obj{"token": key}).Want(200).Is("data.tokens", 0)
	s.ThroughGateway(key, "GET", "/orders/7").Want(401)
	s.ThroughGateway(next, "GET", "/orders/7").Want(200)
	rotate(today, accessorOf(s, yesterday)).Refused(403, "only the descendants")
	rotate(today, accessorOf(s, s.ShopToken())).Want(404)
	rotate(sibling, child).Want(404)
	rotate(sibling, accessorOf(s, yesterday)).Want(404)
	rotate(sibling, accessorOf(s, sibling)).Refused(400, rotateSelf)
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

func TestRotationObeysThePresentRole(t *testing.T) {
	s := newKeyServer(t)
	issuer := s.TokenWithPolicy(`
path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }
path "auth/token/create/key" { capabilities = ["update"] }`)
	for _, tc := range []struct {
		before, key, after obj
		refusal            string
	}{
		{obj{"token_bound_cidrs": "10.0.0.0/24"}, nil, obj{"token_bound_cidrs": "10.0.0.0/8"}, ""},
		{obj{"token_bound_cidrs": "10.0.0.0/8"}, nil, obj{"token_bound_cidrs": "10.0.0.0/24"}, "exceeds that limit"},
		{obj{"token_num_uses": 100}, nil, obj{"token_num_uses": 5}, "exceeds that limit"},
		{obj{"token_budget_tokens": 5}, nil, obj{"token_budget_requests": 5}, "exceeds that limit"},
		{obj{"token_budget_requests": 5}, nil, obj{"token_budget_requests": 9}, ""},
		{obj{"token_budget_requests": 9}, nil, obj{"token_budget_requests": 5}, "exceeds that limit"},
		{obj{"token_budget_tokens": 9}, nil, obj{"token_budget_tokens": 5}, "exceeds that limit"},
		{obj{"token_budget_requests": 5, "token_budget_refill": "day"}, nil, obj{"token_budget_refill": "month"}, "exceeds that limit"},
		{nil, nil, obj{"renewable": false}, "exceeds that limit"},
		{nil, obj{"ttl": "10h"}, obj{"key_max_ttl": "10h"}, ""},
		{nil, obj{"ttl": "10h"}, obj{"key_max_ttl": "9h"}, "lives longer"},
		{nil, obj{"ttl": "10h"}, obj{"token_explicit_max_ttl": "9h"}, "lives longer"},
		{nil, obj{"period": "1h"}, nil, "periodic"},
	} {
		s.Delete(rootID, keyRole).Want(204)
		s.Put(rootID, keyRole, apitest.Merged(obj{"allowed_policies": "shop", "orphan": true}, tc.before)).Want(204)
		_, accessor := newKey(s, tc.key)
		s.Put(rootID, keyRole, apitest.Merged(obj{}, tc.after)).Want(204)
		if a := s.Post(issuer, rotateAccessor, obj{"accessor": accessor}); tc.refusal == "" {
			a.Want(200)
		} else {
			a.Refused(403, tc.refusal)
		}
	}
}

func TestRotationOfADescendantObeysThePresentPolicy(t *testing.T) {
	s := newKeyServer(t)
	setRule := func(more string) {
		putPolicy(s, "creator", `path "auth/token/create/key" {
capabilities = ["update"]
`+more+"\n}")
	}
	setRule("")
	s.Put(rootID, keyRole, obj{"orphan": false}).Want(204)
	parent := s.Token(obj{"policies": arr{"creator"}})
	child := accessorOf(s, createBy(s, parent, "create/key", obj{"ttl": "1h", "meta": obj{"a": "b"}, "display_name": "boss"}))
	for rule, status := range map[string]int{
		`required_parameters = ["ttl", "meta"]`:               200,
		`allowed_parameters = { meta = [], ttl = [] }`:        200,
		`denied_parameters = { meta = [] }`:                   403,
		`denied_parameters = { meta = ["a=b"] }`:              403,
		`min_wrapping_ttl = "1m"`:                             403,
		`denied_parameters = { num_uses = [0] }`:              403,
		`denied_parameters = { num_uses = [1] }`:              200,
		`denied_parameters = { renewable = [true] }`:          403,
		`denied_parameters = { explicit_max_ttl = ["0"] }`:    403,
		`denied_parameters = { display_name = ["boss"] }`:     403,
		`allowed_parameters = { type = ["batch"], "*" = [] }`: 403,
		`required_parameters = ["entity_alias"]`:              403,
		`required_parameters = ["policies"]
		 allowed_parameters = { policies = ["shop"], meta = [] }`: 403,
	} {
		setRule(rule)
		if got := s.Post(parent, "sys/grove/own/tokens/"+child+"/rotate", obj{"overlap": 0}).Status; got != status {
			t.Errorf("%s: got the status %d, want %d", rule, got, status)
		}
	}
}

func TestNoRotationForADisabledEntity(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"allowed_entity_aliases": "dana"}).Want(204)
	key, accessor := newKey(s, obj{"entity_alias": "dana"})
	s.Post(rootID, "identity/entity/id/"+s.Get(key, lookupSelf).Text("data.entity_id"), obj{"disabled": true})
	s.Post(rootID, rotateAccessor, obj{"accessor": accessor}).Refused(403, "disabled")
}

// rotateItself returns key and the n keys that it leads to. Every other rotation has an overlap.
func rotateItself(s *apitest.Server, key string, n int) []string {
	s.Helper()
	keys := []string{key}
	for i := range n {
		keys = append(keys, s.Post(keys[i], rotateSelf, obj{"overlap": i % 2 * 60}).Want(200).Text("auth.client_token"))
	}
	return keys
}

func TestEachKeyThatRotatedItselfEndsItsToken(t *testing.T) {
	s := newKeyServer(t)
	parent := s.Token(obj{"policies": arr{"default", "rotate"}})
	ofRole := func() string { key, _ := newKey(s); return key }
	ordinary := func() string { return s.ChildOf(parent, nil) }
	for _, tc := range []struct {
		create       func() string
		caller, path string
	}{
		{ofRole, "", reportLeak},
		{ofRole, rootID, "auth/token/revoke"},
		{ofRole, rootID, "sys/grove/oauth2/revoke"},
		{ordinary, rootID, "auth/token/revoke"},
		{ordinary, parent, "sys/grove/own/tokens/revoke"},
		{func() string { return rotateAsRoot(s, accessorOf(s, ofRole()), obj{"overlap": 0}) }, "", reportLeak},
	} {
		for _, rotations := range []int{1, 4, 5} {
			for leaked := range rotations {
				keys := rotateItself(s, tc.create(), rotations)
				s.Post(tc.caller, tc.path, obj{"token": keys[leaked]})
				if s.Get(keys[rotations], lookupSelf).Status != 403 {
					t.Errorf("%s of key %d: key %d still works", tc.path, leaked, rotations)
				}
			}
		}
	}
}

func TestALineageTakesNoMemoryForEachKey(t *testing.T) {
	s := newKeyServer(t)
	key, _ := newKey(s)
	early := rotateItself(s, key, 3)
	want := s.Store.Leader.MemoryByArea()["rotated_keys"]
	late := rotateItself(s, early[3], 200)
	if got := s.Store.Leader.MemoryByArea()["rotated_keys"]; got != want {
		t.Errorf("the rotations take %d bytes, want %d", got, want)
	}
	s.Post("", reportLeak, obj{"token": early[1]}).Want(204)
	s.Get(late[200], lookupSelf).Want(403)
}

func TestALaggingNodeRevokesAKeyThatRotatedItself(t *testing.T) {
	s := newKeyServer(t)
	first := s.Token(obj{"policies": arr{"default", "rotate"}})
	s.Store.Lagging = true
	keys := rotateItself(s, first, 3)
	s.Post(rootID, "auth/token/revoke", obj{"token": keys[1]}).Want(204)
	s.Get(keys[3], lookupSelf).Want(403)
}

func TestARotationByAnotherCallerEndsALineage(t *testing.T) {
	s := newKeyServer(t)
	first, accessor := newKey(s)
	keys := rotateItself(s, first, 3)
	issued := rotateAsRoot(s, accessor)
	s.Post("", reportLeak, obj{"token": keys[1]}).Want(204)
	s.Get(keys[3], lookupSelf).Want(403)
	last := rotateItself(s, issued, 1)[1]
	for _, key := range keys {
		s.Post("", reportLeak, obj{"token": key}).Want(204)
	}
	s.Get(last, lookupSelf).Want(200)
}

func TestATokenThatRevokesItsOlderKeyLivesOn(t *testing.T) {
	s := newKeyServer(t)
	putPolicy(s, "revoke", `path "auth/token/revoke" { capabilities = ["update"] }`)
	keys := rotateItself(s, s.Token(obj{"policies": arr{"rotate", "revoke"}}), 4)
	s.Post(keys[4], "auth/token/revoke", obj{"token": keys[1]}).Want(204)
	s.Get(keys[3], lookupSelf).Want(200)
	s.Post(rootID, "auth/token/revoke", obj{"token": keys[1]}).Want(204)
	s.Get(keys[4], lookupSelf).Want(403)
}

func TestATokenRecordsTheEntityThatRotatedIt(t *testing.T) {
	s := newKeyServer(t)
	_, accessor := newKey(s)
	putPolicy(s, "issuer", `
path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }
path "auth/token/create/key" { capabilities = ["update"] }`)
	s.CreateBob("userpass", obj{"token_policies": "issuer"})
	login := s.Login("userpass", "pw").Want(200)
	s.Post(login.Text("auth.client_token"), rotateAccessor, obj{"accessor": accessor}).Want(200)
	rec, _ := s.Store.Leader.LookupAccessor(token.Accessor(accessor), token.InstantOf(s.Clock))
	if want := login.Text("auth.entity_id"); rec.Login.Issuers != want {
		t.Errorf("got the issuers %q, want %q", rec.Login.Issuers, want)
	}
}

func TestCreatorThatMustWrapCannotRotate(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"orphan": false}).Want(204)
	for _, bound := range []string{`min_wrapping_ttl = "1s"`, `max_wrapping_ttl = "90s"`} {
		courier := s.TokenWithPolicy(`path "sys/grove/*" { capabilities = ["update", "sudo"] }
			path "auth/token/create*" {
				capabilities = ["update"]
				` + bound + "\n}")
		wrapped := func(path string, body obj) *apitest.Response {
			return s.Call("POST", courier, path, body, "X-Vault-Wrap-TTL", "60")
		}
		for _, path := range []string{"auth/token/create", "auth/token/create/key"} {
			accessor := wrapped(path, nil).Want(200).Text("wrap_info.wrapped_accessor")
			wrapped("sys/grove/own/tokens/"+accessor+"/rotate", nil).Refused(403, "without wrapping")
			wrapped("sys/grove/keys/rotate", obj{"accessor": accessor}).Refused(403, "without wrapping")
		}
	}
}
