package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/periodic"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/httpapi"
)

// nodeConfig is one node with its listeners, whatever it was configured by.
type nodeConfig struct {
	cluster   cluster.Config
	api       httpapi.Config
	listeners []listenerConfig
	stdout    io.Writer // of audit devices; nil: nowhere
	// permissions are those of audit devices that are enabled through the API; nil: all.
	permissions *audit.Permissions
	// transferLeadership: a stop hands leadership over. leave: and takes the node out of the cluster.
	transferLeadership, leave bool
}

// instance is a running node. Its goroutines end with stop.
type instance struct {
	node                      *cluster.Node
	log                       hclog.Logger
	auditBroker               *audit.Broker
	servers                   []*http.Server
	tlsListeners              []*listenerTLS
	addrs                     []string // bound, of the API
	failed                    chan error
	done                      chan struct{} // closed by stop
	running                   sync.WaitGroup
	transferLeadership, leave bool
}

// startNode binds the listeners, opens the node and serves. The listeners come first, so
// that a port in use is found before anything is touched, and their address can be announced.
func startNode(c nodeConfig) (*instance, error) {
	in := &instance{log: c.api.Logger, transferLeadership: c.transferLeadership, leave: c.leave, failed: make(chan error, len(c.listeners)+1), done: make(chan struct{})}
	fitFileLimit(c.listeners, raiseFileLimit(), in.log)
	ls, err := in.listen(c.listeners)
	if err != nil {
		return nil, err
	}
	closeAll := func() {
		for _, l := range ls {
			l.Close()
		}
	}
	in.fillAdvertise(&c)
	secrets := registry.LeaseEngines()
	c.cluster.LeaderTask = leaderTasks(secrets, &c.api)
	if in.node, err = cluster.Open(c.cluster); err != nil {
		closeAll()
		return nil, ExplainStartError(err)
	}
	c.api.Now = in.node.Now
	in.auditBroker = in.newAuditBroker(c.stdout, c.permissions)
	c.api.Audit = in.auditBroker
	c.api.Store, c.api.Cluster, c.api.Trust, c.api.Autopilot, c.api.Snapshots, c.api.Version = in.node, in.node, in.node, in.node, in.node, apiVersion+"+grove."+c.cluster.Advertise.Version
	c.api.RootKeyFile = RootKeyFile(c.cluster.DataDir)
	c.api.Keys, c.api.Engines.Sealer = in.node.Keys(), in.node.Keys()
	c.api.Engines.Methods, c.api.Engines.Secrets = registry.Methods(), secrets
	handler, err := httpapi.New(c.api)
	if err != nil {
		closeAll()
		return nil, errors.Join(err, in.node.Close())
	}
	for i, l := range ls {
		in.serve(l, c.listeners[i].proxies.Handler(handler), c.listeners[i].timeouts)
	}
	in.running.Go(in.watchFailure)
	in.running.Go(in.syncAuditDevices)
	in.running.Go(in.recordDeaths)
	return in, nil
}

// leaderTasks are what only a leader does for engines: taking back what dead leases stand for, and
// what is due by itself.
func leaderTasks(secrets map[string]engine.LeaseEngine, api *httpapi.Config) func(context.Context, *cluster.Node) {
	log := func(string, ...any) {}
	if api.Logger != nil {
		log = func(text string, args ...any) { api.Logger.Warn(text, args...) }
	}
	var once sync.Once
	var revocations *revoker.Worker
	var periodicTasks *periodic.Worker
	return func(ctx context.Context, n *cluster.Node) {
		once.Do(func() {
			sealer := n.Keys() // what requests seal with, too
			revocations = revoker.New(revoker.Config{Engines: secrets, Sealer: sealer, Log: log, Now: n.Now, Rand: rand.Reader})
			periodicTasks = periodic.New(periodic.Config{Engines: secrets, Sealer: sealer, Log: log, Now: n.Now, Rand: rand.Reader})
		})
		var both sync.WaitGroup
		both.Go(func() { revocations.Run(ctx, n) })
		periodicTasks.Run(ctx, n)
		both.Wait()
	}
}

// fillAdvertise fills in how clients and peers reach and see the node.
func (in *instance) fillAdvertise(c *nodeConfig) {
	a := &c.cluster.Advertise
	if a.API == "" && len(in.addrs) > 0 {
		scheme := "http://"
		if c.listeners[0].tls != nil {
			scheme = "https://"
		}
		a.API = scheme + reachableAddress(in.addrs[0], "")
	}
	if host, err := os.Hostname(); err == nil {
		a.Hostname = host
	}
}

// ExplainStartError says what an operator wants to read about the usual troubles at start.
func ExplainStartError(err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		var op *net.OpError
		if errors.As(err, &op) && op.Addr != nil {
			return fmt.Errorf("%s is in use by another process", op.Addr)
		}
		return fmt.Errorf("the address is in use by another process: %w", err)
	case errors.Is(err, os.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("not allowed to write or bind: %w", err)
	}
	return err
}

// watchFailure hands on that the replica cannot be trusted any more.
func (in *instance) watchFailure() {
	select {
	case err := <-in.node.Failed():
		in.failed <- err
	case <-in.done:
	}
}

// reload reads the certificates and opens the audit devices again.
func (in *instance) reload() {
	in.auditBroker.Reopen()
	for _, l := range in.tlsListeners {
		if err := l.load(); err != nil {
			in.log.Error("the certificates in use stay", "error", err)
			continue
		}
		in.log.Info("certificate and client CAs read again", "file", l.options.CertFile)
	}
}

// stop hands leadership over, drains the API, leaves the cluster if it is to, closes the node, and
// waits for everything. Each step has a bound.
func (in *instance) stop() error {
	if in.transferLeadership {
		in.node.Yield(context.Background())
	}
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	close(in.done)
	var err error
	for _, s := range in.servers {
		if e := s.Shutdown(ctx); e != nil { // too slow: cut
			err = errors.Join(err, s.Close())
		}
	}
	if in.leave {
		if e := in.node.Leave(context.Background()); e != nil {
			in.log.Error("this node stays a member", "error", e)
		}
	}
	err = errors.Join(err, in.node.Close())
	in.running.Wait()
	in.auditBroker.Close()
	return err
}

// apiVersion is the release of the reference whose API is served. Clients compare the version of a
// server to learn what it can do.
const apiVersion = "1.21.1"

// RootKeyFile is where a node writes the key of a root generation.
func RootKeyFile(dataDir string) string { return filepath.Join(dataDir, "generate-root.key") }
