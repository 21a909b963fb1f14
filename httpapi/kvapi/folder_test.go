package kvapi_test

import (
	"strings"
	"testing"
)

func TestRecursiveListOmitsClosedFolders(t *testing.T) {
	s := newServer(t)
	s.write("a", "closed/b", "closed/open/c", "team/d", "team/deep/e", "z")
	id := s.TokenWithPolicy(rule("secret/metadata/*", "list") + rule("secret/metadata/closed/", "deny"))
	s.List(id, "secret/metadata?recursive=true").Want(200).Is("data.keys", arr{"a", "team/d", "team/deep/e", "z"}).
		Warns("the list omits the secrets in folders that this token may not list")
	s.List(id, "secret/metadata?recursive=true&after=a&limit=2").Is("data.keys", arr{"team/d", "team/deep/e"})
	s.List(id, "secret/metadata?after=closed/&limit=1").Is("data.keys", arr{"team/"})
	s.List(id, "secret/metadata?after=z").Want(404)
	s.List(root, "secret/detailed-metadata/team").Is("data.key_info.d.current_version", 1).Is("data.key_info.deep/", obj{})
}

func TestMoveKeepsTheHistory(t *testing.T) {
	s := newServer(t)
	s.Post(root, "sys/mounts/other", obj{"type": "kv-v2"}).Want(204)
	s.write("team", "team/a", "team/a", "team/a", "team/deep/b", "teams/c")
	s.Post(root, "secret/data/team/large", obj{"data": obj{"v": strings.Repeat("x", 5000)}}).Want(200)
	s.Post(root, "secret/metadata/team/a", obj{"custom_metadata": obj{"owner": "o"}}).Want(204)
	s.Post(root, "secret/destroy/team/a", obj{"versions": arr{1}}).Want(204)
	history := s.Get(root, "secret/metadata/team/a").At("data")

	move := obj{"from": "secret/team/", "to": "other/new/", "dry_run": true}
	s.Post(root, "sys/grove/kv/move", move).Want(200).Is("data", obj{"dry_run": true, "keys": arr{"a", "deep/b", "large"}, "secrets": 3, "versions": 5})
	s.List(root, "other/metadata").Want(404)
	delete(move, "dry_run")
	s.Post(root, "sys/grove/kv/move", move).Want(200).Is("data", obj{"dry_run": false, "secrets": 3, "versions": 5})
	s.wantSecrets("team", "teams/c")
	s.Get(root, "other/metadata/new/a").Is("data", history)
	s.Get(root, "other/data/new/a?version=2").Want(200).Is("data.data.name", "team/a")

	s.Post(root, "sys/grove/kv/copy", obj{"from": "other/new/large", "to": "secret/copy"}).Want(200)
	s.Post(root, "sys/grove/kv/delete", obj{"path": "other/", "expect": 3}).Want(200)
	s.Get(root, "secret/data/copy").Is("data.data.v", strings.Repeat("x", 5000))
	if err := s.Store.Leader.Check(); err != nil {
		t.Error(err)
	}
}

func TestMoveNeedsEachRight(t *testing.T) {
	s := newServer(t)
	s.write("from/a", "from/deep/b", "from/deep/b")
	s.Post(root, "secret/delete/from/deep/b", obj{"versions": arr{1}}).Want(204)
	s.Post(root, "secret/metadata/from/a", obj{"max_versions": 3}).Want(204)
	all, move := rule("secret/*", "create", "read", "update", "delete", "list"), obj{"from": "secret/from/", "to": "secret/to/"}
	for restriction, want := range map[string]string{
		rule("secret/metadata/from/", "deny"):      `list on "secret/metadata/from/"`,
		rule("secret/metadata/from/deep/", "deny"): `list on "secret/metadata/from/deep/"`,
		rule("secret/data/from/deep/b", "deny"):    `read on "secret/data/from/deep/b"`,
		rule("secret/metadata/from/a", "delete"):   `read on "secret/metadata/from/a"`,
		rule("secret/metadata/from/a", "read"):     `delete on "secret/metadata/from/a"`,
		rule("secret/undelete/*", "deny"):          `update on "secret/undelete/from/deep/b"`,
		rule("secret/data/to/deep/b", "update"):    `create on "secret/data/to/deep/b"`,
		rule("secret/metadata/to/*", "deny"):       `create on "secret/metadata/to/a"`,
		`path "secret/data/from/*" { capabilities = ["read"]
			denied_parameters = { "version" = [] } }`: `read on "secret/data/from/deep/b"`,
		`path "secret/data/from/a" { capabilities = ["read"]
			min_wrapping_ttl = "1s" }`: `read on "secret/data/from/a"`,
	} {
		s.Post(s.TokenWithPolicy(all+restriction), "sys/grove/kv/move", move).Refused(403, want)
	}
	s.Post(s.TokenWithPolicy(rule("plain/*", "read")), "sys/grove/kv/move", move).Refused(403, "not in a KV mount that this token may use")
	s.Post("", "sys/grove/kv/move", move).Want(403)
	s.wantSecrets("from/a", "from/deep/b")

	// A secret that appears after the check is checked, too.
	id := s.TokenWithPolicy(all + rule("secret/data/from/private", "deny"))
	s.Store.BeforePropose = func() { s.write("from/private") }
	s.Post(id, "sys/grove/kv/move", move).Refused(403, "from/private")
	s.Delete(root, "secret/metadata/from/private").Want(204)
	s.Post(id, "sys/grove/kv/move", move).Want(200)
	s.wantSecrets("to/a", "to/deep/b")
}

