package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/tuning"
	"github.com/tokengrove/grove/httpapi"
)

// devPortStep is the distance between the ports of two development nodes.
const devPortStep = 10

// devStartTimeout limits the startup of a development cluster. It is scaled by the multiplier.
const devStartTimeout = 30 * time.Second

// serveDev runs a development cluster: real nodes with real Raft, in one process on loopback.
func serveDev(ctx context.Context, f *serverFlags, env *process.Env, hangup <-chan os.Signal) error {
	f.devRoot = env.Setting(f.devRoot, "DEV_ROOT_TOKEN_ID")
	if f.devListen = env.Setting(f.devListen, "DEV_LISTEN_ADDRESS"); f.devListen == "" {
		f.devListen = "127.0.0.1:8200"
	}
	d, err := newDevCluster(f, env)
	if err != nil {
		return err
	}
	dir, cleanup, err := devDataDir(f.devData, devLayout{Nodes: f.devNodes, Listen: f.devListen}, env)
	if err != nil {
		return err
	}
	defer cleanup()
	d.dir = dir
	limitMemory(d.log)
	ins, err := d.start(ctx)
	if err != nil {
		return errors.Join(err, stopAll(ins))
	}
	d.printBanner(env)
	if env.OnReady != nil {
		env.OnReady(d.apis, d.root)
	}
	until, cancel := context.WithCancel(context.Background())
	defer cancel()
	end := func() {
		if f.logLevel == "" { // hide the expected connection errors during shutdown
			d.log.SetLevel(hclog.Off)
		}
		cancel()
	}
	defer context.AfterFunc(ctx, end)()
	return waitAndStop(until, env, hangup, end, ins...) // SIGHUP means that the terminal was closed
}

// devCluster holds the state for starting a development cluster.
type devCluster struct {
	flags      *serverFlags
	dir        string
	host       string
	port       int // first API port; 0: any free ports
	log        hclog.Logger
	env        *process.Env
	apis       []string // API URLs
	key        string   // cluster key; can change at each start, as all nodes are local
	root       string   // root token; "" if an earlier start chose it
	multiplier float64  // scales timeouts; 0: unscaled
}

func newDevCluster(f *serverFlags, env *process.Env) (*devCluster, error) {
	if !slices.Contains([]int{1, 3, 5}, f.devNodes) {
		return nil, fmt.Errorf("-dev-nodes=%d: 1, 3 and 5 are allowed", f.devNodes)
	}
	host, p, err := net.SplitHostPort(f.devListen)
	if err != nil {
		return nil, fmt.Errorf("-dev-listen-address=%s: want host:port", f.devListen)
	}
	port, err := strconv.Atoi(p)
	if err != nil || port < 0 || port+devPortStep*(f.devNodes-1)+2 > 65535 {
		return nil, fmt.Errorf("-dev-listen-address=%s: the port must leave room for %d node(s)", f.devListen, f.devNodes)
	}
	if port == 0 && f.devData != "" && f.devNodes > 1 {
		return nil, errors.New("-dev-data with several nodes requires a fixed port in -dev-listen-address")
	}
	level := f.logLevel
	if level == "" {
		level = "error" // keep the banner visible
	}
	log, err := newLogger(env.Stderr, level, f.logFormat)
	return &devCluster{flags: f, env: env, host: host, port: port, log: log, key: rand.Text() + rand.Text(), multiplier: env.DevMultiplier}, err
}

// start starts the nodes in order and initializes the cluster on the first.
func (d *devCluster) start(ctx context.Context) ([]*instance, error) {
	var ins []*instance
	for i := range d.flags.devNodes {
		in, err := startNode(d.nodeConfig(i))
		if err != nil {
			return ins, fmt.Errorf("node %d: %w", i+1, err)
		}
		ins = append(ins, in)
		d.apis = append(d.apis, "http://"+reachableAddress(in.addrs[0], "127.0.0.1"))
		if i == 0 {
			if err := d.initialize(ctx); err != nil {
				return ins, err
			}
		}
	}
	if err := d.waitForVoters(ctx, ins); err != nil {
		return ins, err
	}
	return ins, d.checkRoot(ctx)
}

