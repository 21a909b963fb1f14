package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cmd/grove/internal/pluginimage"
	"github.com/tokengrove/grove/cmd/grove/internal/tracing"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/ui"
	"github.com/tokengrove/grove/internal/plugindir"
)

// instance is a running node. Its goroutines end with stop.
type instance struct {
	node                      *cluster.Node
	openNode                  atomic.Pointer[cluster.Node] // node, for the tasks that cluster.Open starts
	api                       httpapi.Handler
	apiReady                  chan struct{} // closed when api is set
	handler                   http.Handler
	log                       hclog.Logger
	auditBroker               *audit.Broker
	plugins                   *plugin.Runner
	pluginHost                *pluginhost.Host
	declarations              *pluginDeclarations
	events                    *event.Buffer
	tracer                    *tracing.Tracer // nil while tracing is off
	tracingError              string          // why it is off despite an endpoint
	servers                   []*http.Server
	tlsListeners              []*listenerTLS
	addrs                     []string // bound API addresses
	failed                    chan error
	done                      chan struct{} // closed by stop
	running                   sync.WaitGroup
	transferLeadership, leave bool
	gate                      *gate // serves the API in place of servers; may be nil
	initializes               bool  // runs initialize blocks
}

// startNode binds the listeners, opens the node and serves the API. Binding first detects a busy
// port before any data changes, and provides the address to advertise.
func startNode(c nodeConfig) (*instance, error) {
	in := &instance{
		log: c.api.Logger, transferLeadership: c.transferLeadership, leave: c.leave,
		failed: make(chan error, len(c.listeners)+2), done: make(chan struct{}), apiReady: make(chan struct{}),
	}
	own := c.listeners
	if in.gate = c.gate; in.gate != nil {
		own, in.addrs = in.gate.extAuthz, in.gate.front.addrs
	} else {
		fitFileLimit(own, raiseFileLimit(), in.log)
	}
	ls, err := in.listen(own)
	if err != nil {
		return nil, err
	}
	closeAll := func() {
		for _, l := range ls {
			l.Close()
		}
		for _, s := range in.servers {
			s.Close()
		}
	}
	servedEarly := func(i int) bool { return c.loading != nil && own[i].extAuthz == nil }
	for i, l := range ls {
		if servedEarly(i) {
			in.serve(l, c.loading, own[i])
		}
	}
	in.fillAdvertise(&c)
	in.preparePlugins(&c)
	c.api.Engines.Outside = remote.Node()
	c.api.Engines.Methods = registry.Methods()
	c.api.Engines.Secrets, c.api.Engines.Leaseless = registry.SecretsEngines()
	database.HostPlugins(c.api.Engines.Secrets["database"], in.plugins)
	in.auditBroker = in.newAuditBroker(&c)
	c.cluster.LeaderTask = in.leaderTasks(&c.api)
	c.cluster.CanAudit = in.auditBroker.Works
	if in.node, err = cluster.Open(c.cluster); err != nil {
		closeAll()
		return nil, ExplainStartError(err)
	}
	in.openNode.Store(in.node)
	handler, err := in.newHandler(&c)
	if err != nil {
		closeAll()
		return nil, errors.Join(err, in.node.Close())
	}
	in.declarations.startDownloads()
	handler = in.startInitializer(c.initializer, handler)
	if c.devSeal != nil {
		handler = c.devSeal.wrap(&c, in.node, handler)
	}
	for i, l := range ls {
		if servedEarly(i) {
			c.loading.api.Store(&handler)
		} else {
			in.serve(l, handler, own[i])
		}
	}
	for _, l := range in.tlsListeners {
		in.running.Go(func() { l.reloadWhenChanged(in.done, in.log) })
	}
	in.running.Go(in.watchFailure)
	in.handler = handler
	in.running.Go(in.syncAuditDevices)
	in.running.Go(in.recordDeaths)
	return in, nil
}

