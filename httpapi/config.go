package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/internal/debugapi"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// The dependencies of the API are declared by the packages that use them.
type (
	// Store is the replicated state machine.
	Store = request.Store
	// Keys encrypts data with the cluster's keyring.
	Keys = request.Keys
	// Cluster reports the status of the node and changes the cluster's membership.
	Cluster = clusterapi.Cluster
	// Trust manages the credentials for TLS between nodes.
	Trust = clusterapi.Trust
	// Seals manages the seal key of the cluster.
	Seals = clusterapi.Seals
	// Admission admits nodes by unseal keys.
	Admission = clusterapi.Admission
	// UnsealKeys makes the unseal keys a seal, and replaces them.
	UnsealKeys = clusterapi.UnsealKeys
	// Ceremonies stores the running root generations and rekeys, so that all nodes share them.
	Ceremonies = clusterapi.Ceremonies
	// Autopilot reports the health of the members.
	Autopilot = clusterapi.Autopilot
	// Voters decides which members vote.
	Voters = clusterapi.Voters
	// Prober finds out which members answer.
	Prober = clusterapi.Prober
	// Snapshots saves, restores and verifies the replicated state.
	Snapshots = clusterapi.Snapshots
	// Archive writes or follows the archive of the cluster.
	Archive = clusterapi.Archive
	// History reads earlier states from an archive.
	History = request.History
	// Peers exchanges the counts of rate limits with the other nodes.
	Peers = quotaapi.Peers
	// Log is the log of the node, which clients can follow and adjust.
	Log = debugapi.Log
	// Genesis holds the initial values for a cluster that is initialized through this node.
	Genesis = clusterapi.Genesis
)

// JoinTLS returns the TLS configuration of a join request, or nil if it has none. ctx is the
// context passed to Cluster.Join.
func JoinTLS(ctx context.Context) *tls.Config { return clusterapi.JoinTLS(ctx) }

// Operations holds the optional dependencies. An unset field disables the routes that need it.
type Operations struct {
	Trust     Trust
	Autopilot Autopilot
	Voters    Voters
	Snapshots Snapshots
	History   History
	Prober    Prober
	Health    Health // nil makes the node try every request
	Archive   Archive
	Keys      Keys
	Audit     *audit.Broker // nil disables auditing
	Events    *event.Buffer // must be the event sink of the Store
	// CertificateEnds returns the expiry times of the node's certificates by name, for the metrics.
	CertificateEnds func() map[string]time.Time
	// RootKeyFile receives the one-time key for root token generation. It must be protected like
	// the node's data directory.
	RootKeyFile string
	// SealRootKey, if set, turns the key into the content of RootKeyFile.
	SealRootKey func(key []byte) ([]byte, error)
	// WriteRootKey, if set, writes RootKeyFile in place of os.WriteFile, which follows links.
	WriteRootKey func(file string, content []byte) error
	Seals        Seals
	Admission    Admission
	UnsealKeys   UnsealKeys
	Ceremonies   Ceremonies // nil keeps each ceremony on the node that has started it
	// SealNode makes the node refuse further requests and wait for unseal keys. It does not block.
	SealNode func()
	// ImpliesSeal reports whether the node has no seal yet, and takes the unseal keys as its seal at sys/init or in a
	// migration. If it is nil, only a configured seal counts.
	ImpliesSeal func() bool
	Peers       Peers        // nil makes the node count requests by itself
	Tracer      phase.Tracer // nil turns tracing off
	// SealAPI, if set, replaces SealNode on a node that has no seal. It closes only the node's API.
	SealAPI func()
	Log     Log // must receive the lines of Config.Logger
	// Configuration is the answer of sys/config/state/sanitized. It must hold no secret.
	Configuration map[string]any
}

// Config configures New. Only Store and Cluster are required.
type Config struct {
	Store   Store
	Cluster Cluster
	Operations
	Logger hclog.Logger     // nil discards the log
	Now    func() time.Time // cluster time; nil: the method Now of Store if it has one, or else time.Now
	Rand   io.Reader
	// DefaultTTL and MaxTTL are the system-wide lease TTLs. Both default to 768 h.
	DefaultTTL, MaxTTL time.Duration
	Version            string
	Genesis            Genesis
	Limits             Limits
	Engines            Engines
	// LocalAnswers reports that one of the node's listeners has request.Listener.StaleReads. The
	// node then answers a write only when the local replica has applied it. Without that wait, a
	// client of that listener could miss its own write.
	LocalAnswers bool
	// SlowRequest is the duration from which a request is logged and listed as slow. Default: 250 ms.
	SlowRequest time.Duration
}

// Engines lists the auth methods and secrets engines that can be mounted.
type Engines struct {
	Methods   map[string]engine.Method        // by type
	Secrets   map[string]engine.LeaseEngine   // by type
	Leaseless map[string]engine.SecretsEngine // by type; both KV versions are always added
	Sealer    engine.Sealer
	Outside   *remote.Outside          // the network and files of engines; nil: the node's own
	Plugins   *plugin.Runner           // runs external plugins; nil: there are none
	Lockouts  map[string]mount.Lockout // defaults for mounts, by type of auth method
	// PluginHost serves the mounts of external plugins. Without it, they answer 503.
	PluginHost *pluginhost.Host
	// SampleMount is the path of the KV mount that a development server provides, or "". While that
	// mount is empty, an engine of another type may take its place.
	SampleMount string
}

// shareLayouts passes the layouts of the engines to those parts of the node that restore states, and
// returns them.
func (c *Config) shareLayouts() storage.Layouts {
	l := storage.Layouts{Methods: layoutsOf(c.Engines.Methods), Secrets: layoutsOf(c.Engines.Secrets)}
	maps.Copy(l.Secrets, layoutsOf(c.Engines.Leaseless))
	shared := false
	for _, part := range []any{c.Store, c.Cluster, c.Snapshots, c.History} {
		if restorer, ok := part.(interface{ SetLayouts(storage.Layouts) }); ok {
			restorer.SetLayouts(l)
			shared = true
		}
	}
	restores := c.Snapshots != nil || c.History != nil
	for _, layouts := range []map[string]storage.Layout{l.Methods, l.Secrets} {
		for name, layout := range layouts {
			if restores && (!shared || layout.Objects == nil) {
				c.Logger.Warn("restores lack the layout of an engine, and keep only its deletions: "+
					"forward MountType of a wrapped engine, and SetLayouts of a wrapped node", "type", name)
			}
		}
	}
	return l
}

func layoutsOf[E engine.SecretsEngine](engines map[string]E) map[string]storage.Layout {
	layouts := map[string]storage.Layout{}
	for name, e := range engines {
		layouts[name] = engine.LayoutOf(e)
	}
	return layouts
}

// Validate checks c and fills in zero values.
func (c *Config) Validate() error {
	if c.Store == nil || c.Cluster == nil {
		return errors.New("the API needs a store and a cluster")
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Now == nil {
		c.Now = time.Now
		if clock, ok := c.Store.(interface{ Now() time.Time }); ok {
			c.Now = clock.Now
		}
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.SlowRequest <= 0 {
		c.SlowRequest = defaultSlowRequest
	}
	if err := c.validateTTLs(); err != nil {
		return err
	}
	return c.Limits.validate()
}
