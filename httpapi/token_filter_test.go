package httpapi

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

const revokeByFilter = "sys/grove/tokens/revoke"

func (s *server) search(filter string) *answer {
	s.Helper()
	return s.get(rootID, "sys/grove/tokens?filter="+url.QueryEscape(filter))
}

func TestUnsetVariableSparesTheRootToken(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	s.teamToken()
	s.search(`meta.team matches ".*"`).want(200).is("data.count", 1)
	s.post(rootID, revokeByFilter, obj{"filter": `meta.team == ""`}).want(200).is("data.tokens", 0)
	for _, filter := range []string{
		`meta.team != ""`, `role == ""`, `entity_id == ""`, `path matches ""`, `"" not in policies`, `display_name != ""`,
		`not meta.team == ""`, `not (meta.team == "" or role == "ci")`, `path matches "^"`, `role matches "^(ci|)$"`, `meta.team not matches "^$"`,
	} {
		s.post(rootID, revokeByFilter, obj{"filter": filter}).want(400)
	}
	s.post(rootID, revokeByFilter, obj{"filter": `meta.team == "" or meta.none matches ".*"`}).want(200).is("data.tokens", 0)
	s.post(rootID, teamLockPath, obj{"filter": `meta.team != ""`}).want(400)
	s.post(rootID, teamLockPath, obj{"filter": `not meta.team == ""`}).want(400)
	s.post(rootID, revokeByFilter, obj{"filter": `meta.team is empty`, "dry_run": true}).want(200).
		warns("your own token is among these tokens", "a root token is among these tokens")
	s.post(rootID, teamLockPath, obj{"filter": `meta.team is empty`, "descendants": true, "dry_run": true}).want(200).
		warns("The filter matches your own token. A locked token can only list, read and delete locks.", "a root token is among these tokens")
	s.search("").is("data.count", 2)
}

func TestFiltersDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	raise := func(version uint32) {
		if _, err := s.store.Propose(t.Context(), &fsm.SetClusterVersion{Version: version}); err != nil {
			t.Fatal(err)
		}
	}
	raise(fsm.DialectVersion - 1)
	s.teamToken()
	for _, filter := range []string{
		`meta.team == ""`, `meta.team matches ".*"`, `"Payments" not in policies`,
		`policies not matches "^Pay"`, `path contains "login/Robin"`, `path matches "/login/Robin$"`,
	} {
		s.post(rootID, revokeByFilter, obj{"filter": filter}).want(400)
	}
	s.post(rootID, revokeByFilter, obj{"filter": `policies matches "^pay\\S" or path matches "^auth/Staff/login/r"`}).want(200)
	s.lockTeam(obj{"descendants": true}).want(400)
	s.lockTeam().want(200)
	raise(fsm.DialectVersion)
	s.get(rootID, teamLockPath).want(200).is("data.tokens", 1).
		warns(`The lock "team" keeps the rules of an earlier release for missing keys, letter case and expiry. Write its filter again to use the current ones.`)
}

func TestFiltersIgnoreTheCaseOfNames(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	s.post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).want(204)
	s.post(rootID, "auth/userpass/users/Robin", obj{"password": "secret", "token_policies": "Payments"}).want(204)
	s.post("", "auth/userpass/login/Robin", obj{"password": "secret"}).want(200)
	for filter, want := range map[string]int{
		`"Payments" in policies`: 1, `path == "auth/userpass/login/Robin"`: 1, `meta.username == "Robin"`: 1,
		`display_name == "userpass-Robin"`: 1, `path == "auth/Userpass/login/robin"`: 0,
	} {
		s.search(filter).want(200).is("data.count", want)
	}
}

func TestListShowsTheRealEnd(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	parent := s.token(obj{"policies": arr{"root"}, "ttl": "1h"})
	s.post(parent, "auth/token/create", obj{"ttl": "700h", "meta": obj{"team": "a"}}).want(200)
	rows, _ := s.search(teamFilter + ` and expires < "24h"`).want(200).at("data.tokens").([]any)
	if len(rows) != 1 {
		t.Fatalf("got %v, want the child", rows)
	}
	row := rows[0].(map[string]any)
	if end := s.get(parent, "auth/token/lookup-self").at("data.expire_time"); row["expire_time"] != end || fmt.Sprint(row["own_expire_time"]) <= fmt.Sprint(end) {
		t.Errorf("got %v, want the end %v and a later own one", row, end)
	}
}

func TestLockOfDescendants(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	member := s.teamToken(obj{"policies": arr{"root"}})
	child := func(parent string, fields obj) string {
		return s.post(parent, "auth/token/create", merged(obj{"ttl": "1h"}, fields)).want(200).at("auth.client_token").(string)
	}
	service := child(member, nil)
	batch := child(service, obj{"type": "batch", "policies": arr{"default"}})

	s.lockTeam().want(200).is("data.tokens", 1).is("data.unlocked_descendants", 1)
	s.get(service, "auth/token/lookup-self").want(200)
	s.lockTeam(obj{"descendants": true}).want(200).is("data.tokens", 2).is("data.descendants", true).warns("2 root tokens are among these tokens")
	for _, id := range []string{member, service, batch} {
		s.get(id, "auth/token/lookup-self").want(403)
	}
	s.post(rootID, "auth/token/revoke-orphan", obj{"token": member}).want(400)
	s.lockTeam(obj{"descendants": true, "filter": `expires < "1h"`}).want(400)
}
