package searchapi_test

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const revokeByFilterPath = "sys/grove/tokens/revoke"

// teamServer has a token of team "a" with a lease and a child, and a token of team "b".
type teamServer struct {
	*apitest.Server
	parent, child, other string // token IDs
	accessor, lease      string // of parent
}

func newTeamServer(t *testing.T) *teamServer {
	base, _ := apitest.NewLeaseServer(t)
	s := &teamServer{Server: base}
	s.RaiseClusterVersion()
	s.parent = s.TokenWithPolicy(apitest.EverythingButSudo, obj{"meta": obj{"team": "a"}, "ttl": "2h"})
	s.child = s.Post(s.parent, "auth/token/create", obj{"ttl": "1h"}).Want(200).Text("auth.client_token")
	s.other = s.Token(obj{"meta": obj{"team": "b"}, "ttl": "3h", "policies": arr{"default"}})
	s.accessor = s.Get(s.parent, "auth/token/lookup-self").Text("data.accessor")
	s.lease = s.Get(s.parent, "bank/creds/amy").Want(200).Text("lease_id")
	return s
}

func TestListTokens(t *testing.T) {
	s := newTeamServer(t)
	query, one := "?filter="+url.QueryEscape(`meta.team == "a"`), "sys/grove/tokens/"+s.accessor
	root := s.Get(rootID, "auth/token/lookup-self").Text("data.accessor")
	s.List(rootID, "sys/grove/tokens"+query).Want(200).Is("data.keys", arr{s.accessor}).Is("data.count", 1).Is("data.next", "")
	s.Get(rootID, "sys/grove/tokens?limit=0").Want(200).Is("data.count", 4).Is("data.tokens", arr{}).Is("data.next", "")

	row := apitest.Merged(s.Get(s.parent, "auth/token/lookup-self").At("data").(obj), obj{"parent": root, "children": 1})
	delete(row, "id")
	s.Get(rootID, "sys/grove/tokens"+query).Want(200).Is("data.tokens", arr{row})
	s.Get(rootID, one).Want(200).Is("data", row)
	s.Get(rootID, one+"/ancestors").Want(200).Is("data.tokens", arr{s.Get(rootID, "sys/grove/tokens/"+root).At("data")})
	s.Get(rootID, "sys/grove/forest"+query).Want(200).Is("data.tokens", 2).Is("data.filter", `meta.team == "a"`)
	for depth, want := range []int{1, 3, 4} {
		a := s.Get(rootID, fmt.Sprintf("sys/grove/tokens/%s/tree?depth=%d", root, depth)).Want(200).Is("data.tokens", 4)
		if got := len(a.At("data.branches").(arr)); got != want {
			t.Errorf("depth %d: %d branches, want %d", depth, got, want)
		}
	}

	next := "0"
	for _, id := range []string{s.lease, s.Get(s.parent, "bank/creds/bob").Text("lease_id")} {
		want := s.Post(rootID, "sys/leases/lookup", obj{"lease_id": id}).At("data")
		next = s.Get(rootID, one+"/leases?limit=1&after="+next).Want(200).Is("data.leases", arr{want}).At("data.next").(string)
	}

	for _, below := range []string{"", "/tree", "/ancestors", "/lineage", "/leases"} {
		s.Get(rootID, "sys/grove/tokens/none"+below).Refused(404, "no live token")
	}
	for query, want := range map[string]string{
		"filter=realm==a": "unknown field", "filtre=x": "allowed: after, before, depth, filter", "filter=a;b": "not URL-encoded",
		"sort=size": "want created", "limit=1001": "0 to 1000", "limit=-1": "0 to 1000", "after=x": "value of next",
		"before=x": "value of previous",
	} {
		s.Get(rootID, "sys/grove/tokens?"+query).Refused(400, want)
	}
}

func TestListCursorOutlivesItsToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, order := range []string{"created", "-expires", "last_used", "display_name", "-path", "accessor"} {
		for i := range 3 {
			s.Token(obj{"display_name": fmt.Sprint("job ", i%2), "ttl": 100 + i})
		}
		path := "sys/grove/tokens?filter=orphan==false&sort=" + order
		want := s.Get(rootID, path).Want(200).At("data.keys").(arr)
		var got arr
		next := ""
		for range want {
			page := s.Get(rootID, path+"&limit=1&after="+next).Want(200)
			got, next = append(got, page.At("data.keys").(arr)...), page.At("data.next").(string)
			s.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": got[len(got)-1]}).Want(204)
			if next != "" {
				s.Get(rootID, "sys/grove/tokens?sort=-created&after="+next).Refused(400, "sort=-created")
			}
		}
		if !slices.Equal(got, want) || next != "" {
			t.Errorf("sort=%s: pages %v and cursor %q, want %v and none", order, got, next, want)
		}
	}
}

func TestRevokeByFilter(t *testing.T) {
	s := newTeamServer(t)
	const team = `meta.team == "a"`
	s.Post(rootID, revokeByFilterPath, obj{"filter": " "}).Refused(400, "a filter is needed")
	s.Post(rootID, revokeByFilterPath, obj{"filter": team, "expected": 1}).Refused(400, "unknown parameter")
	s.Post(rootID, revokeByFilterPath+"?expect=1", obj{"filter": team}).Refused(400, "in the body")
	s.Post(rootID, revokeByFilterPath, obj{"filter": team, "expect": 0}).Refused(409, "selects 2 tokens")
	s.Post(rootID, revokeByFilterPath, obj{"filter": "orphan == true", "dry_run": true}).Want(200).Warns("your own token is among these tokens", "a root token is among these tokens")

	preview := s.Post(rootID, revokeByFilterPath, obj{"filter": team, "dry_run": true}).Want(200).
		Is("data.matched", 1).Is("data.by_path", obj{"auth/token/create": 2}).Is("data.leases_by_engine", obj{"bank/": 1}).At("data").(obj)
	for range 2 {
		a := s.Call("POST", rootID, revokeByFilterPath, obj{"filter": team, "expect": 2, "dry_run": false}, "Idempotency-Key", "revoke-team-a-once").Want(200)
		a.Is("data", apitest.Merged(preview, obj{"dry_run": false, "index": a.At("data.index")}))
	}
	s.Get(s.child, "auth/token/lookup-self").Want(403)
	s.Get(s.other, "auth/token/lookup-self").Want(200)
	if got := s.RevocationQueue(); !slices.Equal(got, []string{s.lease}) {
		t.Errorf("revoked leases %v, want %s", got, s.lease)
	}
}

func TestRevokeByFilterCountsLeasesOutsideOfApply(t *testing.T) {
	if testing.Short() {
		t.Skip("a large state")
	}
	s := newTeamServer(t)
	for range 10_000 {
		s.Get(s.child, "bank/creds/amy").Want(200)
	}
	s.Post(rootID, revokeByFilterPath, obj{"filter": `meta.team == "a"`}).Want(200).Is("data.leases", 10_001)
}

func TestRevokeByFilterWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, revokeByFilterPath+"?dry_run=true", obj{"filter": "orphan == false"}).Want(200)
	s.Post(rootID, revokeByFilterPath, obj{"filter": "orphan == false"}).Refused(400, "finish the upgrade")
}

