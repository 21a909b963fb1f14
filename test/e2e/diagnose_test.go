package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/testservices"
	"github.com/tokengrove/grove/test/transittest"
)

const staticSeal = `seal "static" {
  current_key_id = "1"
  current_key    = "8f1c0d5e7a3b49c2a6e4f0b1d2c3958471625344a5b6c7d8e9f00112233445ab"
}
`

// operator follows the advice of `grove operator diagnose` in a shell.
type operator struct {
	*cluster
	shell *e2etest.Page
	flags string // of the diagnosis
	// systemctl stands in for the service manager, by verb.
	systemctl map[string]func()
}

func newOperator(c *cluster) *operator {
	return &operator{cluster: c, shell: c.NewPage(), systemctl: map[string]func(){}}
}

func (o *operator) run(script string) { o.T.Helper(); o.shell.RunScript(script + "\n") }

func (o *operator) diagnose() (r diagnosis.Report) {
	o.T.Helper()
	out := o.shell.RunScript("grove operator diagnose -format=json " + o.flags + " 2>/dev/null || true\n")
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		o.T.Fatalf("%v: %s", err, out)
	}
	return r
}

func withProblem(text string) func(diagnosis.Finding) bool {
	return func(f diagnosis.Finding) bool { return strings.Contains(f.Problem, text) }
}

// awaitFinding returns the finding whose problem contains a text.
func (o *operator) awaitFinding(text string) (found diagnosis.Finding) {
	o.T.Helper()
	o.T.Log("waiting for the finding", text)
	o.Await("the finding "+text, func() bool {
		all := o.diagnose().Findings
		i := slices.IndexFunc(all, withProblem(text))
		if i >= 0 {
			found = all[i]
		}
		return i >= 0
	})
	return found
}

// mend waits for a finding, runs the script repair and then the finding's commands, and waits until a complete
// check lacks it. replacements are pairs of a word in the commands and its value.
func (o *operator) mend(text, repair string, replacements ...string) {
	o.T.Helper()
	f := o.awaitFinding(text)
	o.run(repair)
	for _, command := range f.Commands {
		if rest, ok := strings.CutPrefix(command, "sudo systemctl "); ok {
			o.systemctl[strings.TrimSuffix(rest, " grove")]()
		} else if command != diagnosis.LogCommand {
			o.run(strings.NewReplacer(replacements...).Replace(command))
		}
	}
	o.awaitEnd(text)
}

// awaitEnd waits until a complete diagnosis lacks a finding.
func (o *operator) awaitEnd(text string) {
	o.T.Helper()
	o.Await("the end of the finding "+text, func() bool {
		r := o.diagnose()
		return len(r.Incomplete()) == 0 && !slices.ContainsFunc(r.Findings, withProblem(text))
	})
}

func TestDiagnoseAdviceMendsTheState(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1, "allow_audit_log_raw = true"))
	node, dir := o.Nodes[0], o.shell.Dir
	o.systemctl["reload"] = func() { node.Signal(syscall.SIGHUP) }
	o.WantOutput(node, 1, "CRITICAL  audit: No audit device", "operator", "diagnose")
	o.WantOutput(node, 2, "warning", "operator", "diagnose", "-skip=seal,audit,backups,nodes,quorum", "-field=severity")
	o.WantOutput(node, 1, "the checks are quorum,", "operator", "diagnose", "-skip=sael")
	o.WantOutput(node, 0, "sudo", "operator", "diagnose", "-output-policy")
	o.shell.RunChecked("VAULT_TOKEN=wrong grove operator diagnose # refused: 403: permission denied, invalid token; the checks need\n")

	o.run("grove audit enable file file_path=discard; grove audit enable -path=null file file_path=/dev/null")
	o.mend("No audit device", "mkdir log", "=/audit.log", "="+dir+"/log/audit.log")
	o.mend("Only one audit device", "")
	o.mend("discards its records", "grove audit disable file; grove audit disable null")
	o.run("grove audit enable -path=raw file file_path=stdout log_raw=true")
	o.mend("has log_raw", "grove audit disable raw")
	o.run("rm log/audit.log; grove token lookup; grep lookup-self log/audit.log")
	o.run("mv log log.away; touch log")
	node.Signal(syscall.SIGHUP)
	o.mend("The audit device file-2/ fails", "rm log; mv log.away log")

	o.mend("no backup", "mkdir backups", "FOLDER", dir+"/backups")
	o.run("mv backups backups.away")
	o.run("touch blocked; grove write sys/storage/raft/snapshot-auto/config/other interval=1h " +
		"storage_type=local path_prefix=$PWD/blocked")
	o.mend("The snapshot schedule other fails", "rm blocked; mkdir blocked")
	const schedule = "grove write sys/storage/raft/snapshot-auto/config/other interval=1h storage_type=local path_prefix="
	o.run(schedule + node.Data() + "/backups")
	o.mend("into a data directory", schedule+"$PWD/blocked")
	o.mend("misses its earlier backups", "mv backups.away backups")
	o.mend("no archive", "mkdir store; ln -s store archive", "LOCATION", dir+"/archive/grove")
	o.mend("no restore drill", "")
	o.run("touch file; ln -sfn file archive; grove write cubbyhole/a b=c")
	o.awaitFinding("archive lags")
	o.run("grove operator archive drill || true")
	o.mend("archive lags", "ln -sfn store archive")
	o.mend("drill has failed", "")

	o.run("grove operator switch disable delegation")
	o.mend("The switch delegation is off", "")
	o.run(`for n in 1 2 3; do printf %0400000d 0 | grove write cubbyhole/$n value=-; done
grove write sys/grove/memory budget=1MiB`)
	o.mend("memory budget", "")

	o.run(`echo 'path "*" { capabilities = ["read", "update", "sudo"] }' | grove policy write admin -
root=$(grove token lookup -field=accessor)
VAULT_TOKEN=$(grove token create -orphan -policy=admin -field=token)`)
	child := o.Create(node, o.Root, map[string]any{"policies": []string{"default"}})
	o.run(strings.ReplaceAll(strings.Join(o.awaitFinding("root token").Commands, "\n"), "ACCESSOR", "$root"))
	o.Expect(200, node, "GET", "auth/token/lookup-self", child, nil)
	o.mend("root token", "", "ACCESSOR", "$root", " -dry-run", "")
}

