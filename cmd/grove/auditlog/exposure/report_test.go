package exposure

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type obj = apitest.Obj

const root = apitest.RootID

// theft is a server with two devices, the secrets kv/a and v1/a, and an orphan of a stolen token.
type theft struct {
	*apitest.AuditedServer
	thief string
	query Query
}

func newTheft(t *testing.T) *theft {
	s := &theft{AuditedServer: &apitest.AuditedServer{Trail: audit.New(audit.Config{}), File: t.TempDir() + "/audit.log"}}
	t.Cleanup(s.Trail.Close)
	s.Server = apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.Audit = s.Trail })
	s.RaiseClusterVersion()
	s.Post(root, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	s.Post(root, "sys/mounts/v1", obj{"type": "kv"}).Want(204)
	s.write(root, "a", "u1", "p1")
	s.Post(root, "v1/a", obj{"error": "p1"}).Want(204)
	s.Enable("f", s.File)
	s.Enable("g", s.File)
	stolen := s.TokenWithPolicy(`path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }
		path "kv/data/denied" { capabilities = ["deny"] }`)
	s.query.Source.Tokens = []token.StepID{token.StepIDOf(s.Get(stolen, "auth/token/lookup-self").Text("data.accessor"))}
	s.thief = s.Post(stolen, "auth/token/create-orphan", obj{}).Want(200).Text("auth.client_token")
	return s
}

func (s *theft) write(by, name, user, password string) {
	s.Post(by, "kv/data/"+name, obj{"data": obj{"user": user, "password": password}}).Want(200)
}

func (s *theft) patch(data obj) {
	s.Call("PATCH", root, "kv/data/a", obj{"data": data}, "Content-Type", "application/merge-patch+json").Want(200)
}

func (s *theft) steal(name string)  { s.Get(s.thief, "kv/data/"+name).Want(200) }
func (s *theft) rotate(name string) { s.write(root, name, "u2", "p2") }

func (s *theft) transfer(by, how, from, to string) {
	s.Post(by, "sys/grove/kv/"+how, obj{"from": "kv/" + from, "to": "kv/" + to}).Want(200)
}

func (s *theft) lines() []string {
	text, err := os.ReadFile(s.File)
	if err != nil {
		s.Fatal(err)
	}
	return slices.Collect(strings.Lines(string(text)))
}

func build(t *testing.T, q Query, lines []string) *Report {
	t.Helper()
	r, err := Build(t.Context(), auditlog.FromBytes("f", []byte(strings.Join(lines, ""))), q)
	if err != nil {
		t.Fatal(err)
	}
	r.Files = nil
	return r
}

func states(r *Report) string {
	var all []string
	for _, s := range slices.Concat(r.Secrets, r.Changed) {
		all = append(all, fmt.Sprint(s.Path, " ", s.State))
	}
	return strings.Join(all, ", ")
}

// A built-in engine stands for the plugin, because only the query tells the two apart.
func TestReportListsTheAnswersOfPlugins(t *testing.T) {
	s := newTheft(t)
	s.query.PluginMounts = []string{s.Get(root, "sys/mounts/v1").Text("data.accessor")}
	s.Get(s.thief, "v1/a").Want(200)
	s.Get(s.thief, "v1/missing").Want(404)
	s.List(s.thief, "v1").Want(200)
	s.Get(root, "v1/a").Want(200)
	s.steal("a")
	if got := build(t, s.query, s.lines()).PluginRequests; len(got) != 1 || got[0].Key != "v1/a" || got[0].Requests != 1 {
		t.Errorf("got the requests %+v, want one of v1/a", got)
	}
}

