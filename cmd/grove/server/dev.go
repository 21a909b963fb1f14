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
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/livelog"
	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/tuning"
)

// devPortStep is the distance between the ports of two development nodes.
const devPortStep = 10

// devStartTimeout limits the startup of a development cluster. It is scaled by the multiplier.
const devStartTimeout = 30 * time.Second

// devLogLevel is the default level, which keeps the banner visible.
const devLogLevel = "error"

// serveDev runs a development cluster: real nodes with real Raft, in one process on loopback.
func serveDev(ctx context.Context, f *serverFlags, env *process.Env, hangup <-chan os.Signal) error {
	f.devRoot = env.Setting(f.devRoot, "DEV_ROOT_TOKEN_ID")
	f.devListen = cmp.Or(env.Setting(f.devListen, "DEV_LISTEN_ADDRESS"), "127.0.0.1:8200")
	if f.devThreeNodes {
		f.devNodes = 3
	}
	d, err := newDevCluster(f, env)
	if err != nil {
		return err
	}
	logFile := logfile.New(f.overrideLogFile(d.config.LogFile), env.Stderr)
	defer logFile.Close()
	level := cmp.Or(f.logLevel, d.config.LogLevel, devLogLevel)
	if d.log, err = livelog.New(logFile, level, cmp.Or(f.logFormat, d.config.LogFormat)); err != nil {
		return err
	}
	dir, cleanup, err := devDataDir(f.devData, devLayout{Nodes: f.devNodes, Listen: f.devListen}, env)
	if err != nil {
		return err
	}
	defer cleanup()
	d.dir = dir
	limitMemory(d.log.Logger())
	if err := d.createLatch(); err != nil {
		return err
	}
	ins, err := d.start(ctx)
	if err == nil {
		d.registerPlugins(ctx, ins[0].plugins)
		d.storeToken(ctx, ins[0])
		d.printBanner(env)
	}
	d.latch.open()
	if err != nil {
		return errors.Join(err, stopAll(ins))
	}
	removePID, err := writePID(d.config.PIDFile)
	if err != nil {
		return errors.Join(err, stopAll(ins))
	}
	defer removePID()
	if env.OnReady != nil {
		env.OnReady(d.apis, d.root)
	}
	until, cancel := context.WithCancel(context.Background())
	defer cancel()
	end := func() {
		if level == "" { // hide the expected connection errors during shutdown
			d.log.Configure(hclog.Off)
		}
		cancel()
	}
	defer context.AfterFunc(ctx, end)()
	return waitAndStop(until, env, hangup, func() {
		logFile.Reopen()
		for _, in := range ins {
			in.reload()
		}
		d.reloadPluginBlocks(ins)
	}, ins...)
}

// devCluster holds the state for starting a development cluster.
type devCluster struct {
	flags      *serverFlags
	config     *config // the options that the nodes share, and further listeners of the first
	latch      *devLatch
	dir        string
	host       string
	port       int // first API port; 0: any free ports
	log        *livelog.Log
	env        *process.Env
	apis       []string // API URLs
	key        string   // cluster key; can change at each start, as all nodes are local
	root       string   // root token; "" if an earlier start chose it
	unsealKey  string   // "" unless this start has initialized the cluster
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
		return nil, fmt.Errorf("-dev-listen-address=%s: the port must leave room for %d node(s)",
			f.devListen, f.devNodes)
	}
	if port == 0 && f.devData != "" && f.devNodes > 1 {
		return nil, errors.New("-dev-data with several nodes requires a fixed port in -dev-listen-address")
	}
	c, warnings, err := loadDevConfig(f, env)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		fmt.Fprintln(env.Stderr, "Warning:", w)
	}
	key := rand.Text() + rand.Text()
	return &devCluster{
		flags: f, config: c, env: env, host: host, port: port, key: key, multiplier: env.DevMultiplier,
	}, nil
}

// certFile returns the path of a file of -dev-tls.
func (d *devCluster) certFile(name string) string {
	return filepath.Join(cmp.Or(d.flags.devCertDir, d.dir), name)
}

// createLatch sets d.latch, and writes the certificates that it trusts with -dev-tls.
func (d *devCluster) createLatch() error {
	if !d.flags.devTLS {
		d.latch = newDevLatch(nil)
		return nil
	}
	hostname, _ := os.Hostname()
	roots, err := writeDevCertificates(d.certFile(""), append(d.flags.devHosts, d.host, hostname))
	if err != nil {
		return fmt.Errorf("-dev-tls: %w", err)
	}
	d.latch = newDevLatch(roots)
	return nil
}

// client returns a client of the first node that passes the latch.
func (d *devCluster) client() *client.Client {
	c := client.New(d.apis[0], d.root)
	c.SetTransport(d.latch)
	return c
}

// storeToken lets the commands of this user work without a login. A failure is only a warning.
func (d *devCluster) storeToken(ctx context.Context, first *instance) {
	if d.flags.devNoStoreToken || d.root == "" {
		return
	}
	address := reachableAddress(first.addrs[0], "127.0.0.1")
	if err := storeDevToken(ctx, d.env, d.root, address, d.flags.devData == ""); err != nil {
		fmt.Fprintf(d.env.Stderr, "Warning: the root token is not stored, so commands need VAULT_TOKEN: %v\n", err)
	}
}

