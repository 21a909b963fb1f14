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
	s := newReviewedServer(t)
	s.as(s.root, "namespace create red")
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
		s.as(s.root, "write"+in+"auth/approle/login role_id=busy secret_id="+secret)
		parent := s.as(s.root, "token create"+in+"-field=token -role=busy")
		s.as(s.as(parent, "token create"+in+"-field=token"), "token lookup"+in)
		s.as(s.root, "token create"+in+"-policy=prod -display-name=idle")

		var r review.Unused
		s.decode("access unused"+in+s.file, &r)
		var got []string
		for _, h := range r.Holders {
			got = append(got, h.State+" "+h.Kind+" "+h.Name)
		}
		want := []string{
			"unused group idle", "unused entity bob", "unused login_role bob", "unused login_role idle",
			"unused token_role idle", "unused token token-idle", "unused secret_id idle",
		}
		if !slices.Equal(got, want) {
			t.Errorf("namespace %q: got %q, want %q", namespace, got, want)
		}
	}

	lines := strings.SplitAfter(cmdtest.ReadFile(t, s.file), "\n")
	holed := filepath.Join(t.TempDir(), "audit.log")
	cmdtest.WriteFile(t, holed, strings.Join(slices.Delete(lines, 10, 11), ""))
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": s.addr, "VAULT_TOKEN": s.root}, "access", "unused", holed)
	if r.code != 2 || strings.Contains(r.out, "unused") || !strings.Contains(r.out, "\nunknown ") {
		t.Errorf("got %+v, want only unknown holders and the code 2", r)
	}
}