func TestReportHasExactlyTheSecretsThatAreStillKnown(t *testing.T) {
	for _, c := range []struct {
		name, want string
		play       func(s *theft)
	}{
		{"read", "kv/a unchanged, v1/a unchanged", func(s *theft) { s.steal("a"); s.Get(s.thief, "v1/a").Want(200) }},
		{"nothing revealed", "", func(s *theft) {
			s.Get(root, "kv/data/a").Want(200)
			s.Get(s.thief, "kv/data/denied").Want(403)
			s.Get(s.thief, "kv/data/missing").Want(404)
			s.Get(s.thief, "kv/metadata/a").Want(200)
			s.Get(s.thief, "kv/subkeys/a").Want(200)
			s.Post(s.thief, "cubbyhole/own", obj{"a": "b"})
			s.Get(s.thief, "cubbyhole/own").Want(200)
			s.Delete(root, "kv/data/a")
			s.Get(s.thief, "kv/data/a").Want(404)
		}},
		{"equal name in a namespace", "kv/a unchanged, red/kv/a changed", func(s *theft) {
			s.Post(root, "sys/namespaces/red", nil).Want(200)
			s.Post(root, "red/sys/mounts/kv", obj{"type": "kv-v2"})
			s.Post(root, "red/kv/data/a", obj{"data": obj{"password": "r1"}}).Want(200)
			s.steal("a")
			s.Get(s.thief, "red/kv/data/a").Want(200)
			s.Post(root, "red/kv/data/a", obj{"data": obj{"password": "r2"}}).Want(200)
		}},
		{"rotated", "kv/a changed", func(s *theft) { s.steal("a"); s.rotate("a") }},
		{"rotated in version 1", "v1/a changed", func(s *theft) { s.Get(s.thief, "v1/a"); s.Post(root, "v1/a", obj{"error": "p2"}) }},
		{"read again", "kv/a unchanged", func(s *theft) { s.steal("a"); s.rotate("a"); s.steal("a") }},
		{"rolled back", "kv/a unchanged", func(s *theft) { s.steal("a"); s.rotate("a"); s.write(root, "a", "u1", "p1") }},
		{"one field patched", "kv/a partly changed", func(s *theft) { s.steal("a"); s.patch(obj{"user": "u2"}) }},
		{"all fields patched", "kv/a changed", func(s *theft) { s.steal("a"); s.patch(obj{"user": "u2"}); s.patch(obj{"password": 7}) }},
		{"field removed", "kv/a deleted", func(s *theft) { s.steal("a"); s.patch(obj{"user": "u2", "password": nil}) }},
		{"field emptied", "kv/a deleted", func(s *theft) { s.steal("a"); s.write(root, "a", "u2", "") }},
		{"planted field removed", "kv/a changed", func(s *theft) {
			s.steal("a")
			s.Post(s.thief, "kv/data/a", obj{"data": obj{"planted": "x"}}).Want(200)
			s.rotate("a")
		}},
		{"value of another stolen secret", "kv/a partly changed, kv/b unchanged", func(s *theft) {
			s.write(root, "b", "u3", "p2")
			s.steal("a")
			s.steal("b")
			s.rotate("a")
		}},
		{"field with a hashed name rotated", "v1/a changed", func(s *theft) {
			s.Post(root, "v1/a", obj{"api key": "p1"})
			s.Get(s.thief, "v1/a")
			s.Post(root, "v1/a", obj{"api key": "p2"})
		}},
		{"changed by the thief", "kv/a set by the source", func(s *theft) { s.steal("a"); s.write(s.thief, "a", "u2", "p2") }},
		{"deleted", "kv/a deleted", func(s *theft) { s.steal("a"); s.Delete(root, "kv/metadata/a") }},
		{"old version", "kv/a changed", func(s *theft) { s.rotate("a"); s.steal("a?version=1") }},
		{"old version with the password", "kv/a partly changed", func(s *theft) { s.write(root, "a", "u2", "p1"); s.steal("a?version=1") }},
		{"moved twice", "kv/e/b unchanged, kv/a moved", func(s *theft) {
			s.steal("a")
			s.transfer(root, "move", "a", "d/b")
			s.transfer(root, "move", "d/", "e/")
		}},
		{"copy read and deleted", "kv/a unchanged, kv/b deleted", func(s *theft) {
			s.transfer(s.thief, "copy", "a", "b")
			s.steal("b")
			s.Delete(s.thief, "kv/metadata/b")
		}},
		{"copy outlives the rotation", "kv/b unchanged, kv/a changed", func(s *theft) {
			s.steal("a")
			s.transfer(root, "copy", "a", "b")
			s.rotate("a")
		}},
		{"dry run", "kv/a unchanged", func(s *theft) { s.steal("a"); s.transfer(root, "move?dry_run=true", "a", "b") }},
		{"mount moved", "new/a unchanged, kv/a moved", func(s *theft) {
			s.steal("a")
			s.Post(root, "sys/remount", obj{"from": "kv", "to": "new"}).Want(200)
		}},
		{"wrapped and rotated", "kv/a changed", func(s *theft) {
			s.Unwrap(s.thief, s.Wrapped("GET", s.thief, "kv/data/a", nil).Text("wrap_info.token")).Want(200)
			s.rotate("a")
		}},
		{"wrapped by another", "kv/a unchanged", func(s *theft) {
			s.Unwrap(s.thief, s.Wrapped("GET", root, "kv/data/a", nil).Text("wrap_info.token")).Want(200)
		}},
		{"hashed in one direction", "kv/a unknown", func(s *theft) {
			s.Post(root, "sys/mounts/kv/tune", obj{"audit_non_hmac_request_keys": "data"})
			s.steal("a")
			s.write(root, "a", "u1", "p1")
		}},
		{"exported key", "t/keys/k partly changed", func(s *theft) {
			s.Post(root, "sys/mounts/t", obj{"type": "transit"})
			s.Post(root, "t/keys/k", obj{"exportable": true})
			s.Get(s.thief, "t/export/encryption-key/k/1").Want(200)
			s.Post(root, "t/keys/k/rotate", nil)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newTheft(t)
			c.play(s)
			lines := s.lines()
			r := build(t, s.query, lines)
			if got := states(r); got != c.want {
				t.Errorf("got %q, want %q: %+v", got, c.want, r)
			}
			slices.Reverse(lines)
			if again := build(t, s.query, slices.Concat(lines, lines)); !reflect.DeepEqual(again, r) {
				t.Errorf("reversed and repeated: got %+v, want %+v", again, r)
			}
		})
	}
}