func TestDryRunPredictsAndChangesNothing(t *testing.T) {
	s := newTeamServer(t)
	start := s.Store.Index
	for _, tc := range []struct {
		caller, path   string
		body           obj
		tokens, leases int
	}{
		{rootID, "auth/token/revoke", obj{"token": s.parent}, 2, 1},
		{rootID, "auth/token/revoke", obj{"token": "unknown"}, 0, 0},
		{s.parent, "auth/token/revoke-self", nil, 2, 1},
		{rootID, "auth/token/revoke-accessor", obj{"accessor": s.accessor}, 2, 1},
		{rootID, "auth/token/revoke-orphan", obj{"token": s.parent}, 1, 1},
		{rootID, "sys/leases/revoke", obj{"lease_id": s.lease}, 0, 1},
		{rootID, "sys/revoke/" + s.lease, nil, 0, 1},
		{rootID, "sys/leases/revoke-prefix/auth/token/create/", nil, 3, 1},
		{rootID, "sys/revoke-prefix/bank/cred", nil, 0, 0},
		{rootID, "sys/leases/revoke-force/bank", nil, 0, 1},
	} {
		for query, more := range map[string]obj{"": {"dry_run": true}, "?dry_run": nil, "?dry-run=1": {"dry_run": false}} {
			s.Post(tc.caller, tc.path+query, apitest.Merged(obj{}, tc.body, more)).Want(200).
				Is("data.dry_run", true).Is("data.tokens", tc.tokens).Is("data.leases", tc.leases)
		}
		if s.Store.Index != start {
			t.Fatalf("%s: a dry run wrote to the log", tc.path)
		}
		s.Post(tc.caller, tc.path+"?dry_run=false", tc.body)
		s.Get(rootID, "sys/grove/tokens").Is("data.count", 4-tc.tokens)
		if got := len(s.RevocationQueue()); got != tc.leases {
			t.Errorf("%s revoked %d leases, want %d", tc.path, got, tc.leases)
		}
		s.Store.Truncate(start)
	}
	s.Post(s.parent, "auth/token/revoke-self", obj{"dry_run": true}).Want(200).Is("data.sample", arr{})
	s.Post(s.other, "auth/token/revoke", obj{"token": s.parent, "dry_run": true}).Want(403)
	s.Post(s.parent, revokeByFilterPath, obj{"filter": "orphan == true", "dry_run": true}).Want(403)
	s.Post(s.parent, "auth/token/revoke-self", obj{"dry_run": "yes"}).Refused(400, "true or false")
	s.Delete(rootID, "sys/mounts/bank?dry_run=true").Refused(400, "no dry run")
	s.Post(rootID, "sys/remount", obj{"from": "bank", "to": "moved", "dry_run": true}).Refused(400, "no dry run")
	s.Post(rootID, "cubbyhole/job", obj{"dry_run": true}).Want(204)
	s.Get(rootID, "cubbyhole/job").Is("data", obj{"dry_run": true})
}

func TestListPagesBackward(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for i := range 4 {
		s.Token(obj{"display_name": fmt.Sprint("job ", i%2), "ttl": 100 + i%2})
	}
	for _, order := range []string{"created", "-created", "-expires", "last_used", "display_name", "-path", "accessor"} {
		path := "sys/grove/tokens?sort=" + order
		all := s.Get(rootID, path).Is("data.previous", "").At("data.keys").(arr)
		path += "&limit=2"
		page := s.Get(rootID, path)
		for _, step := range []struct {
			parameter, cursor string
			want              arr
		}{
			{"after", "next", all[2:4]}, {"after", "next", all[4:]}, {"before", "previous", all[2:4]},
			{"before", "previous", all[:2]}, {"after", "next", all[2:4]},
		} {
			page = s.Get(rootID, path+"&"+step.parameter+"="+page.Text("data."+step.cursor)).Want(200).Is("data.keys", step.want)
		}
	}
}

func TestLineage(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id, accessor := string(rootID), ""
	var want arr
	for range 12 {
		created := s.Post(id, "auth/token/create", obj{}).Want(200)
		id, accessor = created.Text("auth.client_token"), created.Text("auth.accessor")
	}
	for next := accessor; len(want) < 10; {
		row := s.Get(rootID, "sys/grove/tokens/"+next).At("data").(obj)
		delete(row, "children")
		want, next = append(want, row), row["parent"].(string)
	}
	s.Get(rootID, "sys/grove/tokens/"+accessor+"/lineage").Want(200).Is("data.tokens", want)
}

func TestLockWithSummaryAndExpect(t *testing.T) {
	s := newTeamServer(t)
	const path, filter = "sys/grove/locks/b", `meta.team == "b"`
	s.Post(rootID, path, obj{"filter": filter, "dry_run": true, "summary": true}).Want(200).
		Is("data.tokens", 1).Is("data.by_path", obj{"auth/token/create": 1}).Is("data.by_policy", obj{"default": 1})
	s.Post(rootID, path, obj{"filter": filter, "expect": 2}).Refused(409, "nothing was locked")
	s.Get(s.other, "auth/token/lookup-self").Want(200)
	s.Post(rootID, path, obj{"filter": filter, "expect": 1}).Want(200)
	s.Get(s.other, "auth/token/lookup-self").Want(403)
}
