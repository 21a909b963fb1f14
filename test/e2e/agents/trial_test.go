package agents

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

const (
	baseConfig = `vault { address = %q }
auto_auth {
  method "approle" {
    config = {
      role_id_file_path                   = "role-id"
      secret_id_file_path                 = "secret-id"
      remove_secret_id_file_after_reading = false
    }
  }
  sink "file" { config = { path = "login" } }
}
`
	cacheConfig = `api_proxy { use_auto_auth_token = true }
listener "tcp" {
  address     = %q
  tls_disable = true
}
cache {
  %s
}
`
	persistConfig = `persist "kubernetes" {
    path                       = "."
    keep_after_import          = true
    service_account_token_file = "role-id"
  }`
	templateConfig = `template {
  destination = %[1]q
  contents    = %[2]q
  command     = "echo >>%[1]s.commands"
}
`
)

// stopPatience is the time after which an agent that ignores SIGTERM is killed.
const stopPatience = 10 * time.Second

// entrant is an agent that takes part in the scenarios.
type entrant struct{ name, binary string }

// trial is one agent in one scenario. It has its own roles, folder and forwarder.
type trial struct {
	entrant
	t         *testing.T
	server    server
	scenario  scenario
	page      *e2etest.Page
	log       *log.Logger // for requests, events and changes of files
	forwarder *forwarder
	listener  grovetest.Node // only its URL is set

	agent       *exec.Cmd
	exited      chan struct{}
	isDisturbed atomic.Bool
}

// newTrial writes the roles and the agent's files. It starts no agent.
func newTrial(t *testing.T, s server, sc scenario, e entrant) *trial {
	tr := &trial{entrant: e, t: t, server: s, scenario: sc, page: &e2etest.Page{T: t, Dir: t.TempDir()}}
	if *outFolder != "" {
		tr.page.Dir = filepath.Join(*outFolder, sc.name+"-"+e.name)
		if err := os.Mkdir(tr.page.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	tr.page.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + tr.page.Dir}
	logFile, err := os.OpenFile(tr.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if logFile.Close(); t.Failed() && *outFolder == "" {
			t.Logf("the log of %s ends with\n%s", e.name, e2etest.Tail(tr.path("log")))
		}
	})
	tr.log = log.New(logFile, "# ", log.Ltime|log.Lmicroseconds)
	tr.forwarder = newForwarder(t, s.Nodes[0].URL, tr.log)

	for _, r := range sc.roles {
		tr.writeRole(r.credential, r.terms)
	}
	loginRole := loginToken.rolePath + tr.roleName(loginToken)
	tr.write(loginRole+"/role-id", map[string]any{"role_id": tr.roleName(loginToken)})
	tr.page.WriteFile("role-id", tr.roleName(loginToken))
	tr.page.WriteFile("secret-id", tr.write(loginRole+"/secret-id", nil).Text("data", "secret_id"))
	tr.writeConfig()
	return tr
}

func (tr *trial) writeConfig() {
	config := fmt.Sprintf(baseConfig, tr.forwarder.URL)
	if tr.scenario.cache != noCache {
		port, err := freeport.Get(1)
		if err != nil {
			tr.t.Fatal(err)
		}
		address, persist := fmt.Sprint("127.0.0.1:", port), ""
		if tr.scenario.cache == persistentCache {
			persist = persistConfig
		}
		config += fmt.Sprintf(cacheConfig, address, persist)
		tr.listener.URL = "http://" + address
	}
	for _, r := range tr.scenario.roles {
		if r.template != "" {
			config += fmt.Sprintf(templateConfig, r.name, fmt.Sprintf(r.template, tr.issuePath(r.credential)))
		}
	}
	tr.page.WriteFile("agent.hcl", config)
}

func (tr *trial) roleName(c *credential) string {
	return tr.scenario.name + "-" + tr.name + "-" + c.name
}

func (tr *trial) issuePath(c *credential) string {
	if c == loginToken {
		return "auth/approle/login"
	}
	return c.issuePath + tr.roleName(c)
}

func (tr *trial) writeRole(c *credential, t terms) {
	tr.write(c.rolePath+tr.roleName(c), c.roleFields(t))
}