func TestReportListsKeysAndChanges(t *testing.T) {
	s := newTheft(t)
	s.Post(s.thief, "sys/mounts/t", obj{"type": "transit"})
	s.Post(s.thief, "t/keys/k", nil)
	s.Post(s.thief, "t/encrypt/k", obj{"plaintext": "YQ=="}).Want(200)
	s.Post(s.thief, "sys/policies/acl/preview", obj{"policy": "#", "dry_run": true}).Want(200) // no change
	s.Post(s.thief, "sys/policies/acl/door", obj{"policy": "#"})
	s.Post(s.thief, "sys/policies/acl/bad", obj{"policy": "nonsense"}).Want(400)
	s.Post(s.thief, "auth/token/roles/create", nil)
	s.Post(s.thief, "identity/group", obj{"name": "admins"})
	s.Post(s.thief, "sys/capabilities-self", obj{"path": "x"})
	s.Delete(s.thief, "sys/audit/g")
	r := build(t, s.query, s.lines())
	var got []string
	for _, c := range r.Changes {
		got = append(got, c.Kind+" "+c.Detail)
	}
	if want := []string{"mount type", "key ", "policy policy", "role ", "group admins: name", "audit "}; !slices.Equal(got, want) {
		t.Errorf("got the changes %q, want %q", got, want)
	}
	if len(r.Keys) != 1 || r.Keys[0].Key != "t/keys/k" || r.Keys[0].Requests != 1 {
		t.Errorf("got the keys %+v, want one use of t/keys/k", r.Keys)
	}
}

func TestRequestWithoutResponseIsUnknown(t *testing.T) {
	s := newTheft(t)
	s.steal("a")
	s.Get(s.thief, "kv/data/denied").Want(403)
	s.Post(s.thief, "sys/policies/acl/door", obj{"policy": "#"})
	r := build(t, s.query, slices.DeleteFunc(s.lines(), func(l string) bool { return strings.Contains(l, `"type":"response"`) }))
	if states(r) != "kv/a unknown" || len(r.Changes) != 1 || r.Changes[0].Certain ||
		!slices.ContainsFunc(r.Gaps, func(g auditlog.Gap) bool { return g.Reason == auditlog.Missing }) {
		t.Errorf("got %+v, want an unknown read, an unknown change and missing records", r)
	}
}

// response returns a record of the token with the ID caller. The source of firstToken is the caller 1.
func response(caller, index int, operation, path, password string) string {
	mount, _, _ := strings.Cut(path, "/")
	return fmt.Sprintf(`{"time":"2027-01-15T08:00:%02d.5Z","auth":{"accessor":"%[2]d","origin":[[{"kind":"unknown"},{"id":"%016[2]x"}]]},`+
		`"request":{"client_id":"c","id":"%[3]d","data":{"password":%[7]q},"kv_version":1,"mount_point":"%[4]s/","mount_type":%[4]q,`+
		`"operation":%[5]q,"path":%[6]q},"response":{"data":{"password":%[7]q},"outcome":{"index":%[3]d,"status":200}},`+
		`"trail":{"sequence":%[3]d},"type":"response"}`+"\n", min(caller, 59), caller, index, mount, operation, path, password)
}

var firstToken = Query{Source: token.Source{Tokens: []token.StepID{1}}}

