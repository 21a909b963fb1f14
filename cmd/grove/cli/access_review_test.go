package cli

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// reviewedServer is a node with an audit file.
type reviewedServer struct {
	t                *testing.T
	addr, root, file string
}

func newReviewedServer(t *testing.T) *reviewedServer {
	s := newUnauditedServer(t)
	s.enableAudit()
	return s
}

func newUnauditedServer(t *testing.T) *reviewedServer {
	server := startDevServer(t)
	return &reviewedServer{t, server.addrs[0], server.root, filepath.Join(t.TempDir(), "audit.log")}
}

func (s *reviewedServer) enableAudit() {
	s.as(s.root, "audit enable file write_timeout=30s file_path="+s.file)
}

// as runs a command that must succeed, and returns its output.
func (s *reviewedServer) as(token, command string) string {
	s.t.Helper()
	return strings.TrimSpace(mustRun(s.t, s.addr, token, strings.Fields(command)...))
}

// furnish gives a namespace the secret apps/prod/db, a policy that reads it, and users with that policy.
func (s *reviewedServer) furnish(namespace string, users ...string) (tokens []string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "prod.hcl")
	cmdtest.WriteFile(s.t, file, `path "apps/*" { capabilities = ["read"] }
		path "app/*" { capabilities = ["read"] }
		path "auth/token/create*" { capabilities = ["update"] }`)
	in := " -namespace=" + namespace + " "
	s.as(s.root, "secrets enable"+in+"-path=apps kv-v2")
	s.as(s.root, "kv put"+in+"apps/prod/db password=x")
	s.as(s.root, "policy write"+in+"prod "+file)
	s.as(s.root, "auth enable"+in+"userpass")
	for _, name := range users {
		s.as(s.root, "identity add-person"+in+name)
		s.as(s.root, "write"+in+"auth/userpass/users/"+name+" password=pw token_policies=prod")
		tokens = append(tokens, s.as(s.root, "write"+in+"-field=token auth/userpass/login/"+name+" password=pw"))
	}
	return tokens
}

func (s *reviewedServer) decode(command string, into any) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.as(s.root, command+" -format=json")), into); err != nil {
		s.t.Fatal(err)
	}
}

func (s *reviewedServer) wantUses(args string, want ...string) {
	s.t.Helper()
	var r review.Used
	s.decode("access used "+args+" "+s.file, &r)
	var got []string
	for _, u := range r.Uses {
		got = append(got, fmt.Sprintf("%s%s, %s, %s, %d", u.Namespace, u.Name, u.Origin, u.Operation, u.Requests))
	}
	if !slices.Equal(got, want) || r.Index == 0 || r.Period.First.IsZero() {
		s.t.Errorf("%s: got %q with %+v, want %q with a period and an index", args, got, r.Basis, want)
	}
}

func TestAccessUsedCountsEachWayToASecret(t *testing.T) {
	t.Parallel()
	s := newReviewedServer(t)
	tokens := s.furnish("", "amy", "bob")
	amy, bob := tokens[0], tokens[1]
	s.as(amy, "kv get apps/prod/db")
	s.as(amy, "kv get -wrap-ttl=1m apps/prod/db")
	callStatus(t, s.addr, "", "POST", "sys/grove/requests",
		`{"requests":[{"path":"sys/grove/authorize","token":"`+bob+`","body":{"path":"app/orders/8","capability":"read"}}]}`)
	s.as(s.as(amy, "token create -field=token -policy=prod -display-name=bob"), "kv metadata get apps/prod/db")
	mustBeDenied(t, s.addr, bob, "kv", "put", "apps/prod/db", "password=y")
	s.as(s.root, "kv copy -recursive apps/prod/ apps/stage/")
	for _, capability := range []string{"read", "update"} {
		s.as(bob, "write sys/grove/authorize path=app/orders/7 capability="+capability)
	}

	s.wantUses("/apps/prod/db",
		"amy, auth/userpass/login/amy, read, 2", "amy, auth/userpass/login/amy > auth/token/create, read metadata, 1",
		"root, root token, copy from, 1", "root, root token, create, 1")
	s.wantUses("apps/stage/db", "root, root token, copy to, 1")
	s.wantUses("apps/prod/d", "root, root token, copy from, 1") // the record of a folder lists no secrets
	s.wantUses("apps/pro")
	var ofMount, ofFolder review.Used
	if s.decode("access used apps "+s.file, &ofMount); ofMount.Path != "apps/" || len(ofMount.Uses) == 0 {
		t.Errorf("got %+v, want the requests of the whole mount", ofMount)
	}
	if s.decode("access used app/orders "+s.file, &ofFolder); !strings.Contains(fmt.Sprint(ofFolder.Warnings), "final slash") {
		t.Errorf("got %+v, want a warning about the slash of a folder", ofFolder)
	}
	s.wantUses("app/orders/", "bob, auth/userpass/login/bob, check read, 2")
}

