package cli

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// auditLog holds the decoded records of an audit file.
type auditLog []struct {
	Type string
	Auth struct {
		Accessor string
		Metadata map[string]string
	}
	Request struct {
		ID, Path string
		Data     map[string]any
	}
}

func readAuditLog(t *testing.T, file string) (out auditLog) {
	t.Helper()
	content := cmdtest.ReadFile(t, file)
	for line := range strings.Lines(content) {
		if !strings.HasSuffix(line, "\n") {
			break // incomplete last line
		}
		out = append(out, auditLog{{}}...)
		if err := json.Unmarshal([]byte(line), &out[len(out)-1]); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
	}
	return out
}

// deaths returns "reason path" for each ended token of a test case. It skips duplicate records,
// which occur when a node takes over from a slow recorder.
func (tr auditLog) deaths(which string) (out []string) {
	paths := map[string]string{}
	for _, e := range tr {
		if e.Type == "request" && e.Request.ID != "" {
			paths[e.Request.ID] = e.Request.Path
		}
	}
	seen := map[string]bool{}
	for _, e := range tr {
		if e.Type == "death" && e.Auth.Metadata["case"] == which && !seen[e.Auth.Accessor] {
			seen[e.Auth.Accessor] = true
			out = append(out, strings.TrimSpace(fmt.Sprint(e.Request.Data["reason"], " ", paths[e.Request.ID])))
		}
	}
	return out
}

// mustIssueToken sends a request and returns the token and the accessor of the answer.
func mustIssueToken(t *testing.T, addr, token, path, body string) (id, accessor string) {
	t.Helper()
	status, content := callAPI(t, addr, token, "POST", path, body)
	var out struct {
		Auth struct {
			ClientToken string `json:"client_token"`
			Accessor    string
		}
	}
	if err := json.Unmarshal(content, &out); err != nil || out.Auth.ClientToken == "" {
		t.Fatalf("%s: %d, %v", path, status, err)
	}
	return out.Auth.ClientToken, out.Auth.Accessor
}

// TestEndedTokensAreAudited checks that each token of a revoked or expired tree gets an audit
// record with the reason and the request.
func TestEndedTokensAreAudited(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "-dev-nodes=3")
	file := filepath.Join(t.TempDir(), "audit.log")
	do := func(method, token, path, body string) {
		t.Helper()
		if got := callStatus(t, s.addrs[1], token, method, path, body); got >= 300 {
			t.Fatalf("%s %s: %d", method, path, got)
		}
	}
	do("PUT", s.root, "sys/audit/f", fileDevice(file, ""))
	for _, mount := range []string{"one", "two", "three"} {
		do("POST", s.root, "sys/auth/"+mount, `{"type":"userpass"}`)
		do("POST", s.root, "auth/"+mount+"/users/amy", `{"password_hash":"`+cheapHash+`","token_policies":"root-like"}`)
	}
	do("PUT", s.root, "sys/policies/acl/root-like", `{"policy":"path \"*\" { capabilities = [\"create\",\"read\",\"update\",\"delete\",\"list\",\"sudo\"] }"}`)
	for _, c := range []struct {
		name string
		kill func(id, accessor string)
		want string
		n    int
		by   string // the mount that the parent logs in at; "": a plain token
	}{
		{"revoke", func(id, _ string) { do("POST", s.root, "auth/token/revoke", `{"token":"`+id+`"}`) }, "revoked auth/token/revoke", 3, ""},
		{"self", func(id, _ string) { do("POST", id, "auth/token/revoke-self", "") }, "revoked auth/token/revoke-self", 3, ""},
		{"accessor", func(_, a string) { do("POST", s.root, "auth/token/revoke-accessor", `{"accessor":"`+a+`"}`) }, "revoked auth/token/revoke-accessor", 3, ""},
		{"orphan", func(id, _ string) { do("POST", s.root, "auth/token/revoke-orphan", `{"token":"`+id+`"}`) }, "revoked auth/token/revoke-orphan", 1, ""},
		{"prefix", func(_, _ string) { do("PUT", s.root, "sys/leases/revoke-prefix/auth/one", "") }, "revoked sys/leases/revoke-prefix/auth/one", 2, "one"},
		{"force", func(_, _ string) { do("PUT", s.root, "sys/leases/revoke-force/auth/two", "") }, "revoked sys/leases/revoke-force/auth/two", 2, "two"},
		{"disable", func(_, _ string) { do("DELETE", s.root, "sys/auth/three", "") }, "revoked sys/auth/three", 2, "three"},
		// Shorten the TTL only now, because creating the children takes time.
		{"the parent's end", func(id, _ string) {
			do("POST", s.root, "auth/token/renew", `{"token":"`+id+`","increment":"1s"}`)
		}, "expired", 3, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var id, accessor string
			if c.by == "" {
				id, accessor = mustIssueToken(t, s.addrs[0], s.root, "auth/token/create", fmt.Sprintf(`{"policies":"root-like","ttl":"1h","meta":{"case":%q}}`, c.name))
			} else { // the parent has the login's metadata and is not counted
				id, accessor = mustIssueToken(t, s.addrs[0], "", "auth/"+c.by+"/login/amy", `{"password":"pw"}`)
			}
			for range 2 {
				mustIssueToken(t, s.addrs[2], id, "auth/token/create", fmt.Sprintf(`{"policies":"default","ttl":"1h","meta":{"case":%q}}`, c.name))
			}
			c.kill(id, accessor)
			var got []string
			eventually(t, "the records", func() bool { got = readAuditLog(t, file).deaths(c.name); return len(got) >= c.n })
			if want := strings.Repeat(","+c.want, c.n)[1:]; strings.Join(got, ",") != want {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}
