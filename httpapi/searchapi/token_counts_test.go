package searchapi_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// newCountedServer has a parent with five children. Their names say what they have.
func newCountedServer(t *testing.T) (s *apitest.Server, parent string) {
	s = apitest.NewLockServer(t)
	s.Clock = time.Date(2027, 1, 30, 8, 0, 0, 0, time.UTC)
	parent = s.TokenWithPolicy(`path "auth/token/create" { capabilities = ["update"] }
path "auth/token/lookup-self" { capabilities = ["read"] }
path "sys/grove/own/*" { capabilities = ["read", "update"] }`, obj{"display_name": "parent", "ttl": "240h"})
	child := func(creator, name string, body obj, requests int) string {
		id := s.ChildOf(creator, apitest.Merged(body, obj{"display_name": name, "ttl": "200h"}))
		for range requests {
			s.Get(id, "auth/token/lookup-self")
		}
		return id
	}
	child(parent, "empty", obj{"budget_requests": 2, "budget_refill": "day", "track_usage": true}, 3)
	outer := child(parent, "outer", obj{"budget_requests": 6}, 3)
	child(outer, "inner", obj{"budget_requests": 100}, 1)
	child(parent, "tracked", obj{"track_usage": true}, 4)
	child(parent, "places", obj{"budget_tokens": 3}, 1)
	if err := s.Store.FlushUsage(); err != nil {
		t.Fatal(err)
	}
	return s, parent
}

// wantListed checks that an administrator and the parent get the same tokens in the same order.
func wantListed(s *apitest.Server, parent, filter, sort, want string) {
	s.Helper()
	for path, caller := range map[string]string{"sys/grove/tokens": rootID, "sys/grove/own/tokens": parent} {
		query := url.Values{"filter": {`display_name != "root" and (` + filter + `)`}, "sort": {sort}, "limit": {"2"}}
		var names []string
		for more := true; more; more = query.Get("after") != "" {
			a := s.Get(caller, path+"?"+query.Encode()).Want(200)
			for _, row := range a.At("data.tokens").([]any) {
				names = append(names, strings.TrimPrefix(row.(obj)["display_name"].(string), "token-"))
			}
			query.Set("after", a.At("data.next").(string))
		}
		if got := strings.Join(names, " "); got != want {
			s.Errorf("%s, %s by %s: got %q, want %q", path, filter, sort, got, want)
		}
	}
}

func TestListsFilterAndSortByCounts(t *testing.T) {
	t.Parallel()
	s, parent := newCountedServer(t)
	for _, c := range []struct{ filter, sort, want string }{
		{"budget_left == 0", "created", "empty"},
		{"budget_left < 2", "created", "empty outer inner"},
		{"budget_left < 0", "created", ""},
		{"budget_left is empty", "created", "parent tracked places"},
		{"budget_used == 83", "created", "outer inner"},
		{"budget_used >= 80", "-budget_used", "empty inner outer"},
		{"requests_today >= 0", "-requests_today", "tracked empty"},
		{"requests_month == 2 and refused_month == 1 and refused_today == 1", "created", "empty"},
		{"orphan == false", "budget_left", "empty outer inner parent tracked places"},
		{"orphan == false", "requests_month", "parent outer inner places empty tracked"},
	} {
		wantListed(s, parent, c.filter, c.sort, c.want)
	}
	outer := search(s, `display_name == "token-outer"`).At("data.tokens").([]any)[0].(obj)["budget_id"].(string)
	wantListed(s, parent, `budget_id == "`+outer+`"`, "created", "outer inner")
	row := search(s, "budget_left == 0").Want(200).At("data.tokens").([]any)[0].(obj)
	if got := row["counts"].(obj); len(got) != 6 {
		t.Errorf("got the counts %v, want all six", got)
	}
	s.Get(rootID, "sys/grove/forest?filter="+url.QueryEscape("budget_used > 0")).Want(200).Is("data.trees", 2)
	s.Get(rootID, "sys/grove/tokens?trees=true&filter="+url.QueryEscape("budget_used > 0")).Want(200).Is("data.count", 3)

	// A new day and a new month need no write.
	s.Clock = s.Clock.Add(24 * time.Hour)
	wantListed(s, parent, "budget_left == 2 and requests_today == 0 and requests_month == 2", "created", "empty")
	s.Clock = s.Clock.Add(24 * time.Hour)
	wantListed(s, parent, "requests_month == 0", "created", "empty tracked")
}

func TestOnlyListsReadCounts(t *testing.T) {
	t.Parallel()
	s, parent := newCountedServer(t)
	const refusal = "works only in lists"
	for _, filter := range []string{"budget_left == 0", `role == "a" or not (refused_today > 5)`, `budget_id != "00000000000000ff"`} {
		for _, path := range []string{revokeByFilter, apitest.TeamLockPath} {
			s.Post(rootID, path, obj{"filter": filter}).Refused(400, refusal)
			s.Post(rootID, path, obj{"filter": filter, "dry_run": true}).Refused(400, refusal)
		}
		s.Post(rootID, "sys/grove/notices/n", obj{"filter": filter, "before": "1h"}).Refused(400, refusal)
		s.Post(parent, "sys/grove/own/tokens/revoke", obj{"filter": filter}).Refused(400, refusal)
		s.Post(parent, "sys/grove/own/locks/l", obj{"filter": filter}).Refused(400, refusal)
	}
	for _, filter := range []string{"budget_used > 101", `budget_used > "80%"`, "budget_left > -1", `requests_month == ""`} {
		search(s, filter).Refused(400, "want a")
	}
	search(s, `budget_id != ""`).Refused(400, "want the ID of a budget")
}