func TestReviewFollowsMergesAndNotNames(t *testing.T) {
	t.Parallel()
	s := newReviewedServer(t)
	amy := s.furnish("", "amy")[0]
	s.as(s.root, "auth enable -path=lab userpass")
	s.as(s.root, "write auth/lab/users/al password=pw token_policies=prod")
	s.as(amy, "kv get apps/prod/db")
	s.as(s.as(s.root, "write -field=token auth/lab/login/al password=pw"), "kv get apps/prod/db")
	s.as(s.root, "identity merge lab:al -into=amy")
	s.as(s.root, "identity entity update amy -name==1+1")
	s.as(s.root, "identity entity create amy")
	for range 2 {
		s.as(s.as(s.root, "token create -field=token -policy=prod"), "token lookup")
	}

	s.wantUses("apps/data/prod/db", "=1+1, auth/lab/login/al, read, 1", "=1+1, auth/userpass/login/amy, read, 1",
		"root, root token, create, 1")
	var clients review.Clients
	s.decode("operator usage "+s.file, &clients)
	if want := (review.Count{Entities: 1, NonEntities: 1, Clients: 2}); clients.Total != want {
		t.Errorf("got %+v, want the total %+v", clients, want)
	}
	lines, err := csv.NewReader(strings.NewReader(s.as(s.root, "access used -format=csv apps/prod/db "+s.file))).ReadAll()
	if err != nil || lines[1][2] != "'=1+1" || lines[1][6] != "1" {
		t.Errorf("got %q and %v, want the name as text and the count as a number", lines, err)
	}
}

func TestReviewOfANamespaceHasNobodyFromAbove(t *testing.T) {
	t.Parallel()
	s := newReviewedServer(t)
	for _, team := range []string{"red", "blue"} {
		s.as(s.root, "namespace create "+team)
		s.as(s.furnish(team, team+"-amy")[0], "kv get -namespace="+team+" apps/prod/db")
	}
	s.as(s.as(s.root, "token create -namespace=red -field=token -policy=prod"), "kv get -namespace=red apps/prod/db")

	s.wantUses("-namespace=red apps/prod/db",
		"red/red-amy, red/auth/userpass/login/red-amy, read, 1", "red/token, red/auth/token/create, read, 1")
	s.wantUses("blue/apps/prod/db", "root, root token, create, 1", "blue/blue-amy, blue/auth/userpass/login/blue-amy, read, 1")
	s.wantUses("apps/prod/db")
	var clients review.Clients
	if s.decode("operator usage -namespace=red "+s.file, &clients); clients.Total.Clients != 2 {
		t.Errorf("got %+v, want red's person and red's token", clients)
	}
}

func TestExportOfATeamNamesNoCreatorFromAbove(t *testing.T) {
	t.Parallel()
	s := newReviewedServer(t)
	s.furnish("")
	s.as(s.root, "namespace create red")
	s.furnish("red")
	file := filepath.Join(t.TempDir(), "boss.hcl")
	cmdtest.WriteFile(t, file, `path "red/*" { capabilities = ["read", "update", "sudo"] }`)
	s.as(s.root, "policy write boss "+file)
	s.as(s.root, "write auth/userpass/users/boss password=pw token_policies=boss")
	boss := s.as(s.root, "write -field=token auth/userpass/login/boss password=pw")
	entity := s.as(boss, "token lookup -field=entity_id")
	s.as(s.as(boss, "token create -namespace=red -field=token -policy=prod"), "kv get -namespace=red apps/prod/db")

	for _, command := range []string{
		"access used apps/prod/db " + s.file, "operator usage " + s.file, "access unused " + s.file, "access who apps/prod/db",
	} {
		got := s.as(s.root, command+" -namespace=red -format=json")
		if strings.Contains(got, entity) || strings.Contains(got, "auth/userpass") || strings.Contains(got, "boss") {
			t.Errorf("%s: got %s, want neither the entity nor the login from above", command, got)
		}
	}
	s.wantUses("-namespace=red apps/prod/db", "red/token, red/auth/token/create, read, 1")
	s.wantUses("red/apps/prod/db",
		"root, root token, create, 1", "userpass:boss, auth/userpass/login/boss > red/auth/token/create, read, 1")
}

func TestAccessWhoFollowsPagesAndReportsACut(t *testing.T) {
	t.Parallel()
	pages := []string{
		`{"data":{"holders":[{"kind":"entity","name":"amy\u001b[2J\nforged"}],"next":"a","index":7}}`,
		`{"data":{"holders":[],"next":"b","changed":true}}`,
		`{"data":{"holders":[{"kind":"entity","name":"bob"}],"next":"","unseen":["Batch tokens."]}}`,
	}
	for served, code := range map[int]int{3: 0, 2: 2} {
		server := newFakeServer(t, func(n int, w http.ResponseWriter) {
			if n > served {
				http.Error(w, `{"errors":["start again"]}`, http.StatusBadRequest)
				return
			}
			fmt.Fprint(w, pages[n-1])
		})
		r := runAt(t, server.URL, "access", "who", "apps/prod/db")
		isWhole := strings.Contains(r.out, "bob") && strings.Contains(r.out, "Batch tokens.")
		if r.code != code || isWhole != (code == 0) || !strings.Contains(r.out, `amy\x1b[2J\nforged`) ||
			!strings.Contains(r.errOut, "have changed") {
			t.Errorf("%d pages: got %+v, want the code %d, escaped names and a warning", served, r, code)
		}
	}
}

func TestOffboardingFailsWhileTheAccountKeepsAccess(t *testing.T) {
	t.Parallel()
	const id, other = "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"
	server := newFakeServer(t, respondWith(200, `{"data":{"id":"`+id+`","tokens":1,"other_entities":["`+other+`"]}}`))
	r := runAt(t, server.URL, "identity", "offboard", "-yes", id)
	if r.code != 2 || !strings.Contains(r.out, "Revoked 1 token") || !strings.Contains(r.errOut, other) {
		t.Errorf("got %+v, want the effect, the other entity and the code 2", r)
	}
}
