package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// recordedPaths returns "type path" for each record in an audit file.
func recordedPaths(t *testing.T, file string) (paths []string) {
	t.Helper()
	if _, err := os.Stat(file); os.IsNotExist(err) {
		return nil
	}
	for _, e := range readAuditLog(t, file) {
		paths = append(paths, e.Type+" "+e.Request.Path)
	}
	return paths
}

// callAPI sends a request and retries while there is no leader.
func callAPI(t *testing.T, addr, token, method, path, body string) (status int, content []byte) {
	t.Helper()
	eventually(t, "an answer of "+path, func() bool {
		r, err := http.NewRequestWithContext(t.Context(), method, addr+"/v1/"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Vault-Token", token)
		a, err := httpClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		if content, err = io.ReadAll(a.Body); err != nil {
			t.Fatal(err)
		}
		status = a.StatusCode
		return status != http.StatusServiceUnavailable && !bytes.Contains(content, []byte(outcomeUnknown))
	})
	return status, content
}

func callStatus(t *testing.T, addr, token, method, path, body string) int {
	t.Helper()
	status, _ := callAPI(t, addr, token, method, path, body)
	return status
}

// fileDevice returns the request body that enables a file device, with more options appended. The
// timeout is long because a busy machine can exceed the default of 2 s.
func fileDevice(file, more string) string {
	return fmt.Sprintf(`{"type":"file","options":{"file_path":%q,"write_timeout":"30s"%s}}`, file, more)
}

// TestAuditOnThreeNodes checks that a device enabled on one node records the next request on every
// node.
func TestAuditOnThreeNodes(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "-dev-nodes=3")
	file := filepath.Join(t.TempDir(), "audit.log")
	do := func(node int, want string, args ...string) {
		t.Helper()
		r := runWithRetry(t, map[string]string{"VAULT_ADDR": s.addrs[node], "VAULT_TOKEN": s.root}, args...)
		if !strings.Contains(r.out+r.errOut, want) {
			t.Fatalf("%v: %+v, want %q", args, r, want)
		}
	}
	do(0, "No audit devices are enabled", "audit", "list")
	do(1, "Success! Enabled the file audit device at: log/", "audit", "enable", "-path=log", "-description=all", "file", "file_path="+file, "write_timeout=30s")
	for i, addr := range s.addrs {
		before := len(recordedPaths(t, file))
		path := fmt.Sprintf("sys/policies/acl/p%d", i)
		if got := callStatus(t, addr, s.root, "PUT", path, `{"policy":"path \"x\" {}"}`); got != http.StatusNoContent {
			t.Fatalf("node %d: %d", i, got)
		}
		got := recordedPaths(t, file)
		if want := []string{"request " + path, "response " + path}; len(got) != before+2 || got[before] != want[0] || got[before+1] != want[1] {
			t.Errorf("node %d: records %v after %d, want %v", i, got, before, want)
		}
	}
	do(2, "log/    file    all", "audit", "list")
	do(2, "file_path", "audit", "list", "-detailed", "-format=json")
	do(2, "already in use", "audit", "enable", "-path=log", "file", "file_path="+file)
	do(0, "sanity check failed", "audit", "enable", "file", "file_path="+filepath.Dir(file))
	do(2, "Success! Disabled audit device (if it was enabled) at: log/", "audit", "disable", "log/")
	before := len(recordedPaths(t, file))
	for _, addr := range s.addrs {
		callStatus(t, addr, s.root, "GET", "auth/token/lookup-self", "")
	}
	if n := len(recordedPaths(t, file)); n != before {
		t.Errorf("%d records after the device was disabled", n-before)
	}
}

