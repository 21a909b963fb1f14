package server

import (
	"cmp"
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
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/engine/notifier"
	"github.com/tokengrove/grove/engine/periodic"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/revoker"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/ui"
)

// nodeConfig describes a node and its listeners. It comes from configuration files or from -dev.
type nodeConfig struct {
	cluster   cluster.Config
	api       httpapi.Config
	listeners []listenerConfig
	stdout    io.Writer // for audit devices; nil: discarded
	// permissions restrict audit devices that are enabled through the API; nil allows everything.
	permissions  *audit.Permissions
	auditDevices []table.Device // declared in the configuration
	// On shutdown, transferLeadership hands leadership to a peer, and leave removes the node from
	// the cluster.
	transferLeadership, leave bool
	disableUI                 bool
	eventBytes                int // bounds the buffer of events; 0: the default
}

// instance is a running node. Its goroutines end with stop.
type instance struct {
	node                      *cluster.Node
	log                       hclog.Logger
	auditBroker               *audit.Broker
	events                    *event.Buffer
	servers                   []*http.Server
	tlsListeners              []*listenerTLS
	addrs                     []string // bound API addresses
	failed                    chan error
	done                      chan struct{} // closed by stop
	running                   sync.WaitGroup
	transferLeadership, leave bool
}

// startNode binds the listeners, opens the node and serves the API. Binding first detects a busy
// port before any data changes, and provides the address to advertise.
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
	in.auditBroker = in.newAuditBroker(&c)
	c.cluster.LeaderTask = leaderTasks(secrets, &c.api, in.auditBroker)
	if in.node, err = cluster.Open(c.cluster); err != nil {
		closeAll()
		return nil, ExplainStartError(err)
	}
	handler, err := in.newHandler(&c, secrets)
	if err != nil {
		closeAll()
		return nil, errors.Join(err, in.node.Close())
	}
	for i, l := range ls {
		in.serve(l, handler, c.listeners[i])
	}
	in.running.Go(in.watchFailure)
	in.running.Go(in.syncAuditDevices)
	in.running.Go(in.recordDeaths)
	return in, nil
}

// newHandler connects the HTTP API to the open node, its audit devices and the engines, and adds
// the web interface.
func (in *instance) newHandler(c *nodeConfig, secrets map[string]engine.LeaseEngine) (http.Handler, error) {
	c.api.Now = in.node.Now
	in.events = event.NewBuffer(event.DefaultCapacity)
	in.events.LimitBytes(cmp.Or(c.eventBytes, event.DefaultBytes))
	in.node.SetEventSink(in.events)
	c.api.Audit, c.api.Events = in.auditBroker, in.events
	c.api.Store, c.api.Cluster, c.api.Trust, c.api.Autopilot, c.api.Snapshots, c.api.Version = in.node, in.node, in.node, in.node, in.node, apiVersion+"+grove."+c.cluster.Advertise.Version
	c.api.CertificateEnds = in.certificateEnds
	c.api.RootKeyFile = RootKeyFile(c.cluster.DataDir)
	c.api.Keys, c.api.Engines.Sealer = in.node.Keys(), in.node.Keys()
	c.api.Engines.Methods, c.api.Engines.Secrets = registry.Methods(), secrets
	api, err := httpapi.New(c.api)
	switch {
	case err != nil:
		return nil, err
	case c.disableUI:
		return ui.Disabled(api), nil
	}
	return ui.New(api.(httpapi.Handler), in.log), nil
}

// leaderTasks returns the work that the leader does outside the cluster: revoking the credentials
// of ended leases, running periodic tasks and sending expiry notices.
func leaderTasks(secrets map[string]engine.LeaseEngine, api *httpapi.Config, broker *audit.Broker) func(context.Context, *cluster.Node) {
	log := func(string, ...any) {}
	if api.Logger != nil {
		log = func(text string, args ...any) { api.Logger.Warn(text, args...) }
	}
	var once sync.Once
	var revocations *revoker.Worker
	var periodicTasks *periodic.Worker
	return func(ctx context.Context, n *cluster.Node) {
		once.Do(func() {
			sealer := n.Keys() // the same keys that API requests use
			revocations = revoker.New(revoker.Config{Engines: secrets, Sealer: sealer, Log: log, Now: n.Now, Rand: rand.Reader})
			periodicTasks = periodic.New(periodic.Config{Engines: secrets, Sealer: sealer, Log: log, Now: n.Now, Rand: rand.Reader})
		})
		var tasks sync.WaitGroup
		tasks.Go(func() { revocations.Run(ctx, n) })
		tasks.Go(func() {
			vouched := (&request.Node{Store: n}).Vouched
			notifier.Run(ctx, notifier.Config{Store: n, Sealer: n.Keys(), Audit: broker, Log: log, Now: n.Now, Vouched: vouched})
		})
		rotator := &idtoken.Rotator{Store: n, Sealer: n.Keys(), Log: log, Now: n.Now}
		tasks.Go(func() { rotator.Run(ctx) })
		periodicTasks.Run(ctx, n)
		tasks.Wait()
	}
}

// fillAdvertise sets the advertised host name and the default of the advertised API address.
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

// ExplainStartError rewords common errors of binding a port or opening the data directory.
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

// watchFailure forwards a fatal error of the replica to in.failed.
func (in *instance) watchFailure() {
	select {
	case err := <-in.node.Failed():
		in.failed <- err
	case <-in.done:
	}
}

// reload reopens the audit devices and reloads the certificates.
func (in *instance) reload() {
	in.auditBroker.Reopen()
	for _, l := range in.tlsListeners {
		if err := l.load(); err != nil {
			in.log.Error("cannot reload certificates, keeping the current ones", "error", err)
			continue
		}
		in.log.Info("reloaded certificate and client CAs", "file", l.options.CertFile)
	}
}

// stop transfers leadership, drains the API, leaves the cluster if configured, closes the node and
// waits for its goroutines. Each step has a timeout.
func (in *instance) stop() error {
	flushed := in.flushUses() // if all nodes stop at once, the quorum does not outlast the drain
	if in.transferLeadership {
		in.node.Yield(context.Background())
	}
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	close(in.done)
	in.events.Close() // streams would delay the drain
	var err error
	for _, s := range in.servers {
		if e := s.Shutdown(ctx); e != nil { // timed out: drop the remaining connections
			err = errors.Join(err, s.Close())
		}
	}
	if flushed {
		in.flushUses()
	}
	if in.leave {
		if e := in.node.Leave(context.Background()); e != nil {
			in.log.Error("cannot leave the cluster: this node remains a member", "error", e)
		}
	}
	err = errors.Join(err, in.node.Close())
	in.running.Wait()
	in.auditBroker.Close()
	return err
}

// flushTimeout bounds how long flushUses delays a shutdown without a quorum.
const flushTimeout = time.Second

// flushUses replicates the last uses of tokens that only this node knows.
func (in *instance) flushUses() (ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if err := in.node.FlushUses(ctx); err != nil {
		in.log.Info("the most recent uses of tokens are not recorded", "error", err)
		return false
	}
	return true
}

// apiVersion is the Vault release whose API Grove serves. Clients detect features by this version.
const apiVersion = "1.21.1"

// RootKeyFile returns the file to which a node writes the key for `operator generate-root`.
func RootKeyFile(dataDir string) string { return filepath.Join(dataDir, "generate-root.key") }