func TestDiagnoseNamesAFullNamespaceAndASharedQuota(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1))
	o.run(`grove namespace create red
grove namespace create -namespace=red dev
grove namespace limits -namespace=red -tokens=1 dev
grove token create -namespace=red/dev -policy=default`)
	o.awaitFinding("red/dev/ uses 100% of its limit (tokens: 1)")
	o.mend("of its limit", "")
	o.run("grove write sys/quotas/lease-count/all max_leases=200")
	o.mend("One team can fill the quota all, which all namespaces share: red/", "")
}

func TestMemberStartsWithAnIgnoredRestrictionAndDiagnoseNamesIt(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	node := c.Nodes[0]
	node.Kill()
	text, err := os.ReadFile(node.Config())
	if err == nil {
		err = os.WriteFile(node.Config(), append(text, `listener "tcp" {
			address = "127.0.0.1:0", tls_disable = true, chroot_namespace = "red"
		}`...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Restart(node)
	c.AwaitLeader()
	if f := newOperator(c).awaitFinding("ignores a restriction"); !strings.Contains(f.Problem, "chroot_namespace") {
		t.Errorf("got %q, want the name of the option", f.Problem)
	}
}

func TestDiagnoseRepeatsAMissingRight(t *testing.T) {
	t.Parallel()
	db := testservices.NewPostgreSQL(t)
	db.Exec("CREATE ROLE weak LOGIN CREATEROLE PASSWORD 'pw'")
	o := newOperator(start(t, 1))
	o.Write("sys/mounts/db", map[string]any{"type": "database"})
	connection := map[string]any{"plugin_name": "postgresql-database-plugin", "connection_url": db.URL("weak", "pw")}
	o.Write("db/config/main", connection)
	db.Exec("ALTER ROLE weak NOCREATEROLE")
	r := o.Write("db/config/main", connection)
	if !strings.Contains(r.Raw, "it needs CREATEROLE") {
		t.Errorf("got %s, want a warning that names CREATEROLE", r.Raw)
	}
	db.Exec("ALTER ROLE weak CREATEROLE")
	o.mend("lacks a right", "")
}

func TestDiagnoseAdviceMendsARevocation(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(receiver.Close)
	now := time.Now()
	c, setClock := startAt(t, now)
	o := newOperator(c)
	o.Write("sys/mounts/hook", map[string]any{"type": "webhook"})
	o.Write("hook/config", map[string]any{"allowed_urls": receiver.URL})
	id := o.Write("hook/leases", map[string]any{"url": receiver.URL, "ttl": "1h"}).Text("lease_id")
	broken.Store(true)
	o.run("grove lease revoke " + id)
	o.awaitFinding("Revocations of leases have failed (1 retrying)")
	o.Await("the retries are used up", func() bool {
		r := o.Expect(200, o.Nodes[0], "GET", "sys/grove/revocations/"+id, o.Root, nil)
		now = now.Add(15 * time.Minute) // beyond the longest backoff
		setClock(now)
		o.Write("cubbyhole/wake", map[string]any{"a": "b"}) // an idle leader polls less often
		return r.Text("data", "state") == "parked"
	})
	broken.Store(false)
	o.mend("1 parked", "", "LEASE_ID", id)
	o.AwaitStatus(404, o.Nodes[0], "GET", "sys/grove/revocations/"+id, o.Root, nil)
	if r := o.diagnose(); !slices.Contains(r.Passed(), "revocations") {
		t.Errorf("got %+v, want no finding of revocations", r)
	}
}

func TestDiagnoseAdviceMendsTheNodes(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	o := newOperator(newCluster(t, 3))
	first, last := o.Nodes[0], o.Nodes[2]
	o.WantOutput(first, 1, "has no seal", "operator", "diagnose", "-config="+first.Config())
	o.WantOutput(first, 1, "does not start", "operator", "diagnose", "-config=missing.hcl")
	o.WantOutput(first, 1, "UNKNOWN", "operator", "diagnose")
	o.Restart(first)
	o.mend("cannot serve (uninitialized)", "VAULT_TOKEN=$(grove operator init -field=root_token)")
	o.Root = o.shell.Variable("VAULT_TOKEN")
	if log := cmdtest.ReadFile(t, first.Log()); !strings.Contains(log, "there is no seal") {
		t.Errorf("got no warning of the missing seal in\n%s", log)
	}
	o.mend("open the snapshots", "")
	o.systemctl["start"] = func() { o.Restart(o.Nodes[1:]...) }
	o.mend("fewer than three", "")
	o.AwaitVoters(3)

	last.Kill()
	o.awaitFinding("The quorum needs 2 of 3 voters, and has 2 in good health")
	if r := o.diagnose(); slices.Contains(r.Passed(), "disk") {
		t.Errorf("got %+v, want an incomplete check of the disks", r)
	}
	o.Nodes[1].Kill()
	o.awaitFinding("cannot serve (no_quorum)")
	o.awaitFinding("The quorum needs 2 of 3 voters, and this node reaches 1")
	o.WantOutput(first, 1, "no quorum confirms", "operator", "diagnose")
	o.mend("does not answer", "")

	// Only the last node gets a seal and TLS, and the first one must see that.
	const certify = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=grove " +
		"-keyout tls.key -out tls.crt -days "
	o.run(certify + "2")
	config := staticSeal + strings.Replace(cmdtest.ReadFile(t, last.Config()), "tls_disable     = true",
		fmt.Sprintf("tls_cert_file = %q\ntls_key_file = %q", o.shell.Dir+"/tls.crt", o.shell.Dir+"/tls.key"), 1)
	if err := os.WriteFile(last.Config(), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	o.WantOutput(last, 2, "tls: The certificate", "operator", "diagnose", "-config="+last.Config())
	last.Kill()
	o.Restart(last)
	o.systemctl["reload"] = func() { last.Signal(syscall.SIGHUP) }
	o.mend("tls.crt expires", certify+"90")
	o.run("mv tls.crt good.crt")
	last.Signal(syscall.SIGHUP)
	o.mend("last reload", "mv good.crt tls.crt")
	o.awaitFinding("has no TLS")
	for _, text := range []string{"has no seal", "has no TLS"} {
		o.Await("only two nodes with the finding "+text, func() bool {
			nodes := o.awaitFinding(text).Nodes
			return len(nodes) == 2 && !slices.Contains(nodes, last.Name)
		})
	}
}

func TestDiagnoseAdviceUnsealsANode(t *testing.T) {
	t.Parallel()
	o := newOperator(newCluster(t, 1, `seal "shamir" {}`))
	o.Restart(o.Nodes...)
	o.awaitFinding("uninitialized")
	o.run(`grove operator init -key-shares=1 -key-threshold=1 >init.txt
VAULT_TOKEN=$(awk '/Root Token/ {print $4}' init.txt)`)
	o.mend("0 of 1 unseal keys", `awk '/^Unseal Key/ {print $4}' init.txt >key`, "unseal", "unseal @key")
}

func TestDiagnoseAdviceMendsAClockAndARelease(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	last := c.Nodes[2]
	setClock := shiftClock(t, last, time.Now().Add(time.Minute))
	c.Restart(c.Nodes...)
	c.Initialize()
	o := newOperator(c)
	if got := o.awaitFinding("clock differs").Nodes; !slices.Contains(got, last.Name) {
		t.Errorf("got a wrong clock on %v, want %s", got, last.Name)
	}
	setClock(time.Now()) // in place of NTP
	o.awaitEnd("clock differs")

	if got := o.shell.RunScript(o.awaitFinding("different releases").Commands[0] + "\n"); !strings.Contains(got, "-chaos") {
		t.Errorf("got %s, want the release of each node", got)
	}
	last.Kill()
	last.Binary = c.Nodes[0].Binary
	o.Restart(last)
	o.awaitEnd("different releases")
}

func TestDiagnoseAdviceMendsOldBackupsAndDrills(t *testing.T) {
	t.Parallel()
	c, setClock := startAt(t, time.Now().Add(-31*24*time.Hour))
	o := newOperator(c)
	t.Cleanup(o.Kill) // before the folders are removed
	const daily = "sys/storage/raft/snapshot-auto/config/daily"
	o.run("mkdir backups; grove write " + daily + " interval=24h retain=90 storage_type=local path_prefix=$PWD/backups")
	o.run("grove operator rekey; grove operator archive enable $PWD/archive; grove operator archive drill")
	o.awaitEnd("no backup")
	o.run("mv backups away; touch backups")
	setClock(time.Now())
	o.mend("last backup was on", "rm backups; mv away backups", "FOLDER", "$PWD/backups")
	o.WantOutput(o.Nodes[0], 0, "90", "read", "-field=retain", daily)
	o.mend("last restore drill was on", "")
}

func TestDiagnoseAdviceMendsIssuers(t *testing.T) {
	t.Parallel()
	c, setClock := startAt(t, time.Now().Add(-72*time.Hour))
	o := newOperator(c)
	o.run(`for ttl in 48h 96h; do
  grove secrets enable -path=pki-$ttl pki
  grove write pki-$ttl/root/generate/internal common_name=Old issuer_name=old key_type=ec ttl=$ttl
done`)
	setClock(time.Now())
	o.wantFinding("pki-48h/ expired on", diagnosis.Critical, "Create the next issuer")
	o.wantFinding("pki-96h/ expires on", diagnosis.Warning, "Create the next issuer")
	for _, mount := range []string{"pki-48h", "pki-96h"} {
		o.mend(mount, "pki="+mount+`
grove write $pki/root/rotate/internal common_name=New issuer_name=new key_type=ec ttl=48h
grove write $pki/config/issuers default=new
grove patch $pki/issuer/old usage=crl-signing,ocsp-signing`)
	}
}

func TestDiagnoseAdviceMendsTheSeal(t *testing.T) {
	t.Parallel()
	o, service := newOperator(start(t, 1)), transittest.Start(t)
	node := o.Nodes[0]
	service.GrantSeconds(1)
	const spoil, repair = "echo dead >token", "echo " + transittest.Token + " >token"
	block := strings.Replace(service.Block(false), transittest.Token, "file://"+o.shell.Dir+"/token", 1)
	if err := node.PrependConfig(block); err != nil {
		t.Fatal(err)
	}
	o.systemctl["restart"] = func() { node.Kill(); o.Restart(node) }
	o.mend("has no seal", repair)
	o.awaitEnd("seal is unfinished")
	o.run(spoil)
	o.mend("key service fails", repair)
	service.Stop()
	o.systemctl["restart"]()
	o.awaitFinding("waits for its key service")
	service.Resume()
	o.awaitEnd("key service")
}

func TestDiagnoseAdviceFinishesASeal(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1))
	node := o.Nodes[0]
	o.run(`grove operator rekey -key-shares=1 -key-threshold=1 | awk '/Key 1:/ {print $NF}' >key`)
	if err := node.PrependConfig("seal \"shamir\" {}\n"); err != nil {
		t.Fatal(err)
	}
	node.Kill()
	o.Restart(node)
	o.awaitFinding("seal is unfinished")
	o.awaitFinding("unseal -migrate")
	o.AwaitVoters(1)
	o.run("grove operator unseal -migrate @key")
	o.awaitFinding("until the node is restarted")
	node.Kill()
	o.Restart(node)
	o.mend("0 of 1 unseal keys", "", "unseal", "unseal @key")
	o.awaitEnd("seal")
}

func TestDiagnoseAdviceMendsAStandby(t *testing.T) {
	t.Parallel()
	primary, standby := newOperator(start(t, 1, staticSeal)), newOperator(start(t, 1, staticSeal))
	t.Cleanup(primary.Kill) // before the archive is removed
	schedule := "grove write sys/storage/raft/snapshot-auto/config/daily interval=24h storage_type=local path_prefix=$PWD"
	primary.run(schedule + "; grove operator archive enable $PWD/archive")
	standby.run("grove operator standby follow -force " + primary.shell.Dir + "/archive")
	standby.awaitFinding("This site lacks")
	standby.mend("of the primary: daily", schedule)
	standby.WantOutput(standby.Nodes[0], 2, "checks passed", "operator", "diagnose", "-skip=audit,nodes,quorum,drill")
}
