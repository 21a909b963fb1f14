package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// inspectFile returns the JSON output of `snapshot inspect`.
func inspectFile(t *testing.T, file string) map[string]any {
	t.Helper()
	var out map[string]any
	if err := json.Unmarshal([]byte(mustRun(t, "http://127.0.0.1:1", "", "operator", "raft", "snapshot", "inspect", "-format=json", file)), &out); err != nil {
		t.Fatal(err)
	}
	return out
}

// TestSnapshotCommands saves one cluster's state and restores it on another, through different
// nodes.
func TestSnapshotCommands(t *testing.T) {
	t.Parallel()
	from := startDevServer(t, "-dev-nodes=3")
	to := startDevServer(t, "-dev-nodes=3")
	dir := t.TempDir()
	file, again := filepath.Join(dir, "a.snap"), filepath.Join(dir, "b.snap")
	snap := func(args ...string) []string { return append([]string{"operator", "raft", "snapshot"}, args...) }
	checkData := fillCluster(t, from)
	id := mustRun(t, from.addrs[0], from.root, "token", "create", "-field=token", "-ttl=1h")
	if out := mustRun(t, from.addrs[1], from.root, snap("save", file)...); !strings.Contains(out, "verified") {
		t.Errorf("save: %q", out)
	}
	mustRun(t, from.addrs[1], from.root, "token", "revoke", id)
	mustBeDenied(t, from.addrs[2], id, "token", "lookup")

	before := inspectFile(t, file)
	if before["counts"].(map[string]any)["tokens"].(float64) < 2 || before["live_tokens"].(float64) < 2 {
		t.Errorf("inspect: %v", before)
	}
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": to.addrs[0], "VAULT_TOKEN": to.root}, snap("restore", file)...)
	if r.code != 2 || !strings.Contains(r.errOut, "-force") {
		t.Errorf("a snapshot of another cluster without force: %+v", r)
	}
	r = runWithRetry(t, map[string]string{"VAULT_ADDR": to.addrs[0], "VAULT_TOKEN": to.root}, snap("restore", "-rehearsal", file)...)
	if r.code != 2 || !strings.Contains(r.errOut, "to rehearse it anyway, add -force") {
		t.Errorf("a rehearsal of another cluster without force: %+v", r)
	}
	out := mustRestore(t, to.addrs[1], to.root, from.root, "-force", "-format=json", file).out
	if !strings.Contains(out, before["state_hash"].(string)) || !strings.Contains(out, "WORK AGAIN") {
		t.Errorf("restore: %s", out)
	}
	for _, addr := range to.addrs {
		mustRun(t, addr, id, "token", "lookup")
		mustBeDenied(t, addr, to.root, "token", "lookup")
	}
	mustRun(t, to.addrs[2], from.root, snap("save", again)...)
	if after := inspectFile(t, again); after["state_hash"] != before["state_hash"] || after["cluster_id"] == before["cluster_id"] {
		t.Errorf("after the restore: %v, before %v", after, before)
	}
	checkData(to)
	if r := mustRestore(t, to.addrs[0], from.root, from.root, again); !strings.Contains(r.errOut, "are gone") {
		t.Errorf("a restore with a table says nothing of its consequences: %+v", r)
	}
	checkCorruptFiles(t, to.addrs, from.root, file)
	mustRun(t, to.addrs[0], id, "token", "lookup")
}

