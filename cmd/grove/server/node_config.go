package server

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/selfinit"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/plugin"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi"
)

// nodeConfig describes a node and its listeners. It comes from configuration files or from -dev.
type nodeConfig struct {
	source    *config // a copy, for sys/config/state/sanitized; nil: the route answers 404
	cluster   cluster.Config
	api       httpapi.Config
	listeners []listenerConfig
	stdout    io.Writer                // for audit devices; nil: discarded
	getenv    func(name string) string // for tracing; nil: it is off
	// permissions restrict audit devices that are enabled through the API; nil allows everything.
	permissions         *audit.Permissions
	initializer         *selfinit.Initializer // nil unless the node may have to create a cluster
	loading             *loadingHandler       // nil unless the node has waited for its key service
	gate                *gate                 // nil unless unseal keys are or become the seal
	devSeal             *devSeal              // nil unless the node belongs to a development cluster
	auditDevices        []table.Device        // declared in the configuration
	ignoredRestrictions []string              // for a diagnosis
	plugins             plugin.Config
	revocationTimeout   time.Duration                  // of a plugin; 0: the default
	pluginOptions       *atomic.Pointer[pluginOptions] // for the blocks, which SIGHUP replaces
	// On shutdown, transferLeadership hands leadership to a peer, and leave removes the node from
	// the cluster.
	transferLeadership, leave bool
	disableUI                 bool
	eventBytes                int // bounds the buffer of events; 0: the default
}

// nodeConfig converts the configuration into the input of startNode. Its only file access is
// reading certificates, the cluster key and the seal key.
func (c *config) nodeConfig(log hclog.Logger) (*nodeConfig, error) {
	if err := c.checkRestrictions(); err != nil {
		return nil, err
	}
	join, err := c.Storage.join(&discovery{services: c.Discovery, log: log})
	if err != nil {
		return nil, err
	}
	join.Token = c.Join.Token
	if join.Key, err = c.Join.key(log); err != nil {
		if !cluster.HasCluster(c.Storage.Path) {
			return nil, err
		}
		log.Warn("this member starts without its cluster key, and admits no node with that key: "+
			"restore the file, and restart the node", "error", err)
	}
	sealKey, err := readSealKey(c.SealKeyFile)
	if err != nil {
		return nil, err
	}
	n := &nodeConfig{
		ignoredRestrictions: c.ignoredRestrictions(),
		revocationTimeout:   max(c.MaxRequestDuration, 0),
		cluster: cluster.Config{
			DataDir: c.Storage.Path, NodeID: c.Storage.NodeID, Multiplier: c.Storage.Multiplier, Logger: log,
			SealKey: sealKey,
			Join:    join,
			Zone:    c.Storage.Zone,
			Tune: cluster.Tuning{
				SnapshotThreshold: uint64(c.Storage.Snapshots.Threshold),
				TrailingLogs:      uint64(c.Storage.Snapshots.Trailing),
				SnapshotInterval:  c.Storage.Snapshots.Interval, ClockSkew: c.Storage.ClockSkew,
				CheckInterval: c.Storage.CheckInterval,
			},
		},
		api: httpapi.Config{
			Logger: log, Genesis: httpapi.Genesis{ClusterName: c.ClusterName}, DefaultTTL: c.DefaultTTL,
			MaxTTL: c.MaxTTL, Limits: c.Limits,
		},
	}
	n.cluster.Seal = c.Seal.keeper()
	source := *c
	n.disableUI, n.source = !c.UI, &source
	n.plugins, n.pluginOptions = c.runnerConfig(), new(atomic.Pointer[pluginOptions])
	n.pluginOptions.Store(&c.Plugins)
	n.cluster.PluginDirectory = n.plugins.Directory
	n.permissions = &audit.Permissions{
		Directory: c.Audit.Directory, DataDir: c.Storage.Path, Raw: c.Audit.Raw, Prefix: c.Audit.Prefix,
	}
	if c.Audit.Directory == defaultAuditDirectory {
		n.permissions.FurtherDirectories = c.Audit.Further
	}
	n.auditDevices, n.api.Engines.Lockouts = c.Audit.Devices, lockoutDefaults(c.Lockouts)
	if n.api.Limits.StaleAge == 0 {
		n.api.Limits.StaleAge = -1
	}
	if c.hasStaleReads() {
		n.cluster.StaleAge, n.api.LocalAnswers = c.Limits.StaleAge, true
	}
	for i, l := range c.Listeners {
		t, err := l.TLS.open()
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", l.Address, err)
		}
		if t != nil {
			t.review = c.reviewCertificates
		}
		l.Requests.MaxDuration = c.requestDuration(&l)
		n.listeners = append(n.listeners, listenerConfig{
			address: l.Address, tls: t, timeouts: l.Timeouts, connections: l.Connections, proxies: l.Proxies,
			extAuthz: l.ExtAuthz, restrictions: c.restrictionsOf(i),
			proxyProtocol: l.ProxyProtocol, requests: l.Requests, metricsOnly: l.MetricsOnly,
		})
	}
	n.cluster.ClusterAddr, err = c.clusterBind()
	if err != nil {
		return nil, err
	}
	return n, c.advertise(n)
}

