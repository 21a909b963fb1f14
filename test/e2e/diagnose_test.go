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

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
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
	// systemctl stands in for the service manager, by verb.
	systemctl map[string]func()
}

func newOperator(c *cluster) *operator { return &operator{c, c.NewPage(), map[string]func(){}} }

func (o *operator) run(script string) { o.T.Helper(); o.shell.RunScript(script + "\n") }

func (o *operator) diagnose() (r diagnosis.Report) {
	o.T.Helper()
	out := o.shell.RunScript("grove operator diagnose -format=json || true\n")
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
		} else {
			o.run(strings.NewReplacer(replacements...).Replace(command))
		}
	}
	o.Await("the end of the finding "+text, func() bool {
		r := o.diagnose()
		return len(r.Incomplete()) == 0 && !slices.ContainsFunc(r.Findings, withProblem(text))
	})
}

func TestDiagnoseAdviceMendsTheState(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1))
	node, dir := o.Nodes[0], o.shell.Dir
	o.systemctl["reload"] = func() { node.Signal(syscall.SIGHUP) }
	o.WantOutput(node, 1, "CRITICAL  audit: No audit device", "operator", "diagnose")
	o.WantOutput(node, 2, "warning", "operator", "diagnose", "-skip=seal,audit,backups,nodes,quorum", "-field=severity")
	o.WantOutput(node, 1, "the checks are quorum,", "operator", "diagnose", "-skip=sael")
	o.WantOutput(node, 0, "sudo", "operator", "diagnose", "-output-policy")
	o.shell.RunChecked("VAULT_TOKEN=wrong grove operator diagnose # refused: read and sudo\n")

	o.mend("No audit device", "mkdir log", "/var/log/grove", dir+"/log")
	o.mend("Only one audit device", "")
	o.run("mv log log.away; touch log")
	node.Signal(syscall.SIGHUP)
	o.mend("device file/ fails", "rm log; mv log.away log")

	o.mend("no backup", "mkdir backups", "FOLDER", dir+"/backups")
	o.run("touch blocked; grove write sys/storage/raft/snapshot-auto/config/other interval=1h " +
		"storage_type=local path_prefix=$PWD/blocked")
	o.mend("schedule other fails", "rm blocked; mkdir blocked")
	o.mend("no archive", "mkdir store; ln -s store archive", "LOCATION", dir+"/archive/grove")
	o.mend("no restore drill", "")
	o.run("touch file; ln -sfn file archive; grove write cubbyhole/a b=c")
	o.awaitFinding("archive lags")
	o.run("grove operator archive drill || true")
	o.mend("archive lags", "ln -sfn store archive")
	o.mend("drill has failed", "")

	o.run("grove operator switch disable delegation")
	o.mend("switch delegation", "")
	o.run(`for n in 1 2 3; do printf %0400000d 0 | grove write cubbyhole/$n value=-; done
grove write sys/grove/memory budget=1MiB`)
	o.mend("memory budget", "")
	o.run("grove secrets enable pki; grove write pki/root/generate/internal common_name=Old key_type=ec ttl=10s")
	o.mend(`issuer "Old"`, "grove write pki/root/rotate/internal common_name=New issuer_name=new key_type=ec ttl=48h",
		"NEXT_ISSUER", "new")

	o.run(`echo 'path "*" { capabilities = ["read", "update", "sudo"] }' | grove policy write admin -
root=$(grove token lookup -field=accessor)
VAULT_TOKEN=$(grove token create -orphan -policy=admin -field=token)`)
	o.mend("root token", "", "ACCESSOR", "$root")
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
	o := newOperator(start(t, 1))
	o.Write("sys/mounts/hook", map[string]any{"type": "webhook"})
	o.Write("hook/config", map[string]any{"allowed_urls": receiver.URL})
	id := o.Write("hook/leases", map[string]any{"url": receiver.URL, "ttl": "1h"}).Text("lease_id")
	broken.Store(true)
	o.run("grove lease revoke " + id)
	// The commands come before the repair, after which an automatic retry could remove the revocation first.
	o.run(strings.ReplaceAll(strings.Join(o.awaitFinding("1 retrying").Commands, "\n"), "LEASE_ID", id))
	broken.Store(false)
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
	o.mend("uninitialized", "", "grove operator init", "VAULT_TOKEN=$(grove operator init -field=root_token)")
	o.Root = o.shell.Variable("VAULT_TOKEN")
	if log := cmdtest.ReadFile(t, first.Log()); !strings.Contains(log, "there is no seal") {
		t.Errorf("got no warning of the missing seal in\n%s", log)
	}
	o.mend("open the snapshots", "")
	o.systemctl["start"] = func() { o.Restart(o.Nodes[1:]...) }
	o.mend("fewer than three", "")
	o.AwaitVoters(3)

	last.Kill()
	o.awaitFinding("has 2 in good health")
	if r := o.diagnose(); slices.Contains(r.Passed(), "disk") {
		t.Errorf("got %+v, want an incomplete check of the disks", r)
	}
	o.Nodes[1].Kill()
	o.awaitFinding("no_quorum")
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
