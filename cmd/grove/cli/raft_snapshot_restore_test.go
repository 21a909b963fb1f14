package cli

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestRestoreAfterAnIncident previews and restores a backup from before a revocation, a lock, the
// deletion of a client and the retirement of a signing key.
func TestRestoreAfterAnIncident(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	addr, file := s.addrs[0], filepath.Join(t.TempDir(), "backup.snap")
	run := func(command string, args ...string) string {
		return strings.TrimSpace(mustRun(t, addr, s.root, append(strings.Fields(command), args...)...))
	}
	publishedKeys := func() string {
		_, keys := callAPI(t, addr, "", "GET", "identity/oidc/.well-known/keys", "")
		return string(keys)
	}
	revoked := run("token create -policy=default -field=token")
	accessor := run("token lookup -field=accessor", revoked)
	locked := run("token create -policy=default -metadata=team=a -field=token")
	run("write identity/oidc/key/main algorithm=ES256")
	run("auth enable approle")
	run("write auth/approle/role/shop token_policies=default")
	run("operator raft snapshot save", file)
	run("token revoke", revoked)
	run("token lock team-a", `-filter=meta.team == "a"`)
	run("write identity/oidc/key/main/rotate verification_ttl=0")
	run("delete auth/approle/role/shop")
	keys := publishedKeys()
	_, metrics := callAPI(t, addr, s.root, "GET", "sys/metrics?format=prometheus", "")
	for _, want := range []string{"\ngrove_backup_age_seconds ", `grove_certificate_expiry_timestamp_seconds{certificate="node"}`} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %q", want)
		}
	}

	wantReport := func(out string) {
		t.Helper()
		for _, want := range []string{`work again(?s:.*)` + accessor, `approle/role +returns +auth/approle/role/shop`, `lock +kept +team-a`, `signing_key +kept +main`} {
			if !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("no %s in:\n%s", want, out)
			}
		}
	}
	wantReport(run("operator raft snapshot restore -revive-credentials -dry-run", file))
	content := cmdtest.ReadFile(t, file)
	for query, want := range map[string]int{
		"?dry_run": http.StatusOK, "-force?dry-run=1": http.StatusOK, "?dry_run=maybe": http.StatusBadRequest,
		"-rehearsal?dry_run": http.StatusOK, "-force?rehearsal=true": http.StatusBadRequest,
	} {
		if status := callStatus(t, addr, s.root, "POST", snapshotPath+query, content); status != want {
			t.Errorf("%s: status %d, want %d", query, status, want)
		}
	}
	if status := callStatus(t, addr, s.root, "POST", snapshotPath+"?dry_run=true", content[:len(content)/2]); status != http.StatusBadRequest {
		t.Errorf("a dry run with half of the file: status %d, want 400", status)
	}
	mustBeDenied(t, addr, revoked, "token", "lookup")

	wantReport(run("operator raft snapshot restore -revive-credentials", file))
	mustRun(t, addr, revoked, "token", "lookup")
	if status := callStatus(t, addr, locked, "GET", "auth/token/lookup-self", ""); status != http.StatusForbidden {
		t.Errorf("the locked token gets %d after the restore, want 403", status)
	}
	if got := publishedKeys(); got != keys {
		t.Errorf("published keys after the restore: %s, want %s", got, keys)
	}
}
