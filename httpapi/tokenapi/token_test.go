package tokenapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestLookup(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	a := s.Post(rootID, "auth/token/create", obj{"policies": arr{"default"}, "ttl": "1h", "display_name": "x", "meta": obj{"a": "b"}}).Want(200)
	id, accessor := a.Text("auth.client_token"), a.Text("auth.accessor")
	s.Clock = s.Clock.Add(10 * time.Second)
	for name, a := range map[string]*apitest.Response{
		"self":           s.Get(id, "auth/token/lookup-self"),
		"by token":       s.Post(rootID, "auth/token/lookup", obj{"token": id}),
		"by query":       s.Get(rootID, "auth/token/lookup?token="+id),
		"by accessor":    s.Post(rootID, "auth/token/lookup-accessor", obj{"accessor": accessor}),
		"by PUT, a form": s.Call("PUT", rootID, "auth/token/lookup", "token="+id, "Content-Type", "application/x-www-form-urlencoded"),
	} {
		t.Run(name, func(t *testing.T) {
			a.T = t
			shown := id
			if name == "by accessor" {
				shown = ""
			}
			a.Want(200).Warns().Is("auth", nil).Is("lease_id", "").Is("mount_type", "token").Is("data", obj{
				"accessor": accessor, "creation_time": 1_800_000_000, "creation_ttl": 3600, "display_name": "token-x", "entity_id": "",
				"expire_time": "2027-01-15T09:00:00Z", "explicit_max_ttl": 0, "id": shown, "issue_time": "2027-01-15T08:00:00Z", "meta": obj{"a": "b"},
				"num_uses": 0, "orphan": false, "path": "auth/token/create", "policies": arr{"default"}, "renewable": true, "ttl": 3590, "type": "service",
			})
		})
	}
	root := s.Get(rootID, "auth/token/lookup-self").Want(200)
	for k, want := range map[string]any{"expire_time": nil, "ttl": 0, "path": "auth/token/root", "orphan": true, "display_name": "root", "policies": arr{"root"}, "meta": nil} {
		root.Is("data."+k, want)
	}
	if data, _ := root.At("data").(obj); len(data) != 15 {
		t.Errorf("root has %d fields: %v", len(data), data)
	}
	s.Post(rootID, "auth/token/lookup-self", obj{"token": id}).Want(200).Is("data.id", rootID)
	everlasting := s.Token(nil)
	s.Get(everlasting, "auth/token/lookup-self").Want(200).Is("data.renewable", false).Is("data.issue_time", "2027-01-15T08:00:10Z").Is("data.expire_time", nil)

	s.Post(id, "auth/token/lookup", obj{}).Refused(403, "permission denied")
	s.List(id, "auth/token/accessors").Refused(403, "permission denied")
	s.Post(rootID, "auth/token/lookup", obj{}).Want(200).Is("data.id", rootID)
	s.Post(rootID, "auth/token/lookup", obj{"token": "none"}).Refused(403, "bad token")
	s.Post(rootID, "auth/token/lookup-accessor", obj{}).Refused(400, "1 error occurred:\n\t* missing accessor\n\n")
	s.Post(rootID, "auth/token/lookup-accessor", obj{"accessor": "x"}).Refused(400, "1 error occurred:\n\t* invalid accessor\n\n")
	s.Post(rootID, "auth/token/lookup", obj{"token": arr{"x"}}).Refused(400, `for field "token"`)
	s.Get(id, "auth/token/lookup-self?x=1").Want(200).Warns("Endpoint ignored these unrecognized parameters: [x]")
}

func TestAccessors(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	weak := s.TokenWithPolicy(`path "auth/token/accessors/" { capabilities = ["list"] }`)
	s.List(weak, "auth/token/accessors").Refused(403, "permission denied")
	sudo := s.TokenWithPolicy(`path "auth/token/accessors" { capabilities = ["list","sudo"] }`)
	keys, _ := s.List(sudo, "auth/token/accessors").Want(200).At("data.keys").([]any)
	accessor := s.Post(rootID, "auth/token/lookup", obj{"token": weak}).Want(200).At("data.accessor")
	if len(keys) != 3 || !slices.Contains(keys, accessor) {
		t.Errorf("accessors %v, want 3 including %v", keys, accessor)
	}
	s.Get(sudo, "auth/token/accessors/?list=true").Want(200)
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	parent := s.Token(obj{"ttl": "1h"})
	child := s.Post(parent, "auth/token/create", obj{"ttl": "10h", "policies": arr{"default"}}).Want(200).Text("auth.client_token")
	s.Clock = s.Clock.Add(time.Hour - time.Second)
	s.Get(child, "auth/token/lookup-self").Want(200)
	s.Clock = s.Clock.Add(time.Second)
	s.Get(parent, "auth/token/lookup-self").Refused(403, "invalid token")
	s.Get(child, "auth/token/lookup-self").Refused(403, "invalid token")
}

