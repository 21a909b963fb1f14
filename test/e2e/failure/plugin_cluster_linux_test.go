package failure

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/plugintest"
)

var pluginsFull = flag.Bool("plugins.full", false,
	"TestPlugin…: use the full counts and the default time-outs, and let times decide; needs an idle machine")

// repeats returns how often a test of plugins repeats a step.
func repeats(usually, full int) int {
	if *pluginsFull {
		return full
	}
	return usually
}

// wantWithin logs a time. It decides the test only in a full run.
func wantWithin(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s: %s", what, took.Round(time.Millisecond))
	if *pluginsFull && took > limit {
		t.Errorf("%s: got %s, want at most %s", what, took, limit)
	}
}

// pluginCluster has three nodes with the test plugin in their plugin_directory.
type pluginCluster struct {
	*cluster
	directory string
	archive   string // a folder that lasts as long as the nodes, which a subtest's does not
	binary    plugin.Binary
	link      *grovetest.Link
}

// startWithPlugin starts a cluster with an empty catalog. storage are further lines of the storage block.
func startWithPlugin(t *testing.T, storage ...string) *pluginCluster {
	t.Helper()
	server, err := e2etest.Build()
	if err != nil {
		t.Fatal(err)
	}
	c := &pluginCluster{directory: t.TempDir(), archive: t.TempDir(), link: new(grovetest.Link)}
	c.binary = plugintest.Install(t, c.directory)
	t.Cleanup(c.link.Close)
	if !*pluginsFull {
		storage = append(storage, e2etest.PatientTimeouts)
	}
	c.cluster = &cluster{e2etest.NewWith(t, server, 3, grovetest.Options{
		Server: []string{fmt.Sprintf("plugin_directory = %q", c.directory)}, Storage: storage, Link: c.link,
	})}
	for _, nd := range c.Nodes {
		nd.Env = []string{"GROVE_LOG_LEVEL=debug"}
	}
	c.Restart(c.Nodes...)
	c.Initialize()
	return c
}

// run runs a subtest on the same cluster.
func (c *pluginCluster) run(name string, test func(*testing.T, *pluginCluster)) {
	c.T.Run(name, func(t *testing.T) {
		shared := *c
		shared.cluster = &cluster{&e2etest.Driver{Cluster: c.Cluster, T: t}}
		test(t, &shared)
	})
}

// node returns the nodes in turn.
func (c *pluginCluster) node(i int) *grovetest.Node { return c.Nodes[i%len(c.Nodes)] }

// register adds a file of the directory to the catalog.
func (c *pluginCluster) register(kind plugin.Kind, name, file string, env ...string) {
	c.T.Helper()
	c.Write(fmt.Sprintf("sys/plugins/catalog/%s/%s", kind, name), map[string]any{
		"command": file, "sha256": c.binary.SHA256, "args": []plugin.Kind{kind}, "env": env,
	})
}

// mountEngine registers and mounts the secrets engine under a name, with a file of that name and an outside system
// of its own. The policy of that name allows its credentials.
func (c *pluginCluster) mountEngine(name string, env ...string) plugintest.Outside {
	c.T.Helper()
	c.install(name)
	c.register(plugin.Secret, name, name, env...)
	outside := plugintest.NewOutside(c.T)
	c.Write("sys/mounts/"+name, map[string]any{"type": name})
	c.Write(name+"/config", map[string]any{"directory": outside, "password": plugintest.RootPassword})
	c.allowCredentials(name)
	return outside
}

// mountDatabase is mountEngine for a database engine with the connection "main" and the role "app".
func (c *pluginCluster) mountDatabase(name string) plugintest.Outside {
	c.T.Helper()
	c.register(plugin.Database, name, c.binary.Command)
	outside := plugintest.NewOutside(c.T)
	c.Write("sys/mounts/"+name, map[string]any{"type": "database"})
	c.Write(name+"/config/main", map[string]any{
		"plugin_name": name, "directory": outside, "username": "root", "password": plugintest.RootPassword,
		"allowed_roles": "app",
	})
	c.Write(name+"/roles/app", map[string]any{"db_name": "main", "creation_statements": "fault:20ms"})
	c.allowCredentials(name)
	return outside
}

