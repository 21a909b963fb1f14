package httpapi

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
)

const revokeByFilterPath = "sys/grove/tokens/revoke"

// teamServer has a token of team "a" with a lease and a child, and a token of team "b".
type teamServer struct {
	*server
	parent, child, other string // token IDs
	accessor, lease      string // of parent
}

func newTeamServer(t *testing.T) *teamServer {
	base, _ := newLeaseServer(t)
	s := &teamServer{server: base}
	s.raiseClusterVersion()
	s.parent = s.tokenWithPolicy(everythingButSudo, obj{"meta": obj{"team": "a"}, "ttl": "2h"})
	s.child = s.post(s.parent, "auth/token/create", obj{"ttl": "1h"}).want(200).text("auth.client_token")
	s.other = s.token(obj{"meta": obj{"team": "b"}, "ttl": "3h", "policies": arr{"default"}})
	s.accessor = s.get(s.parent, "auth/token/lookup-self").text("data.accessor")
	s.lease = s.get(s.parent, "bank/creds/amy").want(200).text("lease_id")
	return s
}

func TestListTokens(t *testing.T) {
	s := newTeamServer(t)
	query, one := "?filter="+url.QueryEscape(`meta.team == "a"`), "sys/grove/tokens/"+s.accessor
	root := s.get(rootID, "auth/token/lookup-self").text("data.accessor")
	s.list(rootID, "sys/grove/tokens"+query).want(200).is("data.keys", arr{s.accessor}).is("data.count", 1).is("data.next", "")
	s.get(rootID, "sys/grove/tokens?limit=0").want(200).is("data.count", 4).is("data.tokens", arr{}).is("data.next", "")

	row := merged(s.get(s.parent, "auth/token/lookup-self").at("data").(obj), obj{"parent": root, "children": 1})
	delete(row, "id")
	s.get(rootID, "sys/grove/tokens"+query).want(200).is("data.tokens", arr{row})
	s.get(rootID, one).want(200).is("data", row)
	s.get(rootID, one+"/ancestors").want(200).is("data.tokens", arr{s.get(rootID, "sys/grove/tokens/"+root).at("data")})
	s.get(rootID, "sys/grove/forest"+query).want(200).is("data.tokens", 2).is("data.filter", `meta.team == "a"`)
	for depth, want := range []int{1, 3, 4} {
		a := s.get(rootID, fmt.Sprintf("sys/grove/tokens/%s/tree?depth=%d", root, depth)).want(200).is("data.tokens", 4)
		if got := len(a.at("data.branches").(arr)); got != want {
			t.Errorf("depth %d: %d branches, want %d", depth, got, want)
		}
	}

	next := "0"
	for _, id := range []string{s.lease, s.get(s.parent, "bank/creds/bob").text("lease_id")} {
		want := s.post(rootID, "sys/leases/lookup", obj{"lease_id": id}).at("data")
		next = s.get(rootID, one+"/leases?limit=1&after="+next).want(200).is("data.leases", arr{want}).at("data.next").(string)
	}

	for _, below := range []string{"", "/tree", "/ancestors", "/lineage", "/leases"} {
		s.get(rootID, "sys/grove/tokens/none"+below).refused(404, "no live token")
	}
	for query, want := range map[string]string{
		"filter=owner==a": "unknown field", "filtre=x": "allowed: after, before, filter, limit, sort", "filter=a;b": "not URL-encoded",
		"sort=size": "want created", "limit=1001": "0 to 1000", "limit=-1": "0 to 1000", "after=x": "value of next",
		"before=x": "value of previous",
	} {
		s.get(rootID, "sys/grove/tokens?"+query).refused(400, want)
	}
}

