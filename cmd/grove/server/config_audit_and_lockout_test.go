package server

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
)

func TestSecurityBlocksOnNewNode(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"audit": [{"file": {"a": {"options": {"file_path": "stdout", "log_raw": true}}}}]}`: "<nil>",
		`audit "file" {}`:     "needs a type and a path",
		`audit "file" "a" {}`: `"file_path" is required`,
		`audit "file" "a" { options { file_path = "." } }`: "unable to open",
		`user_lockout "jwt" {}`:                            "want one of all",
		`user_lockout "all" { lockout_threshold = -1 }`:    "negative",
		`seal "shamir" {}`:                                 "<nil>",
		`seal "awskms" { disabled = "true" }`:              "<nil>",
		`seal "awskms" {}`:                                 `b.hcl:1:1: seal "awskms": kms_key_id is required`,
	} {
		dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage, "b.hcl": text})
		c, _, err := loadConfig([]string{dir}, cmdtest.Env(map[string]string{"GROVE_RAFT_PATH": dir}))
		if err == nil {
			err = c.checkProtections()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestSecurityBlocksAcrossRestarts(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	port, err := freeport.Get(3)
	must(err)
	dir := t.TempDir()
	var in *instance
	restart := func(blocks string) {
		if in != nil {
			must(in.stop())
		}
		c := &config{Listeners: []listenerBlock{{Address: fmt.Sprintf("127.0.0.1:%d", port), TLS: tlsBlock{Disable: true}}}, Storage: &storageBlock{Path: dir + "/data"}}
		_, err := c.parse(strings.ReplaceAll(blocks, "DIR", dir))
		must(err)
		must(c.checkProtections())
		n, err := c.nodeConfig(hclog.NewNullLogger())
		must(err)
		in, err = startNode(*n)
		must(err)
	}
	var root struct {
		Token string `json:"root_token"`
	}
	call := func(method, path, body string, status int, want string) []byte {
		t.Helper()
		r, w := httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("X-Vault-Token", root.Token)
		in.servers[0].Handler.ServeHTTP(w, r)
		if w.Code != status || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s %s: got %d %s, want %d %s", method, path, w.Code, w.Body, status, want)
		}
		return w.Body.Bytes()
	}

	restart(`audit "file" "a" { options { file_path = "DIR/first" } }`)
	must(json.Unmarshal(call("PUT", "sys/init", `{"secret_shares":1,"secret_threshold":1}`, 200, ""), &root))
	call("POST", "sys/auth/old", `{"type":"userpass"}`, 204, "")
	call("DELETE", "sys/audit/a", "", 400, "declared in the configuration")

	restart(`audit "file" "a" { options { file_path = "DIR/second" } }
		user_lockout "userpass" { lockout_threshold = "1", disable_lockout = false }
		user_lockout "all" { lockout_threshold = 9, lockout_duration = "1h", disable_lockout = true }`)
	call("POST", "auth/old/login/amy", `{"password":"x"}`, 400, "invalid username")
	call("POST", "auth/old/login/amy", `{"password":"x"}`, 403, "")
	call("GET", "sys/audit", "", 200, "/second")
	call("POST", "sys/auth/new", `{"type":"approle","config":{"user_lockout_config":{"lockout_disable":false}}}`, 204, "")
	call("GET", "sys/auth/new/tune", "", 200, `"user_lockout_disable":false,"user_lockout_duration":3600,"user_lockout_threshold":9`)

	restart(`seal "awskms" {}`)
	call("DELETE", "sys/audit/a", "", 204, "")
	call("GET", "sys/audit", "", 200, `"data":{}`)
	must(in.stop())
	for _, want := range []struct {
		file, path string
		records    int
	}{{"/first", "sys/auth/old", 2}, {"/second", "auth/old/login/amy", 4}} {
		if log, _ := os.ReadFile(dir + want.file); strings.Count(string(log), `"path":"`+want.path) != want.records {
			t.Errorf("got %s, want %+v", log, want)
		}
	}
}
