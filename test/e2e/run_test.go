package e2e

import (
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

// oddValue has what a shell, a template or a file of variables would change.
const oddValue = "a 'b' \"c\" $HOME ${X} $(id) `id` \\n {{ . }} <&> %s =#ü\r\nsecond\n\nlast"

// job is a script that runs in the background, and whose standard input stays open until finish.
type job struct {
	*exec.Cmd
	c      *cluster
	stdin  io.WriteCloser
	output cmdtest.Buffer
}

func (c *cluster) startJob(p *e2etest.Page, script string) *job {
	c.T.Helper()
	j := &job{Cmd: p.Shell(c.T.Context(), script), c: c}
	j.Stdout, j.Stderr = &j.output, &j.output
	j.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without the terminal of the tests
	var err error
	if j.stdin, err = j.StdinPipe(); err == nil {
		err = j.Start()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		if j.finish(); c.T.Failed() {
			c.T.Logf("%s\nprinted:\n%s", script, &j.output)
		}
	})
	return j
}

// awaitLine waits for a line that contains text, and returns the rest of that line.
func (j *job) awaitLine(text string) (rest string) {
	j.c.T.Helper()
	j.c.Await("the job prints "+text, func() (complete bool) {
		_, rest, _ = strings.Cut(j.output.String(), text)
		rest, _, complete = strings.Cut(rest, "\n")
		return complete
	})
	return strings.TrimSpace(rest)
}

// finish closes the standard input, and returns the exit code.
func (j *job) finish() int {
	j.stdin.Close()
	j.Wait() // the exit code has the result
	return j.ProcessState.ExitCode()
}

func (c *cluster) wantOnlyRootToken() {
	c.T.Helper()
	a := c.AwaitStatus(200, c.Nodes[0], "LIST", "auth/token/accessors", c.Root, nil)
	if keys := a.Body["data"].(map[string]any)["keys"].([]any); len(keys) != 1 {
		c.T.Errorf("got %d tokens, want only the root token", len(keys))
	}
}

// mountDatabase makes database/creds/app issue users of a new PostgreSQL server.
func (c *cluster) mountDatabase(ttl string) *testservices.PostgreSQL {
	db := testservices.NewPostgreSQL(c.T)
	c.Write("sys/mounts/database", map[string]any{"type": "database"})
	c.Write("database/config/db", map[string]any{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "app",
		"connection_url": db.URL("{{username}}", "{{password}}"), "username": db.Username, "password": db.Password,
	})
	c.Write("database/roles/app", map[string]any{
		"db_name": "db", "default_ttl": ttl, "max_ttl": "1h",
		"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`,
	})
	return db
}

func TestRunOutcomes(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	data := map[string]any{"odd": " " + oddValue + "\n", "nul": "a\x00b", "empty": "", "list": []any{1<<53 + 1, "<"}}
	c.Write("sys/mounts/one", map[string]any{"type": "kv"})
	c.Write("sys/mounts/two", map[string]any{"type": "kv-v2"})
	c.Write("one/app", data)
	c.Write("two/data/app", map[string]any{"data": data})
	c.Write("auth/token/roles/ci", map[string]any{"allowed_policies": "default"})
	p.WriteFile("plain", "")
	for _, tc := range []struct {
		script string
		code   int
		output string // all of it if the code is 0, and otherwise a part
	}{
		{`grove run -env=A=one/app#odd -env=B=two/app#odd -- printenv A B`, 0, strings.Repeat(" "+oddValue+"\n\n", 2)},
		{`A=old grove run -env=A=two/app#empty -env=B=two/app#list -- printenv A B`, 0, "\n[9007199254740993,\"<\"]\n"},
		{`echo in | VAULT_WRAP_TTL=1m grove run -policy=default -- sh -c 'cat; echo "$0"' -flag`, 0, "in\n-flag\n"},
		{`grove run -role=ci -- grove token lookup -field=role`, 0, "ci"},
		{`grove run -- grove token revoke -self >/dev/null 2>&1`, 0, ""},
		{`env -u VAULT_ADDR grove run -address=$VAULT_ADDR -- printenv VAULT_ADDR`, 0, c.Nodes[0].URL + "\n"},
		{`GROVE_TOKEN=$VAULT_TOKEN COPY="a $VAULT_TOKEN" grove run -- env | grep -F "$VAULT_TOKEN"`, 1, "variable COPY"},
		{`grove run -- sh -c 'grove token create -ttl=1h; exit 7'`, 7, "token_accessor"},
		{`grove run -- sh -c 'kill -KILL $$'`, 137, ""},
		{`grove run -- absent`, 127, "not found"},
		{`grove run -- ./plain`, 126, "permission denied"},
		{`grove run -env=A=two/app#nul -- true`, 1, "A has a NUL byte"},
		{`grove run -env=A=two/app#absent -- true`, 1, `no value in the field "absent"`},
		{`grove run -env=A=two/absent#odd -- true`, 2, "no value found at two/data/absent"},
		{`grove run -allow= -- true`, 2, "creating the limited token"},
		{`grove run -policy= -- true`, 1, "need a name"},
		{`grove run -ttl=0 -- true`, 1, "at least 3s"},
		{`grove run ls -la`, 1, "Want --"},
	} {
		cmd := p.Shell(t.Context(), tc.script)
		out, _ := cmd.CombinedOutput()
		code, got := cmd.ProcessState.ExitCode(), string(out)
		if code != tc.code || !strings.Contains(got, tc.output) || code == 0 && got != tc.output {
			t.Errorf("%s: got code %d and %q, want %d and %q", tc.script, code, got, tc.code, tc.output)
		}
	}
	for script, want := range map[string]string{"kill -INT $$": "signal: interrupt", "exit 130": "exit status 130"} {
		j := c.startJob(p, "exec grove run -- sh -c '"+script+"'")
		if j.finish(); j.ProcessState.String() != want {
			t.Errorf("%s: got %v, want %s", script, j.ProcessState, want)
		}
	}
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGUSR1} {
		j := c.startJob(p, fmt.Sprintf(`exec grove run -- bash -c 'trap "n=\$((n+1)); echo caught \$n" %d
echo ready; while read -t 0.1; (($? > 128)); do :; done; grove token lookup && exit 9'`, sig))
		j.awaitLine("ready")
		for _, line := range []string{"caught 1", "caught 2"} {
			j.Process.Signal(sig)
			j.awaitLine(line)
		}
		if code := j.finish(); code != 9 {
			t.Errorf("%v: got code %d, want 9 from a command whose token still works", sig, code)
		}
	}
	c.wantOnlyRootToken()
}