func TestOtherSecretsAndLateClocks(t *testing.T) {
	const creds = "database/static-creds/app"
	password, secret := response(1, 5, "read", creds, "p1"), response(1, 5, "read", "kv/a", "p1")
	for _, c := range []struct {
		want  string
		lines []string
	}{
		{creds + " unchanged", []string{password, response(2, 6, "read", creds, "p1")}},
		{creds + " changed", []string{password, response(2, 6, "read", creds, "p2")}},
		{creds + " changed", []string{password, response(2, 6, "update", "database/rotate-role/app", "")}},
		{creds + " unchanged", []string{password, response(2, 4, "update", "database/rotate-role/app", "")}},
		{"kv/a unknown", []string{secret, response(2, 6, "update", "kv/a", "p2"), response(2, 7, "update", "sys/storage/raft/snapshot", "")}},
		{"kv/a unknown", []string{secret, response(2, 6, "update", "kv/a", "[9 bytes left out]")}},
		{"sys/storage/raft/snapshot unchanged", []string{response(1, 5, "read", "sys/storage/raft/snapshot", "")}},
		{"pki/root/generate/exported unchanged", []string{response(1, 5, "update", "pki/root/generate/exported", "")}},
		{"sys/wrapping/unwrap unknown", []string{response(1, 5, "update", "sys/wrapping/unwrap", "")}},
	} {
		if r := build(t, firstToken, c.lines); states(r) != c.want || r.NoOrigin.Requests != len(c.lines)-1 {
			t.Errorf("%s: got %+v, want %s and the other requests without an origin", c.lines, r, c.want)
		}
	}
}

func TestRewrittenTimesAreReadOrWarnedOf(t *testing.T) {
	s := newTheft(t)
	s.steal("a")
	text := strings.Join(s.lines(), "")
	rewritten := regexp.MustCompile(`(\d)T(\d\d:[\d:.]+)Z`).ReplaceAllString(text, "$1 $2+0000")
	if got, want := build(t, s.query, []string{rewritten}), build(t, s.query, s.lines()); states(got) != states(want) || len(got.Warnings) > 0 {
		t.Errorf("got %+v, want %+v", got, want)
	}
	r := build(t, s.query, []string{strings.ReplaceAll(text, `,"time":"`, `,"time":"x`)})
	if got := fmt.Sprint(r.Warnings); !strings.Contains(got, "cannot be decoded") || !strings.Contains(got, "no request") {
		t.Errorf("got %s, want warnings of the origins and of the empty report", got)
	}
}

func TestRecordWithoutOriginMatchesByAccessor(t *testing.T) {
	old := strings.Replace(response(1, 5, "read", "kv/a", "p"), "origin", "other", 1)
	if r := build(t, Query{Source: firstToken.Source, Accessors: []string{"1"}}, []string{old}); states(r) != "kv/a unchanged" {
		t.Errorf("got %+v, want kv/a", r)
	}
}

func TestRequestsOfEarlierLoginsAreCounted(t *testing.T) {
	read := strings.Replace(response(1, 5, "read", "kv/a", "p"), `"unknown"`, `"login","path":"auth/a/login"`, 1)
	r := build(t, Query{Source: token.Source{Method: "auth/a", Since: 1}}, []string{read})
	if got := fmt.Sprint(r.Warnings); !strings.Contains(got, "1; an earlier -since") {
		t.Errorf("got %s, want a warning of one request", got)
	}
}

func TestMemoryDoesNotGrowWithUnrelatedRecords(t *testing.T) {
	liveBytes := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	peak := func(records int) (most int) {
		text := bytes.NewBufferString(response(1, 1, "read", "kv/a", "p"))
		for i := range records { // each with its own token and secret, and after a gap
			text.WriteString(response(i+2, 2*i+3, "update", fmt.Sprint("kv/", i), "p"))
		}
		files, before := auditlog.FromBytes("f", text.Bytes()), liveBytes()
		files.Progress = func(done, total int64) {
			if done == total {
				most = max(most, liveBytes()-before)
			}
		}
		if _, err := Build(t.Context(), files, firstToken); err != nil {
			t.Fatal(err)
		}
		return most
	}
	const few, many = 3 * maxCachedOrigins, 12 * maxCachedOrigins
	if a, b := peak(few), peak(many); b-a > 4*(many-few) {
		t.Errorf("%d records take %d bytes and %d take %d, want the same", few, a, many, b)
	}
}

func FuzzBuild(f *testing.F) {
	f.Add(response(1, 5, "read", "kv/a", "p") + response(2, 6, "patch", "kv/a", "q") +
		strings.Replace(response(2, 7, "update", "sys/grove/kv/move", "kv/b/"), `"password"`, `"from":"kv/","to"`, 1))
	f.Fuzz(func(t *testing.T, text string) {
		Build(t.Context(), auditlog.FromBytes("f", []byte(text)), firstToken) // must not panic
	})
}