func (d *devCluster) nodeConfig(i int) nodeConfig {
	api, peer := 0, 0
	if d.port > 0 {
		api = d.port + i*devPortStep
		peer = api + 1
	}
	name := fmt.Sprintf("node%d", i+1)
	log := d.log.Named(name)
	c := nodeConfig{
		stdout:  d.env.Stdout,
		cluster: cluster.Config{DataDir: filepath.Join(d.dir, name), NodeID: name, Multiplier: d.multiplier, Logger: log, Join: cluster.Join{Key: d.key}},
		api:     httpapi.Config{Logger: log, Genesis: httpapi.Genesis{ClusterName: "grove-dev", RootTokenID: d.flags.devRoot}},
	}
	if !d.flags.devNoKV {
		c.api.Engines.SampleMount = devSecrets + "/"
	}
	c.cluster.Advertise.Version = d.env.Version
	c.listeners = []listenerConfig{{address: net.JoinHostPort(d.host, strconv.Itoa(api))}}
	// All peers are in this process, so the cluster port uses loopback instead of a wildcard host.
	host, _, _ := net.SplitHostPort(reachableAddress(c.listeners[0].address, "127.0.0.1"))
	c.cluster.ClusterAddr = net.JoinHostPort(host, strconv.Itoa(peer))
	c.fitMemory(tuning.Memory() / int64(d.flags.devNodes)) // the nodes share this process
	if i > 0 {
		c.cluster.Join.Addresses = []string{d.apis[0]}
	}
	return c
}

// initialize initializes the cluster through the first node's API, if necessary.
func (d *devCluster) initialize(ctx context.Context) error {
	c := client.New(d.apis[0], "")
	st, err := c.Call(ctx, http.MethodGet, "sys/init", nil, nil)
	if err != nil {
		return err
	}
	if done, _ := st.Fields["initialized"].(bool); done {
		d.root = d.flags.devRoot
		return nil
	}
	a, err := c.Call(ctx, http.MethodPut, "sys/init", nil, map[string]any{})
	if err != nil {
		return err
	}
	d.root, _ = a.Fields["root_token"].(string)
	return d.mountSecrets(ctx)
}

// checkRoot verifies the root token. A cluster in -dev-data keeps the root token of its first
// start, so a different one is an error.
func (d *devCluster) checkRoot(ctx context.Context) error {
	if d.root == "" {
		return nil
	}
	c := client.New(d.apis[0], d.root)
	_, err := c.Call(ctx, http.MethodGet, "auth/token/lookup-self", nil, nil)
	var api *client.APIError
	if errors.As(err, &api) && api.Status == http.StatusForbidden {
		return fmt.Errorf("-dev-data=%s: the cluster in this folder does not know the given root token", d.flags.devData)
	}
	return err
}

// waitForVoters waits until every node knows the leader and sees all nodes as voters.
func (d *devCluster) waitForVoters(ctx context.Context, ins []*instance) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(1, d.multiplier)*float64(devStartTimeout)))
	defer cancel()
	return poll(ctx, "the development cluster is ready", func() bool {
		for _, in := range ins {
			st := in.node.Status()
			voters := 0
			for _, s := range st.Servers {
				if s.Voter {
					voters++
				}
			}
			if !st.Initialized || st.Leader.ID == "" || voters != len(ins) {
				return false
			}
		}
		return true
	})
}

func poll(ctx context.Context, what string, ok func() bool) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("waiting until %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// aliasCommand returns a shell command that aliases grove to this binary, or "" if PATH already
// leads to it. A binary built by `go run` is not in PATH.
func aliasCommand(program string, err error) string {
	found, _ := exec.LookPath("grove")
	a, errA := os.Stat(program)
	b, errB := os.Stat(found)
	if err != nil || errA != nil || errB == nil && os.SameFile(a, b) {
		return ""
	}
	return "alias grove='" + strings.ReplaceAll(program, "'", `'\''`) + "'\n  "
}

// printBanner prints the addresses, the root token and commands to try.
func (d *devCluster) printBanner(env *process.Env) {
	root := cmp.Or(d.root, "(unchanged since the first start)")
	kept := "in a temporary directory, deleted on exit"
	if d.flags.devData != "" {
		kept = "kept in " + d.flags.devData
	}
	export := aliasCommand(os.Executable()) + "export VAULT_ADDR=" + d.apis[len(d.apis)-1]
	if d.root != "" {
		export += " VAULT_TOKEN=" + d.root
	}
	fmt.Fprintf(env.Stdout, `Grove v%s, development cluster of %d node(s): not for production.

  API         %s
  Web UI      %s/ui/
  Root token  %s
  State       %s

Try, in another terminal:

  %s
  grove status
  grove token create -policy=default -ttl=1h -use-limit=3
  grove operator raft list-peers

Press Ctrl-C to stop.
`, env.Version, d.flags.devNodes, strings.Join(d.apis, "  "), d.apis[0], root, kept, export)
}
