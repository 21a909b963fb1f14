package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestAccessUnusedListsIdleHoldersUnlessRecordsAreMissing(t *testing.T) {
	t.Parallel()
	s := newUnauditedServer(t)
	s.as(s.root, "namespace create red")
	var requests []func()
	for _, namespace := range []string{"", "red"} {
		in := " -namespace=" + namespace + " "
		s.furnish(namespace, "amy")
		s.as(s.root, "auth enable"+in+"approle")
		for _, name := range []string{"busy", "idle"} {
			s.as(s.root, "identity group create"+in+name+" -policy=prod")
			s.as(s.root, "write"+in+"auth/token/roles/"+name+" allowed_policies=prod")
			s.as(s.root, "write"+in+"auth/approle/role/"+name+" token_policies=prod role_id="+name)
		}
		s.as(s.root, "identity group add"+in+"busy amy")
		s.as(s.root, "identity add-person"+in+"bob -group=idle")
		s.as(s.root, "write"+in+"-f auth/approle/role/idle/secret-id")
		secret := s.as(s.root, "write"+in+"-f -field=secret_id auth/approle/role/busy/secret-id")
		parent := s.as(s.root, "token create"+in+"-field=token -role=busy")
		child := s.as(parent, "token create"+in+"-field=token")
		s.as(s.root, "token create"+in+"-policy=prod -display-name=idle")
		requests = append(requests, func() {
			s.as(s.root, "write"+in+"auth/approle/login role_id=busy secret_id="+secret)
			s.as(s.root, "write"+in+"auth/userpass/login/amy password=pw")
			s.as(child, "token lookup"+in)
		})
	}
	s.enableAudit()
	for i, namespace := range []string{"", "red", "", "red"} { // a review does not change the next one
		requests[i%2]()
		want := []string{
			"unused group idle", "unused entity bob", "unused login_role bob", "unused login_role idle",
			"unused token_role idle", "unused token token-idle", "unused token userpass-amy", "unused secret_id idle",
		}
		if got := s.idleHolders("-namespace=" + namespace + " " + s.file); !slices.Equal(got, want) {
			t.Errorf("namespace %q: got %q, want %q", namespace, got, want)
		}
	}

	lines := strings.SplitAfter(cmdtest.ReadFile(t, s.file), "\n")
	holed := filepath.Join(t.TempDir(), "audit.log")
	cmdtest.WriteFile(t, holed, strings.Join(slices.Delete(lines, 10, 11), ""))
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": s.addr, "VAULT_TOKEN": s.root}, "access", "unused", holed)
	if r.code != 2 || strings.Contains(r.out, "\nunused ") || !strings.Contains(r.out, "\nunknown ") {
		t.Errorf("got %+v, want only unknown holders and the code 2", r)
	}
}

func (s *reviewedServer) idleHolders(args string) (rows []string) {
	s.t.Helper()
	var r review.Unused
	s.decode("access unused "+args, &r)
	for _, h := range r.Holders {
		rows = append(rows, h.State+" "+h.Kind+" "+h.Name)
	}
	return rows
}

func TestTokenThatARequestNamesIsNeverUnused(t *testing.T) {
	t.Parallel()
	s := newUnauditedServer(t)
	amy := s.furnish("", "amy")[0]
	s.as(s.root, "identity group create team -policy=prod")
	s.as(s.root, "identity group add team amy")
	s.as(s.root, "write identity/oidc/key/k allowed_client_ids=*")
	s.as(s.root, "write identity/oidc/role/r key=k")
	s.as(s.root, "namespace create red")
	create := func(name, flags string) string {
		return s.as(s.root, "token create -field=token -orphan -ttl=1h -display-name="+name+" "+flags)
	}
	accessorOf := func(id string) string { return s.as(s.root, "token lookup -field=accessor "+id) }
	key := func(name string) string { return create(name, "-policy=prod") }
	file := filepath.Join(t.TempDir(), "jwt.hcl")
	cmdtest.WriteFile(t, file, `path "identity/oidc/token/r" { capabilities = ["read"] }`)
	s.as(s.root, "policy write jwt "+file)
	key("never")
	requests := []string{
		"token lookup " + amy,
		"token renew " + amy,
		"token lookup " + key("lookup"),
		"token lookup " + s.as(key("parent"), "token create -field=token -type=batch"),
		"token renew " + key("renew"),
		"write sys/capabilities path=app/x token=" + key("capabilities"),
		"write sys/capabilities path=app/x token=" + create("below", "-namespace=red -policy=default"),
		"write sys/grove/oauth2/introspect token=" + key("introspect"),
		"write sys/grove/explain path=app/x capability=read token=" + key("explain"),
		"token lookup -accessor " + accessorOf(key("accessor")),
		"read sys/grove/tokens/" + accessorOf(key("path")) + "/ancestors",
		"write identity/oidc/introspect token=" + s.as(create("jwt", "-policy=jwt"), "read -field=token identity/oidc/token/r"),
	}
	s.enableAudit()
	for _, command := range requests {
		s.as(s.root, command)
	}
	want := []string{
		"unknown token token-accessor", "unknown token token-jwt", "unused token token-never", "unknown token token-path",
	}
	if got := s.idleHolders(s.file); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := s.idleHolders("-namespace=red " + s.file); got != nil {
		t.Errorf("in red: got %q, want no holder", got)
	}

	earlier := filepath.Join(t.TempDir(), "audit.log")
	cmdtest.WriteFile(t, earlier, strings.ReplaceAll(cmdtest.ReadFile(t, s.file), `"subjects":`, `"ignored":`))
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": s.addr, "VAULT_TOKEN": s.root}, "access", "unused", earlier)
	if r.code != 2 || !strings.Contains(r.errOut, "earlier release") {
		t.Errorf("without subjects: got %+v, want the code 2 because of an earlier release", r)
	}
}

func TestHolderThatTheFilesCannotJudgeIsUnknown(t *testing.T) {
	t.Parallel()
	s := newUnauditedServer(t)
	s.furnish("")
	s.as(s.root, "auth enable approle")
	s.as(s.root, "write auth/approle/role/old token_policies=prod")
	s.as(s.root, "write auth/approle/role/checked token_policies=prod")
	secret := s.as(s.root, "write -f -field=secret_id auth/approle/role/checked/secret-id")
	s.enableAudit()
	s.as(s.root, "write auth/approle/role/checked/secret-id/lookup secret_id="+secret)
	s.as(s.root, "write auth/token/roles/new allowed_policies=prod")
	copied := filepath.Join(t.TempDir(), "audit.log")
	cmdtest.WriteFile(t, copied, cmdtest.ReadFile(t, s.file))
	s.as(s.root, "token create -policy=prod -display-name=new")
	s.as(s.root, "identity group create new -policy=prod")
	s.as(s.root, "write identity/entity name=new policies=prod")
	s.as(s.root, "write -f auth/approle/role/old/secret-id")
	want := []string{
		"unknown group new", "unknown entity new", "unknown login_role checked", "unused login_role old",
		"unknown token_role new", "unknown token token-new", "unknown secret_id checked", "unknown secret_id old",
	}
	if got := s.idleHolders(copied); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