func (c *pluginCluster) allowCredentials(mount string) {
	c.T.Helper()
	c.Write("sys/policies/acl/"+mount, map[string]any{
		"policy": fmt.Sprintf(`path "%s/creds/*" { capabilities = ["read"] }`, mount),
	})
}

// install gives the plugin a further name in the directory.
func (c *pluginCluster) install(file string) {
	c.T.Helper()
	if err := os.Link(filepath.Join(c.directory, c.binary.Command), filepath.Join(c.directory, file)); err != nil {
		c.T.Fatal(err)
	}
}

// read decodes the data of a response, which it awaits from the first node.
func (c *pluginCluster) read(path string, data any) {
	c.T.Helper()
	r := c.AwaitStatus(200, c.Nodes[0], "GET", path, c.Root, nil)
	if err := json.Unmarshal([]byte(r.Raw), &struct{ Data any }{data}); err != nil {
		c.T.Fatal(err)
	}
}

// pluginProcess identifies the process of a mount.
type pluginProcess struct {
	owner *grovetest.Node
	epoch uint64
	pid   int
}

// processOf waits until a mount serves, and returns its process.
func (c *pluginCluster) processOf(mount string) (p pluginProcess) {
	c.T.Helper()
	c.Await(mount+" has an owner", func() bool {
		var process struct{ PID int }
		c.read(mount+"/process", &process)
		var listed struct {
			Mounts []struct {
				Path, Owner string
				Epoch       uint64
			}
		}
		c.read("sys/grove/plugin-mounts", &listed)
		for _, m := range listed.Mounts {
			for _, nd := range c.Nodes {
				if _, parent := processStatus(process.PID); m.Path == mount+"/" && m.Owner == nd.Name && parent == nd.PID() {
					p = pluginProcess{nd, m.Epoch, process.PID}
				}
			}
		}
		return p.owner != nil
	})
	return p
}

// listedRequests returns the request IDs of the unanswered intents of a mount.
func (c *pluginCluster) listedRequests(mount string) map[string]bool {
	c.T.Helper()
	var listed struct {
		Intents []struct {
			Request string `json:"request_id"`
		}
	}
	c.read("sys/grove/plugin-intents?limit=4096&mount="+mount, &listed)
	ids := map[string]bool{}
	for _, in := range listed.Intents {
		ids[in.Request] = true
	}
	return ids
}

// callInBackground sends a request with the root token. The response has the status 0 if there is no answer.
func (c *pluginCluster) callInBackground(nd *grovetest.Node, method, path string, body any) (wait func() grovetest.Response) {
	var call sync.WaitGroup
	var r grovetest.Response
	call.Go(func() { r, _ = nd.Call(c.T.Context(), method, path, c.Root, body) })
	return func() grovetest.Response { call.Wait(); return r }
}

// awaitHeld waits until n requests have changed the outside system, and wait there.
func (c *pluginCluster) awaitHeld(outside plugintest.Outside, n int) {
	c.T.Helper()
	c.Await(fmt.Sprintf("the plugin holds %d requests", n), func() bool { return len(outside.Held()) >= n })
}

// transferLeadership returns when another node leads.
func (c *pluginCluster) transferLeadership() {
	c.T.Helper()
	old := c.AwaitLeader()
	c.Await("another leader", func() bool {
		e2etest.Call(old, "PUT", "sys/step-down", c.Root, nil) // a failure is repeated
		return c.AwaitLeader() != old
	})
}

// The states of a process in /proc.
const stopped, zombie = "T", "Z"

// processStatus returns the state and the parent of a process, or zero values if it does not exist.
func processStatus(pid int) (state string, parent int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, fields, _ := strings.Cut(string(text), ") ")
	fmt.Sscan(fields, &state, &parent)
	return state, parent
}

func hasEnded(pid int) bool {
	state, _ := processStatus(pid)
	return state == "" || state == zombie
}

// childrenOf returns the processes that a node has started.
func childrenOf(nd *grovetest.Node) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if _, parent := processStatus(pid); parent == nd.PID() {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}