// start starts the nodes in order and initializes the cluster on the first.
func (d *devCluster) start(ctx context.Context) ([]*instance, error) {
	var ins []*instance
	scheme := "http://"
	if d.flags.devTLS {
		scheme = "https://"
	}
	for i := range d.flags.devNodes {
		c, err := d.nodeConfig(i)
		if err != nil {
			return ins, err
		}
		in, err := startNode(*c)
		if err != nil {
			return ins, fmt.Errorf("node %d: %w", i+1, err)
		}
		ins = append(ins, in)
		d.apis = append(d.apis, scheme+reachableAddress(in.addrs[0], "127.0.0.1"))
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

// listener returns the listener of the node with the index i.
func (d *devCluster) listener(i int) listenerBlock {
	api, peer := 0, 0
	if d.port > 0 {
		api = d.port + i*devPortStep
		peer = api + 1
	}
	l := listenerBlock{Address: net.JoinHostPort(d.host, strconv.Itoa(api))}
	l.TLS = tlsBlock{Disable: !d.flags.devTLS, CertFile: d.certFile(devCertFile), KeyFile: d.certFile(devKeyFile)}
	// All peers are in this process, so the cluster port uses loopback instead of a wildcard host.
	host, _, _ := net.SplitHostPort(reachableAddress(l.Address, "127.0.0.1"))
	l.ClusterAddress = net.JoinHostPort(host, strconv.Itoa(peer))
	return l
}

// devProbeTimeout is long, because nodes in one process never fail alone, but a busy machine delays them.
const devProbeTimeout = 10 * time.Second

func (d *devCluster) nodeConfig(i int) (*nodeConfig, error) {
	name, c := fmt.Sprintf("node%d", i+1), *d.config
	c.Storage = &storageBlock{
		Type: raftStorage, Path: filepath.Join(d.dir, name), NodeID: name, Multiplier: d.multiplier,
	}
	c.ClusterName, c.Join.Key = cmp.Or(c.ClusterName, "grove-dev"), d.key
	c.Listeners = []listenerBlock{d.listener(i)}
	if i == 0 {
		c.Listeners = append(c.Listeners, d.config.Listeners...)
	}
	if d.flags.devNodes == 1 {
		c.relaxStandaloneAddresses() // no other node joins, so the warnings do not matter
	}
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	if err := c.checkProtections(); err != nil {
		return nil, err
	}
	n, err := c.nodeConfig(d.log.Logger().Named(name))
	if err != nil {
		return nil, err
	}
	n.stdout, n.getenv, n.permissions = d.env.Stdout, d.env.Getenv, nil
	n.showLogFlags(d.flags, devLogLevel)
	n.api.Log, n.devSeal = d.log, new(devSeal)
	n.api.Genesis.RootTokenID, n.cluster.Advertise.Version = d.flags.devRoot, d.env.Version
	if !d.flags.devNoKV {
		n.api.Engines.SampleMount = devSecrets + "/"
	}
	for j := range n.listeners {
		n.listeners[j].latch = d.latch
	}
	n.cluster.Tune.ProbeTimeout = devProbeTimeout
	n.cluster.Tune.NoGossip = d.flags.devNodes == 1        // test suites use its port for other servers
	n.fitMemory(tuning.Memory() / int64(d.flags.devNodes)) // the nodes share this process
	if i > 0 {
		n.cluster.Join.Addresses, n.cluster.Join.HTTP.Transport = []string{d.apis[0]}, d.latch
	}
	return n, nil
}

// initialize initializes the cluster through the first node's API, if necessary.
func (d *devCluster) initialize(ctx context.Context) error {
	c := d.client()
	st, err := c.Call(ctx, http.MethodGet, "sys/init", nil, nil)
	if err != nil {
		return err
	}
	if done, _ := st.Fields["initialized"].(bool); done {
		d.root = d.flags.devRoot
		return nil
	}
	a, err := c.Call(ctx, http.MethodPut, "sys/init", nil, map[string]int{"secret_shares": 1, "secret_threshold": 1})
	if err != nil {
		return err
	}
	d.root, _ = a.Fields["root_token"].(string)
	if keys, _ := a.Fields["keys_base64"].([]any); len(keys) > 0 {
		d.unsealKey, _ = keys[0].(string)
	}
	return d.mountSecrets(ctx)
}

// checkRoot verifies the root token. A cluster in -dev-data keeps the root token of its first
// start, so a different one is an error.
func (d *devCluster) checkRoot(ctx context.Context) error {
	if d.root == "" {
		return nil
	}
	_, err := d.client().Call(ctx, http.MethodGet, "auth/token/lookup-self", nil, nil)
	if api, ok := errors.AsType[*client.APIError](err); ok && api.Status == http.StatusForbidden {
		return fmt.Errorf("-dev-data=%s: the cluster in this folder does not know the given root token",
			d.flags.devData)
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
