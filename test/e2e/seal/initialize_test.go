package seal

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

const adminPassword = "a password from the environment"

// initializeExample returns the blocks of docs/initialize.md.
func initializeExample(t *testing.T) string {
	return regexp.MustCompile("(?s)```hcl\n(.*?)```").FindStringSubmatch(e2etest.ReadManual(t, "docs/initialize.md"))[1]
}

// logInAsAdmin waits for the cluster, and checks that the administrator's token is the only one.
func (c *cluster) logInAsAdmin() {
	c.T.Helper()
	first := c.Nodes[0]
	c.AwaitStatus(200, first, "GET", "sys/health", "", nil)
	c.Root = c.Expect(200, first, "POST", "auth/userpass/login/amy", "", map[string]any{"password": adminPassword}).Text("auth", "client_token")
	c.AwaitVoters(len(c.Nodes))
	accessors := c.Expect(200, first, "LIST", "auth/token/accessors", c.Root, nil)
	if keys := accessors.Body["data"].(map[string]any)["keys"].([]any); len(keys) != 1 {
		c.T.Errorf("got the tokens %v, want only the administrator's", keys)
	}
	for _, nd := range c.Nodes {
		if _, err := os.Stat(filepath.Join(nd.Data(), "initialize.json")); err == nil {
			c.T.Errorf("%s has kept its progress file", nd.Name)
		}
	}
}

func (c *cluster) countInLogs(text string) (n int) {
	for _, nd := range c.Nodes {
		n += strings.Count(cmdtest.ReadFile(c.T, nd.Log()), text)
	}
	return n
}

func TestInitializeMakesOneCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, initializeExample(t))
	for _, nd := range c.Nodes {
		nd.Env = []string{"INITIAL_ADMIN_PASSWORD=" + adminPassword}
	}
	c.Restart(c.Nodes...)
	c.logInAsAdmin()

	// The founder loses its disk while the other nodes are down.
	c.Kill()
	if err := os.RemoveAll(c.Nodes[0].Data()); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(c.Nodes[0].Log(), 0); err != nil {
		t.Fatal(err)
	}
	c.Restart(c.Nodes[0])
	c.awaitLog(c.Nodes[0], "all nodes in retry_join must answer")
	c.Restart(c.Nodes[1:]...)
	c.AwaitVoters(3)
	if n := c.countInLogs("running the initialize blocks"); n != 0 {
		t.Errorf("got %d further runs of the blocks, want none", n)
	}
}

// TestInitializeContinues stops the founder with a failure and with SIGKILL, and then makes it lose
// the record of its requests.
func TestInitializeContinues(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 1, initializeExample(t), fmt.Sprintf(`
initialize "more" {
  request "methods" { operation = "read", path = "sys/auth" }
  request "exists" { operation = "update", path = "sys/auth/userpass", data = { type = "userpass" }, allow_failure = true }
  request "skipped" { operation = "delete", path = "sys/auth/userpass", when = false }
  request "waits" {
    operation = "update"
    path      = "sys/auth/approle"
    data = { type = "approle", description = { eval_source = "file", eval_type = "string", path = %q } }
  }
  request "refers" {
    operation = "update"
    path      = "sys/auth/approle/tune"
    data = { description = { eval_source = "template", eval_type = "string", template = "{{ .requests.admin.user.data.password | sha256 }}" } }
  }
}`, pipe))
	nd := c.Nodes[0]
	c.Restart(nd)
	c.Await("the node exits", func() bool { return !nd.Running() })
	c.awaitLog(nd, `initialize "admin", request "user": data: password: the environment variable INITIAL_ADMIN_PASSWORD is not set`)
	file := filepath.Join(nd.Data(), "initialize.json")
	withoutHistory := regexp.MustCompile(`,"history":"[^"]*"`).ReplaceAllString(cmdtest.ReadFile(t, file), "")

	nd.Env = []string{"INITIAL_ADMIN_PASSWORD=" + adminPassword}
	c.Restart(nd)
	c.awaitLog(nd, "request=exists") // the next request waits for the pipe
	c.Expect(503, nd, "GET", "sys/health", "", nil)
	c.Expect(503, nd, "POST", "auth/userpass/login/amy", "", map[string]any{"password": adminPassword})
	nd.Kill()
	if n := c.countInLogs("request=method\n"); n != 1 {
		t.Errorf("got %d runs of a request that had succeeded, want 1", n)
	}

	// Enabling the login method a second time would fail.
	for _, err := range []error{os.WriteFile(file, []byte(withoutHistory), 0o600), os.Remove(pipe), os.WriteFile(pipe, nil, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	c.Restart(nd)
	c.logInAsAdmin()
	got := c.Expect(200, nd, "GET", "sys/auth/approle/tune", c.Root, nil).Text("data", "description")
	if want := fmt.Sprintf("%x", sha256.Sum256([]byte(adminPassword))); got != want {
		t.Errorf("got the description %q, want %q", got, want)
	}
	if c.countInLogs(adminPassword) > 0 {
		t.Error("the log has the password")
	}
}