// reloadJoin applies the TLS settings of the retry_join blocks in c.
func (n *nodeConfig) reloadJoin(c *config) error {
	return n.cluster.Join.HTTP.Transport.(*joinTransport).reload(c.Storage.Joins)
}

// clusterBind returns the first cluster_address of any listener, or else the first API address with
// the next port.
func (c *config) clusterBind() (string, error) {
	for _, l := range c.Listeners {
		if l.ClusterAddress != "" {
			return l.ClusterAddress, nil
		}
	}
	addr, err := nextPort(c.Listeners[0].Address)
	if err != nil {
		return "", fmt.Errorf("listener: %w", err)
	}
	return addr, nil
}

// advertise sets the advertised addresses. Without cluster_addr, the host of api_addr replaces a
// wildcard in the cluster address.
func (c *config) advertise(n *nodeConfig) error {
	n.cluster.Advertise.API = strings.TrimRight(c.APIAddr, "/")
	if c.ClusterAddr != "" {
		u, err := url.Parse(c.ClusterAddr)
		if err != nil {
			return fmt.Errorf("cluster_addr: %w", err)
		}
		n.cluster.Advertise.Cluster = u.Host
		if u.Port() == "" {
			_, port, err := net.SplitHostPort(n.cluster.ClusterAddr)
			if err != nil {
				return fmt.Errorf("cluster_addr: %w", err)
			}
			n.cluster.Advertise.Cluster = net.JoinHostPort(u.Hostname(), port)
		}
		return nil
	}
	host := ""
	if u, err := url.Parse(c.APIAddr); err == nil {
		host = u.Hostname()
	}
	if addr := reachableAddress(n.cluster.ClusterAddr, host); addr != n.cluster.ClusterAddr {
		n.cluster.Advertise.Cluster = addr
	}
	return nil
}

// key returns the cluster key from cluster_key or cluster_key_file.
func (j *joinSecrets) key(log hclog.Logger) (string, error) {
	if j.KeyFile == "" {
		return j.Key, nil
	}
	text, err := textfile.Read(j.KeyFile)
	if err != nil {
		return "", fmt.Errorf("cluster_key_file: %w", err)
	}
	if st, err := os.Stat(j.KeyFile); err == nil && st.Mode().Perm()&0o007 != 0 {
		log.Warn("the cluster key file is world-readable", "file", j.KeyFile,
			"mode", fmt.Sprintf("%04o", st.Mode().Perm()))
	}
	key := strings.TrimSpace(text)
	if key == "" {
		return "", fmt.Errorf("cluster_key_file: %s is empty", j.KeyFile)
	}
	return key, nil
}

// readSealKey reads seal_key_file. It returns the zero key if file is "".
func readSealKey(file string) (seal.Key, error) {
	if file == "" {
		return seal.Key{}, nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return seal.Key{}, fmt.Errorf("seal_key_file: %w", err)
	}
	k, err := seal.ParseKey(text)
	if err != nil {
		return k, fmt.Errorf("seal_key_file %s: %w", file, err)
	}
	return k, nil
}