func TestRenew(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	a := s.Post(rootID, "auth/token/create", obj{"policies": arr{"default"}, "ttl": "1h", "num_uses": 9, "meta": obj{"a": "b"}}).Want(200)
	id, accessor := a.Text("auth.client_token"), a.Text("auth.accessor")
	s.Clock = s.Clock.Add(time.Minute)
	s.Post(id, "auth/token/renew-self", obj{"increment": "2h"}).Want(200).Warns().Is("data", nil).Is("auth.client_token", id).
		Is("auth.lease_duration", 7200).Is("auth.renewable", true).Is("auth.metadata", obj{"a": "b"}).Is("auth.num_uses", 9).Is("auth.policies", arr{"default"})
	s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).Is("data.ttl", 7200).Is("data.num_uses", 8).Is("data.last_renewal_time", 1_800_000_060).Is("data.last_renewal", "2027-01-15T08:01:00Z").Is("data.creation_ttl", 3600)
	for increment, want := range map[any]int{50: 50, "90": 90, "1m": 60, "1500ms": 1} {
		s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": increment}).Want(200).Is("auth.lease_duration", want)
	}
	s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": 300}).Want(200)
	s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": nil}).Want(200).Is("auth.lease_duration", 300)
	s.Post(rootID, "auth/token/renew-accessor", obj{"accessor": accessor, "increment": "800h"}).Want(200).Is("auth.client_token", "").
		Is("auth.lease_duration", 2764740).Warns(`TTL of "800h" exceeded the effective max_ttl of "767h59m"; TTL value is capped accordingly`)

	s.Post(rootID, "auth/token/renew", obj{}).Refused(400, "missing token ID")
	s.Post(rootID, "auth/token/renew", obj{"token": "none"}).Refused(400, "token not found")
	s.Post(rootID, "auth/token/renew-accessor", obj{}).Refused(400, "missing accessor")
	s.Post(rootID, "auth/token/renew-accessor", obj{"accessor": "none"}).Refused(400, "invalid accessor")
	s.Post(rootID, "auth/token/renew-self", obj{}).Refused(400, "invalid lease ID")
	s.Post(s.Token(obj{}), "auth/token/renew-self", obj{}).Refused(400, "lease is not renewable")
	s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": -5}).Refused(400, `Field validation failed: error converting input for field "increment": cannot provide negative value '-5'`)
	s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": true}).Refused(400, "could not parse duration from input")
	fixed := s.Token(obj{"policies": arr{"default"}, "renewable": false})
	s.Post(fixed, "auth/token/renew-self", nil).Refused(400, "lease is not renewable")
	s.Clock = s.Clock.Add(768 * time.Hour)
	s.Post(rootID, "auth/token/renew", obj{"token": id}).Refused(400, "token not found")
}

