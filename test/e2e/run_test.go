package e2e

import (
	"fmt"
	"io"
	"os/exec"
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

func (c *cluster) countTokens() int {
	c.T.Helper()
	return len(dataOf(c.AwaitStatus(200, c.Nodes[0], "LIST", "auth/token/accessors", c.Root, nil))["keys"].([]any))
}

// wantOnlyRootToken does not wait, because an expiry would hide a missing revocation.
func (c *cluster) wantOnlyRootToken() {
	c.T.Helper()
	if n := c.countTokens(); n != 1 {
		c.T.Errorf("got %d tokens, want only the root token", n)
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
	c.Write("two/data/db", map[string]any{"data": map[string]any{"username": "amy", "API_KEY": "k"}})
	c.Write("one/loader", map[string]any{"LD_PRELOAD": "x.so", "key": "k"})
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
		{`grove run -env-all=A_=two/app -- true`, 1, "A_nul has a NUL byte"},
		{`grove run -env-all=two/db -- printenv username API_KEY`, 0, "amy\nk\n"},
		{`grove run -env-all=DB_=two/db -env-upper -- printenv DB_USERNAME DB_API_KEY`, 0, "amy\nk\n"},
		{`API_KEY=old grove run -env-all=two/db -- true`, 1, "the environment has already"},
		{`grove run -env-all=one/loader -- echo started`, 1, `would set "LD_PRELOAD"`},
		{`grove run -env-all=one/loader -env=LIBRARY=one/loader#LD_PRELOAD -- printenv LIBRARY key`, 0, "x.so\nk\n"},
		{`grove run -env-all=two/ -- true`, 1, "ends in a slash"},
		{`grove run -env-upper -- true`, 1, "only to -env-all"},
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

func TestRunLosesItsToken(t *testing.T) {
	t.Parallel()
	c, skip := startWithFastForward(t)
	p := c.NewPage()
	const command = ` -- sh -c 'echo token: $VAULT_TOKEN; cat'`
	killed := c.startJob(p, "exec grove run -policy=default -ttl="+renewedTTL.String()+command)
	capped := c.startJob(p, "exec grove run -explicit-max-ttl=15s"+command)
	revoked := c.startJob(p, "exec grove run -ttl="+renewedTTL.String()+command)
	token := killed.awaitLine("token:")
	killed.Process.Kill()
	c.Write("auth/token/revoke", map[string]any{"token": revoked.awaitLine("token:")})
	for _, j := range []*job{capped, revoked} {
		if j.awaitLine("the command keeps running"); j.finish() != 0 {
			t.Errorf("got %v, want the command's own code 0", j.ProcessState)
		}
	}
	skip(renewedTTL)
	c.AwaitStatus(403, c.Nodes[0], "GET", "auth/token/lookup-self", token, nil)
}

// TestRunDatabaseUser renews the user of a command with a spent budget and no rights. Another command ends
// while its node, the leader, is down.
func TestRunDatabaseUser(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	db, p, leader := c.mountDatabase(renewedTTL.String()), c.NewPage(), c.AwaitLeader()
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
	renewed, long := c.startJob(p, run+"-ttl="+renewedTTL.String()+" "+limited), c.startJob(p, run+"-ttl=1h "+limited)
	login, token := strings.Fields(renewed.awaitLine("got:")), strings.Fields(long.awaitLine("got:"))[2]
	validUntil := func() int {
		return db.Count("SELECT extract(epoch FROM rolvaliduntil)::bigint FROM pg_roles WHERE rolname = $1", login[0])
	}
	first := validUntil()
	c.awaitRenewals(3) // both users, and one run token
	c.Await("PostgreSQL extends the user", func() bool { return validUntil() > first })
	conn, err := db.Login(t.Context(), login[0], login[1])
	if err != nil {
		t.Fatalf("the renewed user cannot log in: %v", err)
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

func TestRunPolicyCutsIdentityPolicies(t *testing.T) {
	t.Parallel()
	start(t, 1).NewPage().RunChecked(`grove secrets enable -path=kv kv
for name in own team other later; do
  grove kv put kv/$name v=$name-value
  echo "path \"kv/$name\" { capabilities = [\"read\"] }
  path \"auth/token/create*\" { capabilities = [\"update\"] }" | grove policy write $name -
done
grove auth enable userpass
grove write auth/userpass/users/amy password=long-enough-4711 token_policies=own
grove write auth/token/roles/ci allowed_policies=own
root=$VAULT_TOKEN
VAULT_TOKEN=$(grove write -field=token auth/userpass/login/amy password=long-enough-4711)
entity=$(grove token lookup -field=entity_id)
VAULT_TOKEN=$root grove write identity/group name=team policies=team,other member_entity_ids=$entity
for role in -ttl=1m -role=ci; do
grove run $role -- grove read kv/team   # prints: team-value
grove run $role -policy=own -- grove read kv/own   # prints: own-value
grove run $role -policy=own -- grove read kv/team   # refused: permission denied
grove run $role -policy=Team -- grove read kv/team   # prints: team-value
grove run $role -policy=team -- grove read kv/own   # refused: permission denied
grove run $role -policy=team -- grove read kv/other   # refused: permission denied
grove run $role -policy=team -- grove run -- grove read kv/team   # prints: team-value
grove run $role -policy=own -- grove run -- grove read kv/team   # refused: permission denied
grove run $role -policy=own -- grove run -role=ci -- grove read kv/team   # refused: permission denied
grove run $role -policy=own -- grove run -policy=team -- true   # refused: subset
grove run $role -policy=default -env=V=kv/team#v -- printenv V   # prints: team-value
grove run $role -policy=later -- true   # refused: subset
done
grant="GROVE_TOKEN=$root grove write identity/entity/id/$entity policies=later"
grove run -policy=own -policy=team -- sh -c "$grant && grove read kv/later"   # refused: permission denied
grove read kv/later   # prints: later-value
grove token create -max-depth=1 -field=token >one
grove token create -max-depth=2 -field=token >two
VAULT_TOKEN=$(cat one) grove run -- grove read kv/own   # prints: own-value
VAULT_TOKEN=$(cat two) grove run -policy=team -- grove read kv/team   # prints: team-value
VAULT_TOKEN=$root grove write auth/token/create scope=own   # refused: root token cannot have a scope
grove write auth/token/create scope=   # refused: want 1 to 64 policies
`)
}

func TestRunPolicyLeavesTokenRolesTheirPolicies(t *testing.T) {
	t.Parallel()
	start(t, 1).NewPage().RunChecked(runLoginSetup + `echo 'path "auth/token/create*" { capabilities = ["update"] }' | grove policy write ci -
grove write auth/token/roles/deploy allowed_policies=reader orphan=true
grove auth enable approle
grove write auth/approle/role/ci role_id=ci token_policies=ci
secret=$(grove write -f -field=secret_id auth/approle/role/ci/secret-id)
VAULT_TOKEN=$(grove write -field=token auth/approle/login role_id=ci secret_id=$secret)
VAULT_TOKEN=$(grove run -policy=ci -- grove token create -role=deploy -field=token)
grove read kv/app   # prints: sk-4711
`)
}

func TestRunRefusesRoleWithAnotherLifetime(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	c.NewPage().RunChecked(`echo 'path "auth/token/create*" { capabilities = ["update"] }' | grove policy write ci -
role() { grove write auth/token/roles/$1 allowed_policies=ci "${@:2}"; }
role daily token_period=24h
role lonely token_period=24h orphan=true
role bare token_no_default_policy=true
role fixed renewable=false
role batch token_type=batch orphan=true renewable=false
role capped token_explicit_max_ttl=10m
role brisk token_period=30s
role orphan orphan=true
VAULT_TOKEN=$(grove token create -policy=ci -field=token)
grove run -role=daily -- touch started   # refused: would leave one for 24h
grove run -role=lonely -- touch started   # refused: would leave one for 24h
grove run -role=bare -- touch started   # refused: policy default
grove run -role=fixed -- touch started   # refused: not renewable
grove run -role=batch -- touch started   # refused: batch tokens
grove run -role=capped -ttl=1h -- touch started   # refused: lower -ttl
grove run -role=capped -explicit-max-ttl=1h -- touch started   # refused: lower -explicit-max-ttl
test ! -e started
for flags in "daily -ttl=24h" capped "capped -ttl=1h -explicit-max-ttl=5m" "brisk -ttl=5m" orphan; do
  grove run -role=$flags -- true
done
test "$(VAULT_TOKEN=` + c.Root + ` grove list -format=json auth/token/accessors | grep -c '"')" = 2
`)
}

func TestCommandOfARunCannotExtendItsToken(t *testing.T) {
	t.Parallel()
	start(t, 1).NewPage().RunChecked(`grove write auth/token/roles/bare allowed_policies=default orphan=true
for flag in -ttl=1m -role=bare; do
left=$(grove run $flag -- sh -c 'grove token renew -increment=24h >/dev/null 2>&1 && grove token lookup -field=ttl')
test "$left" -le 60
done
`)
}

func TestRunThroughCachingAgent(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	p.RunScript(`echo 'path "auth/token/create" { capabilities = ["update"] }' | grove policy write ci -
grove auth enable approle
grove write auth/approle/role/ci token_policies=ci role_id=ci
echo ci >role-id
grove write -f -field=secret_id auth/approle/role/ci/secret-id >secret-id
`)
	p.WriteFile("agent.hcl", `auto_auth {
  method "approle" { config = { role_id_file_path = "role-id", secret_id_file_path = "secret-id" } }
  sink "file" { config = { path = "token" } }
}
cache {}
api_proxy { use_auto_auth_token = true }
listener "unix" { address = "agent.sock", tls_disable = true }`)
	agent := c.startJob(p, "exec grove agent -config=agent.hcl")
	defer agent.Process.Kill()
	p.RunScript("until test -s token -a -S agent.sock; do sleep 0.1; done\n")
	run := func(ttl string) *job {
		return c.startJob(p, "VAULT_TOKEN= VAULT_AGENT_ADDR=unix://agent.sock exec grove run -ttl="+ttl+
			` -- sh -c 'echo got: $VAULT_TOKEN; cat'`)
	}
	killed := run("10s")
	first := killed.awaitLine("got:")
	if first == run("10s").awaitLine("got:") {
		t.Fatal("two runs share a token")
	}
	killed.Process.Kill()
	lasting := run("1h").awaitLine("got:")
	c.AwaitStatus(403, c.Nodes[0], "GET", "auth/token/lookup-self", first, nil)
	c.Expect(200, c.Nodes[0], "GET", "auth/token/lookup-self", lasting, nil)
}