// write sends a POST with the root token, which must succeed.
func (tr *trial) write(path string, body map[string]any) grovetest.Response {
	r, _, err := tr.server.ask("POST", path, body, 0)
	if err != nil {
		tr.t.Error(err)
	}
	return r
}

func (tr *trial) path(file string) string { return filepath.Join(tr.page.Dir, file) }

// read returns the content of a file, or "" if it is missing.
func (tr *trial) read(file string) string {
	content, _ := os.ReadFile(tr.path(file))
	return string(content)
}

// startAgent starts a process that ends with the test at the latest.
func (tr *trial) startAgent() {
	tr.agent, tr.exited = tr.page.Shell(tr.t.Context(), `exec "$AGENT" agent -config=agent.hcl >>log 2>&1`), make(chan struct{})
	tr.agent.Env = append([]string{"AGENT=" + tr.binary}, tr.page.Env...)
	if err := tr.agent.Start(); err != nil {
		tr.t.Error(err)
	}
	go func() {
		defer close(tr.exited)
		tr.agent.Wait() // the exit code of a stopped agent does not matter
	}()
}

func (tr *trial) hasExited() bool {
	select {
	case <-tr.exited:
		return true
	default:
		return false
	}
}

func (tr *trial) stopAgent(signal syscall.Signal) {
	if tr.hasExited() {
		tr.t.Errorf("the agent of %s has ended by itself: %s", tr.name, tr.agent.ProcessState)
		return
	}
	tr.agent.Process.Signal(signal)
	select {
	case <-tr.exited:
	case <-time.After(stopPatience):
		tr.log.Printf("killing the agent, which has not ended within %s", stopPatience)
		tr.agent.Process.Kill()
		<-tr.exited
	}
}

// disturb marks a time in which the agent cannot do its work, until the returned function is called.
func (tr *trial) disturb() (end func()) {
	tr.isDisturbed.Store(true)
	return func() { tr.isDisturbed.Store(false) }
}

// askListener plays an application that asks the listener for a credential twice a second. The
// application keeps the last credential in a file, also while its requests fail.
func (tr *trial) askListener(ctx context.Context, c *credential) {
	for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
		r, err := tr.listener.Call(ctx, c.fromListener.method, tr.issuePath(c), "", nil)
		if value := r.Text(c.fromListener.keys...); err == nil && value != "" && value != tr.read(c.name) {
			if err = os.WriteFile(tr.path(c.name+".new"), []byte(value), 0o600); err == nil {
				err = os.Rename(tr.path(c.name+".new"), tr.path(c.name))
			}
			if err != nil {
				tr.t.Error(err)
			}
		}
	}
}

// hasAllFiles reports whether each credential has been delivered.
func (tr *trial) hasAllFiles() bool {
	for _, r := range tr.scenario.roles {
		if tr.read(r.name) == "" {
			return false
		}
	}
	return true
}

// watch samples the file of a credential from start to the end of the scenario.
func (tr *trial) watch(c *credential, start time.Time) (r record) {
	var content string
	for tick := time.Tick(sampleInterval); r.last.at < tr.scenario.length; <-tick {
		s := sample{at: time.Since(start), isDead: true, isDisturbed: tr.isDisturbed.Load()}
		previous := content
		if content = tr.read(c.name); content != previous {
			tr.log.Printf("%s is new", c.name)
		}
		// The server is asked about a dead credential too, because a renewal may have been on its way.
		if content != "" {
			isAlive, err := c.isAlive(tr.server, content)
			if err != nil {
				tr.t.Errorf("cannot judge the file %s of %s: %v", c.name, tr.name, err)
				return r
			}
			if !isAlive && tr.read(c.name) != content {
				continue // the credential may have died after its replacement
			}
			switch s.isDead = !isAlive; {
			case s.isDead && (!r.last.isDead || content != previous):
				tr.log.Printf("%s is dead", c.name)
			case !s.isDead && r.last.isDead && content == previous:
				tr.log.Printf("%s is alive again", c.name)
			}
		}
		r.add(s)
	}
	return r
}

// count fills in the counts of a trial whose agent has ended.
func (tr *trial) count(res *result) {
	for i, r := range tr.scenario.roles {
		res.requests, res.files[i].issued = tr.forwarder.counts(tr.issuePath(r.credential))
		res.files[i].commands = strings.Count(tr.read(r.name+".commands"), "\n")
	}
}