func TestRenewBounds(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	periodic := s.Token(obj{"policies": arr{"default"}, "period": "5m"})
	s.Get(periodic, "auth/token/lookup-self").Want(200).Is("data.period", 300).Is("data.explicit_max_ttl", 0)
	for _, increment := range (arr{nil, "1h", 10}) {
		a := s.Post(periodic, "auth/token/renew-self", obj{"increment": increment}).Want(200).Is("auth.lease_duration", 300)
		if increment != 10 { // see TestRenewalWarnsThatAPeriodIsNotShortened
			a.Warns()
		}
	}
	long := s.Token(obj{"policies": arr{"default"}, "period": "800h"})
	s.Post(long, "auth/token/renew-self", nil).Want(200).Is("auth.lease_duration", 2764800).
		Warns(`period of "800h" exceeded the effective max_ttl of "768h"; period value is capped accordingly`)
	bounded := s.Token(obj{"policies": arr{"default"}, "ttl": 60, "explicit_max_ttl": 100})
	for range 3 {
		s.Post(bounded, "auth/token/renew-self", obj{"increment": 300}).Want(200).Is("auth.lease_duration", 100).
			Warns(`TTL of "5m" exceeded the effective max_ttl of "1m40s"; TTL value is capped accordingly`)
	}
	capped := s.Token(obj{"ttl": "2h", "explicit_max_ttl": "1h"})
	s.Get(capped, "auth/token/lookup-self").Want(200).Is("data.explicit_max_ttl", 3600).Is("data.creation_ttl", 3600)

	both := s.Token(obj{"policies": arr{"default"}, "period": "2h", "explicit_max_ttl": "1h"})
	s.Clock = s.Clock.Add(2 * time.Second)
	s.Call("POST", both, "auth/token/renew-self", nil, "Idempotency-Key", "k").Want(200).Is("auth.lease_duration", 3598).Warns(
		`period of "2h" exceeded the effective max_ttl of "1h"; period value is capped accordingly`,
		`TTL of "1h" exceeded the effective max_ttl of "59m58s"; TTL value is capped accordingly`)
	s.Call("POST", both, "auth/token/renew-self", nil, "Idempotency-Key", "k").Want(200).Warns(
		`period of "2h" exceeded the effective max_ttl of "1h"; period value is capped accordingly`,
		`TTL of "1h" exceeded the effective max_ttl of "59m58s"; TTL value is capped accordingly`)

	s.Post(rootID, "auth/token/roles/r", obj{"token_period": "10m"}).Want(204)
	// The period of a role needs no sudo.
	weak := s.TokenWithPolicy(`path "auth/token/create/r" { capabilities = ["update"] }`, obj{"no_default_policy": false})
	id := s.Post(weak, "auth/token/create/r", obj{"policies": arr{"default"}}).Want(200).Is("auth.lease_duration", 600).Text("auth.client_token")
	s.Post(rootID, "auth/token/roles/r", obj{"token_period": "20m"}).Want(204)
	s.Post(id, "auth/token/renew-self", obj{"increment": 5}).Want(200).Is("auth.lease_duration", 1200)
	s.Delete(rootID, "auth/token/roles/r").Want(204)
	s.Post(id, "auth/token/renew-self", nil).Refused(400, `original token role "r" could not be found, not renewing`)
}

func TestRevoke(t *testing.T) {
	t.Parallel()
	// Each way to revoke a parent of a child.
	for name, revoke := range map[string]func(s *apitest.Server, id, accessor string) *apitest.Response{
		"by token": func(s *apitest.Server, id, _ string) *apitest.Response {
			return s.Post(rootID, "auth/token/revoke", obj{"token": id})
		},
		"self": func(s *apitest.Server, id, _ string) *apitest.Response {
			return s.Post(id, "auth/token/revoke-self", obj{"zzz": ""})
		},
		"by accessor": func(s *apitest.Server, _, a string) *apitest.Response {
			return s.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": a})
		},
		"by lease": func(s *apitest.Server, id, _ string) *apitest.Response {
			return s.Put(rootID, "sys/leases/revoke", obj{"lease_id": "auth/token/create/h" + s.Hash(id), "sync": true})
		},
		"by lease in the path": func(s *apitest.Server, id, _ string) *apitest.Response {
			return s.Put(rootID, "sys/revoke/auth/token/create/h"+s.Hash(id), nil)
		},
		"by prefix": func(s *apitest.Server, _, _ string) *apitest.Response {
			return s.Put(rootID, "sys/leases/revoke-prefix/auth/token/create/", nil)
		},
		"by force": func(s *apitest.Server, _, _ string) *apitest.Response {
			return s.Put(rootID, "sys/leases/revoke-force/auth/token/create", nil)
		},
		"by old prefix": func(s *apitest.Server, _, _ string) *apitest.Response {
			return s.Put(rootID, "sys/revoke-prefix/auth/token/create", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			a := s.Post(rootID, "auth/token/create", obj{"ttl": "1h"}).Want(200)
			id := a.Text("auth.client_token")
			child := s.Post(id, "auth/token/create", obj{"ttl": "1h"}).Want(200).Text("auth.client_token")
			revoke(s, id, a.Text("auth.accessor")).Want(204)
			for _, dead := range []string{id, child} {
				s.Get(dead, "auth/token/lookup-self").Refused(403, "invalid token")
			}
			s.Get(rootID, "auth/token/lookup-self").Want(200)
		})
	}
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/revoke", obj{}).Refused(400, "missing token ID")
	s.Post(rootID, "auth/token/revoke", obj{"token": "none"}).Want(204)
	for _, prefix := range []string{"auth/token", "auth/token/root/", "auth"} {
		s.Put(rootID, "sys/leases/revoke-prefix/"+prefix, nil).Refused(400, "root token")
	}
	s.Post(rootID, "auth/token/revoke-accessor", obj{}).Refused(400, "missing accessor")
	s.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": "none"}).Want(200).Warns("No token found with this accessor").Is("data", nil).Is("mount_type", "token")
}