// mustRestore repeats a restore that an election has interrupted. An attempt with an unknown outcome
// may have replaced the root token with that of the snapshot.
func mustRestore(t *testing.T, addr, root, rootOfSnapshot string, args ...string) (r result) {
	t.Helper()
	args = append([]string{"operator", "raft", "snapshot", "restore"}, args...)
	mayBeRestored := false
	eventually(t, "a restore", func() bool {
		r = runCLI(t.Context(), map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": root}, "", args...)
		says := func(text string) bool { return strings.Contains(r.errOut, text) }
		switch {
		case r.code == 0:
			return true
		case says(outcomeUnknown), says("has not caught up"):
			mayBeRestored = true
		case says("Code: 403") && mayBeRestored && root != rootOfSnapshot:
			root = rootOfSnapshot
		case !says("Code: 503") && !says("nothing was restored"):
			t.Fatalf("grove %q at %s: code %d\n%s", args, addr, r.code, r.errOut)
		}
		return false
	})
	return r
}

// fillCluster stores data of several kinds, and makes the log longer than that of a new cluster.
// The returned function checks that another cluster has the data, and that its replicas agree.
func fillCluster(t *testing.T, from *testServer) (checkData func(to *testServer)) {
	run := func(args ...string) string { return strings.TrimSpace(mustRun(t, from.addrs[0], from.root, args...)) }
	for range 100 {
		mustIssueToken(t, from.addrs[0], from.root, "auth/token/create", `{"ttl":"1h"}`)
	}
	run("auth", "enable", "userpass")
	run("write", "auth/userpass/users/amy", "password_hash="+cheapHash)
	run("auth", "enable", "approle")
	run("write", "auth/approle/role/r", "token_policies=default")
	role := run("read", "-field=role_id", "auth/approle/role/r/role-id")
	secret := run("write", "-force", "-field=secret_id", "auth/approle/role/r/secret-id")
	run("write", "cubbyhole/a", "b=kept")
	wrapping := run("write", "-wrap-ttl=1h", "-field=wrapping_token", "sys/wrapping/wrap", "a=wrapped")
	return func(to *testServer) {
		for _, addr := range to.addrs {
			mustRun(t, addr, "", "login", "-method=userpass", "-no-store", "username=amy", "password=pw")
			mustRun(t, addr, "", "write", "auth/approle/login", "role_id="+role, "secret_id="+secret)
			if got := mustRun(t, addr, from.root, "read", "-field=b", "cubbyhole/a"); strings.TrimSpace(got) != "kept" {
				t.Errorf("the cubbyhole has %q", got)
			}
		}
		if got := mustRun(t, to.addrs[2], from.root, "unwrap", "-field=a", wrapping); strings.TrimSpace(got) != "wrapped" {
			t.Errorf("unwrapped %q", got)
		}
		mustRun(t, to.addrs[0], from.root, "operator", "check")
	}
}

// checkCorruptFiles checks that the commands and the API reject damaged copies of file.
func checkCorruptFiles(t *testing.T, addrs []string, root, file string) {
	t.Helper()
	b := cmdtest.ReadFile(t, file)
	flipped := []byte(b)
	flipped[len(b)/3] ^= 0x10
	bad := filepath.Join(t.TempDir(), "bad.snap")
	for name, content := range map[string]string{"flipped": string(flipped), "cut": b[:len(b)-3], "longer": b + "x", "large garbage": strings.Repeat("\x00", 33<<20)} {
		cmdtest.WriteFile(t, bad, content)
		for _, command := range []string{"restore", "inspect"} {
			r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": addrs[0], "VAULT_TOKEN": root}, "", "operator", "raft", "snapshot", command, bad)
			if r.code == 0 || !strings.Contains(r.errOut, "corrupt snapshot") {
				t.Errorf("%s of a %s file: %+v", command, name, r)
			}
		}
		for _, addr := range addrs[:2] {
			if status, text := callAPI(t, addr, root, "POST", snapshotPath+"-force", content); status != http.StatusBadRequest || !strings.Contains(string(text), "corrupt snapshot") {
				t.Errorf("a %s file sent to the API: %d %s", name, status, text)
			}
		}
	}
	if status := callStatus(t, addrs[0], "wrong", "POST", snapshotPath+"-force", b); status != http.StatusForbidden {
		t.Errorf("without a token: %d", status)
	}
}

// TestPartialSnapshotIsNotSaved checks that a failed download keeps the old file and leaves no
// temporary file.
func TestPartialSnapshotIsNotSaved(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]func(int, http.ResponseWriter){
		"cut": func(_ int, w http.ResponseWriter) {
			io.WriteString(w, "GROVESNP\x00\x01")
			panic(http.ErrAbortHandler)
		},
		"garbage": respondWith(200, `{"data":{}}`),
		"denied":  respondWith(403, `{"errors":["permission denied"]}`),
	} {
		f := newFakeServer(t, answer)
		dir := t.TempDir()
		file := filepath.Join(dir, "x.snap")
		cmdtest.WriteFile(t, file, "old")
		r := runAt(t, f.URL, "operator", "raft", "snapshot", "save", file)
		if r.code == 0 {
			t.Errorf("%s: saved: %+v", name, r)
		}
		b, err := os.ReadFile(file)
		entries, _ := os.ReadDir(dir)
		if err != nil || string(b) != "old" || len(entries) != 1 {
			t.Errorf("%s: the old file is %q, %v; the folder has %v", name, b, err, entries)
		}
	}
}

// TestInspectNamesAllRows inspects the fixtures of the snapshot format.
func TestInspectNamesAllRows(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"sealing": "keyring:1", "cubbyholes": "cubbyhole_entries:", "leases": " leases:", "restored": "lost_ranges:"} {
		counts := fmt.Sprint(inspectFile(t, "../../../snapshot/testdata/v1-"+name+".snap")["counts"])
		if strings.Contains(counts, "kind_") || !strings.Contains(counts, want) {
			t.Errorf("%s: got %s, want only names, with %q", name, counts, want)
		}
	}
}