func TestCopyInVersion1RespectsParameterConstraints(t *testing.T) {
	s := newServer(t)
	s.Post(root, "plain/from/a", obj{"admin": true}).Want(204)
	id := s.TokenWithPolicy(rule("plain/*", "create", "read", "list") + `path "plain/strict/*" { capabilities = ["create"]
		denied_parameters = { "admin" = [] } }`)
	s.Post(id, "sys/grove/kv/copy", obj{"from": "plain/from/", "to": "plain/strict/"}).Refused(403, `create on "plain/strict/a"`)
	s.Post(id, "sys/grove/kv/copy", obj{"from": "plain/from/", "to": "plain/open/"}).Want(200)
	s.Get(id, "plain/open/a").Is("data", obj{"admin": true})
}

func TestRefusedFolderRequestsChangeNothing(t *testing.T) {
	s := newServer(t)
	s.write("a/1", "a/2", "b/2")
	for _, tc := range []struct {
		route  string
		body   obj
		status int
		want   string
	}{
		{"move", obj{"from": "secret/a/", "to": "secret/b/"}, 409, `"secret/b/2" exists`},
		{"move", obj{"from": "secret/a/", "to": "secret/b/", "dry_run": true}, 409, `"secret/b/2" exists`},
		{"move", obj{"from": "secret/a/", "to": "secret/a/sub/"}, 400, "overlap"},
		{"move", obj{"from": "secret/a/", "to": "secret/c"}, 400, "both be folders"},
		{"move", obj{"from": "secret/a/", "to": "plain/a/"}, 400, "different KV versions"},
		{"move", obj{"from": "secret/a/", "to": "secret/../"}, 400, "empty segment"},
		{"move", obj{"from": "secret/a/", "to": "secret/\x00/"}, 400, "cannot be printed"},
		{"move", obj{"from": "secret/a/", "to": "secret/" + strings.Repeat("n", 2047) + "/"}, 400, "1 to 2048 bytes"},
		{"move", obj{"from": "secret/a/"}, 400, "to is missing"},
		{"delete", obj{"path": "secret/a"}, 404, "a folder ends in a slash"},
		{"delete", obj{"path": "secret/c/"}, 404, "no secret below"},
		{"delete", obj{"path": "secret/"}, 400, "whole mount"},
		{"delete", obj{"path": "secret/a/", "expect": 3}, 409, "2 secrets instead"},
		{"delete", obj{"path": "secret/a/", "dry": true}, 400, "unknown parameters"},
	} {
		s.Post(root, "sys/grove/kv/"+tc.route, tc.body).Refused(tc.status, tc.want)
	}
	s.Post(root, "sys/grove/kv/delete?dry-run", obj{"path": "secret/a/"}).Want(200).Is("data.dry_run", true)
	s.wantSecrets("a/1", "a/2", "b/2")
}

func TestExpectInTheQueryIsNotIgnored(t *testing.T) {
	s := newServer(t)
	s.write("team/a")
	s.Post(root, "sys/grove/kv/delete?expect=9", obj{"path": "secret/team/"}).Refused(400, "belongs in the body")
	s.Post(root, "sys/grove/kv/delete?dry_run=true", obj{"path": "secret/team/"}).Want(200).Is("data.dry_run", true)
	s.wantSecrets("team/a")
}

// OpenBao's command "kv scan" sends a read with scan=true.
func TestScanIsARecursiveList(t *testing.T) {
	s := newServer(t)
	s.write("team/deep/a", "team/closed/b")
	s.Post(root, "plain/team/deep/a", obj{"k": "v"}).Want(204)
	s.Get(root, "plain/team?scan=true").Want(200).Is("data.keys", arr{"deep/a"})
	id := s.TokenWithPolicy(rule("secret/metadata/*", "list") + rule("secret/metadata/team/closed/", "deny"))
	s.Get(id, "secret/metadata/team?scan=true").Want(200).Is("data.keys", arr{"deep/a"})
	s.Get(id, "secret/metadata/team?scan=false").Want(403)
}

// A rival makes the same move between any two reads of the request. The answer must fit the state before
// that move or after it.
func TestMoveJudgesOneState(t *testing.T) {
	s := newServer(t)
	s.write("from/a")
	before, err := s.Store.Replica.Freeze().Thaw()
	if err != nil {
		t.Fatal(err)
	}
	move := obj{"from": "secret/from/", "to": "secret/to/"}
	s.Post(root, "sys/grove/kv/move", move).Want(200)
	after := s.Store.Replica

	move["dry_run"] = true
	for early, isLast := 0, false; !isLast; early++ {
		views := 0
		s.Store.BeforeView = func() {
			if s.Store.Replica = before; views >= early {
				s.Store.Replica = after
			}
			views++
		}
		if r := s.Post(root, "sys/grove/kv/move", move); r.Status != 200 && r.Status != 404 {
			t.Errorf("with the rival's move after %d reads: got status %d, want 200 or 404", early, r.Status)
		}
		isLast = views <= early
	}
}