func TestTidy(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const text = "Tidy operation successfully started. Any information from the operation will be printed to Vault's server logs."
	for _, path := range []string{"auth/token/tidy", "sys/leases/tidy"} {
		s.Post(rootID, path, nil).Want(202).Warns(text).Is("mount_type", "")
		s.Get(rootID, path).Refused(405, "unsupported operation")
	}
}

func TestRoles(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.List(rootID, "auth/token/roles").Refused(404, "")
	s.Get(rootID, "auth/token/roles/r").Refused(404, "")
	s.Delete(rootID, "auth/token/roles/r").Want(204)
	s.Post(rootID, "auth/token/roles/r", obj{}).Want(204)
	defaults := obj{
		"allowed_entity_aliases": nil, "allowed_policies": arr{}, "allowed_policies_glob": arr{}, "disallowed_policies": arr{}, "disallowed_policies_glob": arr{},
		"explicit_max_ttl": 0, "name": "r", "orphan": false, "path_suffix": "", "period": 0, "renewable": true, "token_explicit_max_ttl": 0,
		"token_no_default_policy": false, "token_period": 0, "token_type": "default-service",
	}
	s.Get(rootID, "auth/token/roles/r").Want(200).Is("data", defaults)
	s.List(rootID, "auth/token/roles").Want(200).Is("data.keys", arr{"r"})

	s.Post(rootID, "auth/token/roles/r", obj{"allowed_policies": "b,A, a", "period": "1h", "token_num_uses": 5, "bound_cidrs": "10.0.0.0/8", "explicit_max_ttl": "2h", "allowed_entity_aliases": arr{"X"}}).Want(204)
	s.Post(rootID, "auth/token/roles/r", obj{"orphan": true, "disallowed_policies_glob": arr{"Z*"}}).Want(204)
	s.Get(rootID, "auth/token/roles/r").Want(200).Is("data.allowed_policies", arr{"a", "b"}).Is("data.disallowed_policies_glob", arr{"z*"}).Is("data.orphan", true).
		Is("data.period", 3600).Is("data.token_period", 3600).Is("data.explicit_max_ttl", 7200).Is("data.token_explicit_max_ttl", 7200).
		Is("data.bound_cidrs", arr{"10.0.0.0/8"}).Is("data.token_bound_cidrs", arr{"10.0.0.0/8"}).Is("data.token_num_uses", 5).Is("data.allowed_entity_aliases", arr{"x"})

	s.Post(rootID, "auth/token/roles/r", obj{"token_period": 60, "period": 30, "token_bound_cidrs": "10.0.0.1", "bound_cidrs": "x", "token_explicit_max_ttl": "800h", "explicit_max_ttl": 5}).Want(200).Warns(
		"Both 'token_bound_cidrs' and deprecated 'bound_cidrs' value supplied, ignoring the deprecated value",
		"Both 'token_period' and deprecated 'period' value supplied, ignoring the deprecated value",
		"Both 'token_explicit_max_ttl' and deprecated 'explicit_max_ttl' value supplied, ignoring the deprecated value",
		"Given explicit max TTL of 2880000 is greater than system/mount allowed value of 2764800 seconds; until this is fixed attempting to create tokens against this role will result in an error")
	s.Get(rootID, "auth/token/roles/r").Want(200).Is("data.period", 0).Is("data.token_period", 60).Is("data.bound_cidrs", nil).Is("data.token_bound_cidrs", arr{"10.0.0.1"})
	s.Post(rootID, "auth/token/roles/r", obj{"renewable": nil, "period": nil, "allowed_policies": nil, "disallowed_policies_glob": nil}).Want(204)
	s.Get(rootID, "auth/token/roles/r").Want(200).Is("data.renewable", false).Is("data.token_period", 60).Is("data.allowed_policies", arr{})
	s.Post(rootID, "auth/token/roles/r", obj{"orphan": false}).Want(204)
	s.Get(rootID, "auth/token/roles/r").Want(200).Is("data.orphan", false).Is("data.token_period", 60)
	s.Delete(rootID, "auth/token/roles/r").Want(204)
	s.Get(rootID, "auth/token/roles/r").Refused(404, "")
}

func TestRolesRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for i, c := range []struct {
		body obj
		part string
	}{
		{obj{"token_type": "bogus"}, `invalid 'token_type' value "bogus"`},
		{obj{"token_type": ""}, `invalid 'token_type' value ""`},
		{obj{"token_type": nil}, "Invalid 'token_type' value: null"},
		{obj{"token_type": "batch"}, "'token_type' cannot be 'batch' when role is set to generate non-orphan tokens"},
		{obj{"token_type": "batch", "orphan": true}, "renewable tokens"},
		{obj{"token_type": "batch", "orphan": true, "token_period": 60}, "periodic tokens"},
		{obj{"token_type": "batch", "orphan": true, "renewable": false, "explicit_max_ttl": 60}, "tokens with an explicit max TTL"},
		{obj{"path_suffix": "a b"}, `given role path suffix contains invalid characters; must match \w[\w-.]+\w`},
		{obj{"path_suffix": "a..b"}, "error registering path suffix"},
		{obj{"path_suffix": strings.Repeat("x", 5000)}, "field path_suffix"},
		{obj{"token_num_uses": -1}, "error parsing role fields: 'token_num_uses' cannot be negative"},
		{obj{"token_num_uses": 1 << 40}, "field token_num_uses"},
		{obj{"token_bound_cidrs": "nowhere"}, `error parsing role fields: error parsing address "nowhere": Unable to convert "nowhere"`},
		{obj{"bound_cidrs": "10.0.0.0/99"}, "error parsing bound_cidrs: error parsing address"},
		{obj{"token_period": "-5s"}, `for field "token_period": cannot provide negative value '-5'`},
		{obj{"explicit_max_ttl": "soon"}, `for field "explicit_max_ttl"`},
		{obj{"orphan": "maybe"}, `for field "orphan": cannot parse '' as bool`},
		{obj{"allowed_policies": arr{obj{}}}, `for field "allowed_policies": 1 error(s) decoding:`},
	} {
		name := fmt.Sprintf("r%d", i)
		s.Post(rootID, "auth/token/roles/"+name, c.body).Refused(400, c.part)
		s.Get(rootID, "auth/token/roles/"+name).Refused(404, "")
	}
}

// TestBatchRoleRefusesServiceSettings: a batch role refuses settings that batch tokens lack, unless
// the request sets the token type.
func TestBatchRoleRefusesServiceSettings(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const text = "error parsing role fields: 'token_type' cannot be 'batch' or 'default_batch' when set to generate "
	for _, kind := range []string{"batch", "default-batch"} {
		path := "auth/token/roles/" + kind
		s.Post(rootID, path, obj{"token_type": kind, "orphan": true, "renewable": false}).Want(204)
		s.Post(rootID, path, obj{"token_num_uses": 3}).Refused(400, text+"tokens with limited use count")
		s.Post(rootID, path, obj{"token_num_uses": 3, "token_period": 60}).Refused(400, text+"periodic tokens")
		s.Post(rootID, path, obj{"path_suffix": "suffix"}).Want(204)
		s.Get(rootID, path).Want(200).Is("data.token_period", 0).Is("data.token_num_uses", nil)
		s.Post(rootID, path, obj{"token_num_uses": 3, "token_period": 60, "token_type": "service"}).Want(204)
	}
}

// TestNullToken: a null token is invalid and does not mean the caller.
func TestNullToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, path := range []string{"lookup", "renew", "revoke", "revoke-orphan"} {
		s.Post(rootID, "auth/token/"+path, obj{"token": nil}).Refused(403, "invalid token")
	}
}

// TestLastUseCannotRenewOrCreate: a token cannot renew itself or create a child with its last use.
func TestLastUseCannotRenewOrCreate(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for path, text := range map[string]string{"renew-self": "token not found", "create": "parent token lookup failed: no parent found"} {
		id := s.Token(obj{"num_uses": 1, "ttl": "1h"})
		s.Post(id, "auth/token/"+path, obj{}).Refused(400, text)
		s.Get(id, "auth/token/lookup-self").Refused(403, "invalid token")
	}
}

func TestTokenWithoutPolicies(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	a := s.Post(rootID, "auth/token/create", obj{"policies": arr{"default"}, "no_default_policy": true}).Want(200).Is("auth.policies", arr{})
	if strings.Contains(a.Raw, "token_policies") {
		t.Errorf("token_policies is there: %s", a.Raw)
	}
}