func TestListCursorOutlivesItsToken(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for _, order := range []string{"created", "-expires", "last_used", "display_name", "-path", "accessor"} {
		for i := range 3 {
			s.token(obj{"display_name": fmt.Sprint("job ", i%2), "ttl": 100 + i})
		}
		path := "sys/grove/tokens?filter=orphan==false&sort=" + order
		want := s.get(rootID, path).want(200).at("data.keys").(arr)
		var got arr
		next := ""
		for range want {
			page := s.get(rootID, path+"&limit=1&after="+next).want(200)
			got, next = append(got, page.at("data.keys").(arr)...), page.at("data.next").(string)
			s.post(rootID, "auth/token/revoke-accessor", obj{"accessor": got[len(got)-1]}).want(204)
			if next != "" {
				s.get(rootID, "sys/grove/tokens?sort=-created&after="+next).refused(400, "sort=-created")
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
	s.post(rootID, revokeByFilterPath, obj{"filter": " "}).refused(400, "a filter is needed")
	s.post(rootID, revokeByFilterPath, obj{"filter": team, "expected": 1}).refused(400, "unknown parameter")
	s.post(rootID, revokeByFilterPath+"?expect=1", obj{"filter": team}).refused(400, "in the body")
	s.post(rootID, revokeByFilterPath, obj{"filter": team, "expect": 0}).refused(409, "selects 2 tokens")
	s.post(rootID, revokeByFilterPath, obj{"filter": "orphan == true", "dry_run": true}).want(200).warns("your own token is among these tokens", "a root token is among these tokens")

	preview := s.post(rootID, revokeByFilterPath, obj{"filter": team, "dry_run": true}).want(200).
		is("data.matched", 1).is("data.by_path", obj{"auth/token/create": 2}).is("data.leases_by_engine", obj{"bank/": 1}).at("data").(obj)
	for range 2 {
		a := s.call("POST", rootID, revokeByFilterPath, obj{"filter": team, "expect": 2, "dry_run": false}, "Idempotency-Key", "revoke-team-a-once").want(200)
		a.is("data", merged(preview, obj{"dry_run": false, "index": a.at("data.index")}))
	}
	s.get(s.child, "auth/token/lookup-self").want(403)
	s.get(s.other, "auth/token/lookup-self").want(200)
	if got := s.revocationQueue(); !slices.Equal(got, []string{s.lease}) {
		t.Errorf("revoked leases %v, want %s", got, s.lease)
	}
}

func TestRevokeByFilterCountsLeasesOutsideOfApply(t *testing.T) {
	if testing.Short() {
		t.Skip("a large state")
	}
	s := newTeamServer(t)
	for range 10_000 {
		s.get(s.child, "bank/creds/amy").want(200)
	}
	s.post(rootID, revokeByFilterPath, obj{"filter": `meta.team == "a"`}).want(200).is("data.leases", 10_001)
}

func TestRevokeByFilterWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, revokeByFilterPath+"?dry_run=true", obj{"filter": "orphan == false"}).want(200)
	s.post(rootID, revokeByFilterPath, obj{"filter": "orphan == false"}).refused(400, "finish the upgrade")
}

func TestDryRunPredictsAndChangesNothing(t *testing.T) {
	s := newTeamServer(t)
	start := s.store.index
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
			s.post(tc.caller, tc.path+query, merged(obj{}, tc.body, more)).want(200).
				is("data.dry_run", true).is("data.tokens", tc.tokens).is("data.leases", tc.leases)
		}
		if s.store.index != start {
			t.Fatalf("%s: a dry run wrote to the log", tc.path)
		}
		s.post(tc.caller, tc.path+"?dry_run=false", tc.body)
		s.get(rootID, "sys/grove/tokens").is("data.count", 4-tc.tokens)
		if got := len(s.revocationQueue()); got != tc.leases {
			t.Errorf("%s revoked %d leases, want %d", tc.path, got, tc.leases)
		}
		s.store.truncate(start)
	}
	s.post(s.parent, "auth/token/revoke-self", obj{"dry_run": true}).want(200).is("data.sample", arr{})
	s.post(s.other, "auth/token/revoke", obj{"token": s.parent, "dry_run": true}).want(403)
	s.post(s.parent, revokeByFilterPath, obj{"filter": "orphan == true", "dry_run": true}).want(403)
	s.post(s.parent, "auth/token/revoke-self", obj{"dry_run": "yes"}).refused(400, "true or false")
	s.delete(rootID, "sys/mounts/bank?dry_run=true").refused(400, "no dry run")
	s.post(rootID, "sys/remount", obj{"from": "bank", "to": "moved", "dry_run": true}).refused(400, "no dry run")
	s.post(rootID, "cubbyhole/job", obj{"dry_run": true}).want(204)
	s.get(rootID, "cubbyhole/job").is("data", obj{"dry_run": true})
}

func TestListPagesBackward(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for i := range 4 {
		s.token(obj{"display_name": fmt.Sprint("job ", i%2), "ttl": 100 + i%2})
	}
	for _, order := range []string{"created", "-created", "-expires", "last_used", "display_name", "-path", "accessor"} {
		path := "sys/grove/tokens?sort=" + order
		all := s.get(rootID, path).is("data.previous", "").at("data.keys").(arr)
		path += "&limit=2"
		page := s.get(rootID, path)
		for _, step := range []struct {
			parameter, cursor string
			want              arr
		}{
			{"after", "next", all[2:4]}, {"after", "next", all[4:]}, {"before", "previous", all[2:4]},
			{"before", "previous", all[:2]}, {"after", "next", all[2:4]},
		} {
			page = s.get(rootID, path+"&"+step.parameter+"="+page.text("data."+step.cursor)).want(200).is("data.keys", step.want)
		}
	}
}

func TestLineage(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	id, accessor := string(rootID), ""
	var want arr
	for range 12 {
		created := s.post(id, "auth/token/create", obj{}).want(200)
		id, accessor = created.text("auth.client_token"), created.text("auth.accessor")
	}
	for next := accessor; len(want) < 10; {
		row := s.get(rootID, "sys/grove/tokens/"+next).at("data").(obj)
		delete(row, "children")
		want, next = append(want, row), row["parent"].(string)
	}
	s.get(rootID, "sys/grove/tokens/"+accessor+"/lineage").want(200).is("data.tokens", want)
}

func TestLockWithSummaryAndExpect(t *testing.T) {
	s := newTeamServer(t)
	const path, filter = "sys/grove/locks/b", `meta.team == "b"`
	s.post(rootID, path, obj{"filter": filter, "dry_run": true, "summary": true}).want(200).
		is("data.tokens", 1).is("data.by_path", obj{"auth/token/create": 1}).is("data.by_policy", obj{"default": 1})
	s.post(rootID, path, obj{"filter": filter, "expect": 2}).refused(409, "nothing was locked")
	s.get(s.other, "auth/token/lookup-self").want(200)
	s.post(rootID, path, obj{"filter": filter, "expect": 1}).want(200)
	s.get(s.other, "auth/token/lookup-self").want(403)
}