func TestRunOnTerminal(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("NO UTIL-LINUX: GROVE RUN IS NOT TESTED ON A TERMINAL")
	}
	e2etest.NeedPrograms(t, "script")
	c := start(t, 1)
	j := c.startJob(c.NewPage(), `exec script -qec 'exec grove run -- sed s/ping/pong/ /dev/tty' /dev/null`)
	io.WriteString(j.stdin, "ping\n")
	j.awaitLine("pong")
	io.WriteString(j.stdin, "\x03")
	if j.Wait(); j.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v after Ctrl-C, want the code 130", j.ProcessState)
	}
	c.wantOnlyRootToken()
}

func TestRunLosesItsToken(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	const command = ` -- sh -c 'echo token: $VAULT_TOKEN; cat'`
	killed := c.startJob(p, "exec grove run -ttl=6s -policy=default"+command)
	capped := c.startJob(p, "exec grove run -explicit-max-ttl=6s"+command)
	revoked := c.startJob(p, "exec grove run -ttl=6s"+command)
	token := killed.awaitLine("token:")
	killed.Process.Kill()
	c.Write("auth/token/revoke", map[string]any{"token": revoked.awaitLine("token:")})
	for _, j := range []*job{capped, revoked} {
		if j.awaitLine("the command keeps running"); j.finish() != 0 {
			t.Errorf("got %v, want the command's own code 0", j.ProcessState)
		}
	}
	c.AwaitStatus(403, c.Nodes[0], "GET", "auth/token/lookup-self", token, nil)
}

// TestRunDatabaseUser lets a command with a spent budget and no rights outlive its first TTL, and end while
// its node, the leader, is down.
func TestRunDatabaseUser(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	db, p, leader := c.mountDatabase("10s"), c.NewPage(), c.AwaitLeader()
	const run = "grove run -env=U=database/creds/app#username -env=P=/database//creds/app#password "
	p.RunScript(run + "-- true\n! " + run + "-env=X=database/creds/app#absent -- true\n")
	if n := db.Roles("v-"); n != 0 {
		t.Errorf("got %d users after a run and a refused run, want none", n)
	}

	c.Write("sys/policies/acl/job", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }
path "database/creds/app" { capabilities = ["read"] }`})
	p.Env = append(p.Env, "VAULT_ADDR="+leader.URL,
		"VAULT_TOKEN="+c.Create(leader, c.Root, map[string]any{"policies": []string{"job"}}))
	const limited = `-deny='*' -budget-requests=1 -- sh -c 'grove token lookup; echo got: $U $P $VAULT_TOKEN; cat; echo done'`
	renewed, long := c.startJob(p, run+"-ttl=10s "+limited), c.startJob(p, run+"-ttl=1h "+limited)
	login, token := strings.Fields(renewed.awaitLine("got:")), strings.Fields(long.awaitLine("got:"))[2]
	unrenewed := c.Create(leader, c.Root, map[string]any{"ttl": "11s"})
	c.AwaitStatus(403, leader, "GET", "auth/token/lookup-self", unrenewed, nil)
	conn, err := db.Login(t.Context(), login[0], login[1])
	if err != nil {
		t.Fatalf("the user does not outlive its first TTL: %v", err)
	}
	conn.Close(t.Context())
	renewed.finish()

	c.Write("auth/token/lookup", map[string]any{"token": token})
	leader.Kill()
	long.stdin.Close()
	long.awaitLine("done")
	c.Restart(leader)
	if code := long.finish(); code != 0 {
		t.Errorf("got code %d, want 0", code)
	}
	c.AwaitStatus(403, leader, "POST", "auth/token/lookup", c.Root, map[string]any{"token": token})
	c.Await("the users are gone", func() bool { return db.Roles("v-") == 0 })
}

func TestRunWithBoundToken(t *testing.T) {
	t.Parallel()
	bin, err := e2etest.Build()
	if err != nil {
		t.Fatal(err)
	}
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	nodes, err := grovetest.New(bin, t.TempDir(), 1, grovetest.Options{CertificateFile: cert, KeyFile: key})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Kill)
	c := &e2etest.Driver{Cluster: nodes, T: t}
	c.Restart(c.Nodes...)
	c.Initialize()
	c.NewPage().RunChecked(fmt.Sprintf(`tls="-address=%s -ca-cert=%s -client-cert=%[2]s -client-key=%s"
VAULT_TOKEN=$(grove token create $tls -bind-certificate -ttl=1h -field=token)
grove run $tls -policy=default -- grove token lookup 2>warnings   # prints: token-run
test ! -s warnings
grove run $tls -- env -u VAULT_CLIENT_CERT -u VAULT_CLIENT_KEY grove token lookup   # refused: 403
child=$(grove run $tls -- printenv VAULT_TOKEN)
VAULT_TOKEN=$child grove token lookup $tls   # refused: 403
`, c.Nodes[0].TLSURL(), cert, key))
}