// preparePlugins creates the runner and the installer, which start nothing yet.
func (in *instance) preparePlugins(c *nodeConfig) {
	c.plugins.Logger, c.plugins.Version = in.log.Named("plugin"), apiVersion
	c.plugins.CheckWriters = func() error { return in.checkStoredWriters(plugindir.Dir(in.plugins.Directory())) }
	c.plugins.AwaitBlocks = func(ctx context.Context, want catalog.Ref) error {
		return in.declarations.awaitBlocks(ctx, in.node, want)
	}
	in.plugins = plugin.NewRunner(c.plugins)
	installer := pluginimage.NewInstaller(pluginimage.NewDirectory(in.plugins, c.plugins), c.plugins.Logger)
	in.declarations = &pluginDeclarations{options: c.pluginOptions, runner: in.plugins, installer: installer, log: in.log}
	c.api.Engines.Plugins = in.plugins
}

// newHandler connects the HTTP API to the open node, its audit devices and the engines, and adds
// the web interface.
func (in *instance) newHandler(c *nodeConfig) (http.Handler, error) {
	c.api.Now = in.node.Now
	in.events = event.NewBuffer(event.DefaultCapacity)
	in.events.LimitBytes(cmp.Or(c.eventBytes, event.DefaultBytes))
	in.node.SetEventSink(in.events)
	in.auditBroker.SetNode(in.node.ID())
	in.node.SetAuditProbe(in.auditBroker)
	c.api.Audit, c.api.Events = in.auditBroker, in.events
	c.api.Voters, c.api.History, c.api.Health = in.node, in.node, in.node
	c.api.Store, c.api.Cluster, c.api.Trust, c.api.Autopilot, c.api.Snapshots, c.api.Version = in.node, in.node,
		in.node, in.node, in.node, apiVersion+"+grove."+c.cluster.Advertise.Version
	c.api.CertificateEnds = in.certificateEnds
	c.api.RootKeyFile, c.api.WriteRootKey = RootKeyFile(c.cluster.DataDir), disk.WriteFile
	c.api.Seals, c.api.Admission, c.api.Peers = in.node, in.node, in.node
	c.api.Prober, c.api.UnsealKeys, c.api.Archive, c.api.Ceremonies = in.node, in.node, in.node, in.node
	if in.gate != nil {
		c.api.SealNode = in.gate.seal
	}
	if c.devSeal != nil {
		c.api.SealAPI = c.devSeal.seal
	}
	if keeper := c.cluster.Seal; keeper != nil {
		c.api.ImpliesSeal = keeper.IsUndecided
		c.api.SealRootKey = func(key []byte) ([]byte, error) { return keeper.SealFile(RootKeyPurpose, key) }
	}
	c.api.Keys, c.api.Engines.Sealer = in.node.Keys(), in.node.Keys()
	if c.source != nil {
		effective, err := c.effective(in.node.ID(), in.node.Status().ClusterAddr)
		if err != nil {
			return nil, err
		}
		c.api.Configuration = effective.sanitized()
	}
	if err := in.startPluginHost(&c.api, c.revocationTimeout); err != nil {
		return nil, err
	}
	in.startTracing(c)
	in.reportDetails(c)
	api, err := httpapi.New(c.api)
	if err != nil {
		in.tracer.Close()
		in.pluginHost.Close()
		return nil, err
	}
	in.api = api.(httpapi.Handler)
	close(in.apiReady)
	in.running.Go(func() { in.sampleActivity(in.api) })
	if c.disableUI {
		return ui.Disabled(api), nil
	}
	return ui.New(in.api, in.log), nil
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
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Addr != nil {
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
	if in.auditBroker != nil { // the listeners of a gate have none
		in.auditBroker.Reopen()
	}
	for _, l := range in.tlsListeners {
		l.reload(in.log)
	}
}

// apiVersion is the Vault release whose API Grove serves. Clients detect features by this version.
const apiVersion = "1.21.1"

// RootKeyPurpose is the purpose of the envelope in the RootKeyFile of a node with a seal.
const RootKeyPurpose = "root generation"

// RootKeyFile returns the file to which a node writes the key for `operator generate-root`.
func RootKeyFile(dataDir string) string { return filepath.Join(dataDir, "generate-root.key") }