// writeSingleNodeConfig writes the configuration of a node that has its data in dir.
func writeSingleNodeConfig(t *testing.T, dir string) string {
	t.Helper()
	config := filepath.Join(dir, "grove.hcl")
	text := fmt.Sprintf("storage \"raft\" {\n path = %q\n node_id = \"n1\"\n}\nlistener \"tcp\" {\n address = \"127.0.0.1:0\"\n cluster_address = \"127.0.0.1:0\"\n tls_disable = true\n}\naudit_directory = %q\nallow_audit_log_prefixing = true\n", filepath.Join(dir, "data"), dir)
	cmdtest.WriteFile(t, config, text+cmdtest.KeysInClear)
	return config
}

// TestRotationUnderLoad rotates the audit file repeatedly under load. Every successful request must
// have exactly two records, also after a restart, and every file the configured mode and prefix.
func TestRotationUnderLoad(t *testing.T) {
	t.Parallel()
	hangup := make(chan os.Signal, 1)
	dir := t.TempDir()
	config := "-config=" + writeSingleNodeConfig(t, dir)
	s := startServer(t, nil, hangup, config)
	addr := "http://" + s.addrs[0]
	root := mustRun(t, addr, "", "operator", "init", "-field=root_token")
	file := filepath.Join(dir, "audit.log")
	if got := callStatus(t, addr, root, "PUT", "sys/audit/f", fileDevice(file, `,"mode":"0640","prefix":"@cee: "`)); got != http.StatusNoContent {
		t.Fatalf("enable: %d", got)
	}
	const rotations = 10
	var served [8][]string
	var done atomic.Bool
	defer done.Store(true)
	var wg sync.WaitGroup
	for i := range served {
		wg.Go(func() {
			for !done.Load() {
				status, id := createToken(t, addr, root)
				if status != http.StatusOK {
					t.Errorf("status %d", status)
					return
				}
				served[i] = append(served[i], id)
			}
		})
	}
	files := []string{file}
	for i := range rotations {
		old := fmt.Sprintf("%s.%d", file, i)
		if err := os.Rename(file, old); err != nil {
			t.Fatal(err)
		}
		files = append(files, old)
		hangup <- syscall.SIGHUP
		eventually(t, "lines in the new file", func() bool { st, err := os.Stat(file); return err == nil && st.Size() > 20_000 })
	}
	done.Store(true)
	wg.Wait()
	s.stopAndWait(t)
	s = startServer(t, nil, nil, config)
	status, id := createToken(t, "http://"+s.addrs[0], root)
	if status != http.StatusOK {
		t.Errorf("status %d after the restart", status)
	}
	served[0] = append(served[0], id)
	records := map[string]int{}
	for _, f := range files {
		if st, err := os.Stat(f); err != nil || st.Mode() != 0o640 {
			t.Errorf("%s: %v, %v, want mode 0640", f, st.Mode(), err)
		}
		content := cmdtest.ReadFile(t, f)
		for line := range strings.Lines(content) {
			var e struct{ Request struct{ ID string } }
			text, ok := strings.CutPrefix(line, "@cee: ")
			if err := json.Unmarshal([]byte(text), &e); err != nil || !ok {
				t.Fatalf("%s has the line %q: %v", f, line, err)
			}
			records[e.Request.ID]++
		}
	}
	all := 0
	for _, ids := range served {
		for _, id := range ids {
			if all++; records[id] != 2 {
				t.Errorf("request %s has %d records, want 2", id, records[id])
			}
		}
	}
	t.Logf("%d requests during %d rotations", all, rotations)
}

// createToken creates a token and returns the status, and the request's ID if it was answered.
func createToken(t *testing.T, addr, token string) (status int, id string) {
	t.Helper()
	begin := time.Now()
	status, content := callAPI(t, addr, token, "POST", "auth/token/create", `{"ttl":"1h"}`)
	if took := time.Since(begin); took > time.Minute {
		t.Errorf("an answer after %s: a device may take 30 s", took)
	}
	var body struct {
		ID string `json:"request_id"`
	}
	if err := json.Unmarshal(content, &body); err != nil {
		t.Fatal(err)
	}
	return status, body.ID
}
