package searchapi_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const revokeByFilter = "sys/grove/tokens/revoke"

func search(s *apitest.Server, filter string) *apitest.Response {
	s.Helper()
	return s.Get(rootID, "sys/grove/tokens?filter="+url.QueryEscape(filter))
}

func TestUnsetVariableSparesTheRootToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.TeamToken()
	search(s, `meta.team matches ".*"`).Want(200).Is("data.count", 1)
	s.Post(rootID, revokeByFilter, obj{"filter": `meta.team == ""`}).Want(200).Is("data.tokens", 0)
	for _, filter := range []string{
		`meta.team != ""`, `role == ""`, `entity_id == ""`, `path matches ""`, `"" not in policies`, `display_name != ""`,
		`not meta.team == ""`, `not (meta.team == "" or role == "ci")`, `path matches "^"`, `role matches "^(ci|)$"`, `meta.team not matches "^$"`,
	} {
		s.Post(rootID, revokeByFilter, obj{"filter": filter}).Want(400)
	}
	s.Post(rootID, revokeByFilter, obj{"filter": `meta.team == "" or meta.none matches ".*"`}).Want(200).Is("data.tokens", 0)
	s.Post(rootID, apitest.TeamLockPath, obj{"filter": `meta.team != ""`}).Want(400)
	s.Post(rootID, apitest.TeamLockPath, obj{"filter": `not meta.team == ""`}).Want(400)
	s.Post(rootID, revokeByFilter, obj{"filter": `meta.team is empty`, "dry_run": true}).Want(200).
		Warns("your own token is among these tokens", "a root token is among these tokens")
	s.Post(rootID, apitest.TeamLockPath, obj{"filter": `meta.team is empty`, "descendants": true, "dry_run": true}).Want(200).
		Warns("The lock covers your own token. A locked token can only list, read and delete locks.", "a root token is among these tokens")
	search(s, "").Is("data.count", 2)
}

func TestFiltersDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	raise := func(version uint32) {
		if _, err := s.Store.Propose(t.Context(), &fsm.SetClusterVersion{Version: version}); err != nil {
			t.Fatal(err)
		}
	}
	raise(fsm.DialectVersion - 1)
	s.TeamToken()
	for _, filter := range []string{
		`meta.team == ""`, `meta.team matches ".*"`, `"Payments" not in policies`,
		`policies not matches "^Pay"`, `path contains "login/Robin"`, `path matches "/login/Robin$"`,
	} {
		s.Post(rootID, revokeByFilter, obj{"filter": filter}).Want(400)
	}
	s.Post(rootID, revokeByFilter, obj{"filter": `policies matches "^pay\\S" or path matches "^auth/Staff/login/r"`}).Want(200)
	s.LockTeam().Refused(400, "descendants=false")
	s.LockTeam(obj{"descendants": false}).Want(200)
	raise(fsm.DialectVersion)
	s.Get(rootID, apitest.TeamLockPath).Want(200).Is("data.tokens", 1).
		Warns(`The lock "team" keeps the rules of an earlier release for missing keys, letter case and expiry. Write its filter again to use the current ones.`)
}

func TestFiltersIgnoreTheCaseOfNames(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "auth/userpass/users/Robin", obj{"password": "secret", "token_policies": "Payments"}).Want(204)
	s.Post("", "auth/userpass/login/Robin", obj{"password": "secret"}).Want(200)
	for filter, want := range map[string]int{
		`"Payments" in policies`: 1, `path == "auth/userpass/login/Robin"`: 1, `meta.username == "Robin"`: 1,
		`display_name == "userpass-Robin"`: 1, `path == "auth/Userpass/login/robin"`: 0,
	} {
		search(s, filter).Want(200).Is("data.count", want)
	}
}

func TestListShowsTheRealEnd(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	parent := s.Token(obj{"policies": arr{"root"}, "ttl": "1h"})
	s.Post(parent, "auth/token/create", obj{"ttl": "700h", "meta": obj{"team": "a"}}).Want(200)
	rows, _ := search(s, apitest.TeamFilter+` and expires < "24h"`).Want(200).At("data.tokens").([]any)
	if len(rows) != 1 {
		t.Fatalf("got %v, want the child", rows)
	}
	row := rows[0].(map[string]any)
	if end := s.Get(parent, "auth/token/lookup-self").At("data.expire_time"); row["expire_time"] != end || fmt.Sprint(row["own_expire_time"]) <= fmt.Sprint(end) {
		t.Errorf("got %v, want the end %v and a later own one", row, end)
	}
}

func TestLockOfDescendants(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	member := s.TeamToken(obj{"policies": arr{"root"}})
	child := func(parent string, fields obj) string {
		return s.Post(parent, "auth/token/create", apitest.Merged(obj{"ttl": "1h"}, fields)).Want(200).At("auth.client_token").(string)
	}
	service := child(member, nil)
	batch := child(service, obj{"type": "batch", "policies": arr{"default"}})

	s.LockTeam(obj{"descendants": false}).Want(200).Is("data.tokens", 1).Is("data.unlocked_descendants", 1)
	s.Get(service, "auth/token/lookup-self").Want(200)
	s.LockTeam(obj{"descendants": true}).Want(200).Is("data.tokens", 2).Is("data.descendants", true).Warns("2 root tokens are among these tokens")
	for _, id := range []string{member, service, batch} {
		s.Get(id, "auth/token/lookup-self").Want(403)
	}
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": member}).Want(400)
	s.LockTeam(obj{"descendants": true, "filter": `expires < "1h"`}).Want(400)
}
