package diagnoseapi

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const (
	memberTimeout = 3 * time.Second
	// maxStateAge is the age beyond which the local replica proves nothing about the cluster.
	maxStateAge = 10 * time.Second
	rootFilter  = `"root" in policies`
)

// facts is the input of all checks.
type facts struct {
	now       token.Instant
	calendar  token.Calendar
	nodes     []diagnosis.Node
	removed   bool // this node is no member any more
	duplicate bool // another process runs as this node
	stale     bool // the fields below may be out of date

	cleanedUp    []fsm.Member
	auditDevices []audit.Device
	lastBackup   token.Instant
	schedules    []fsm.Schedule
	snapshotKeys fsm.SnapshotKeys
	archive      fsm.ArchiveConfig
	switchesOff  []fsm.Switch
	policies     []policy.Policy
	memory       fsm.MemoryStatus
	metrics      fsm.Metrics
	plugins      catalog.Table
	pluginUses   pluginuse.Uses

	intents            []fsm.PluginIntent
	rootTokens         int
	issuers            []issuer
	rootErr, issuerErr error
}

// issuer is a certificate authority with which a mount issues certificates.
type issuer struct {
	mount, id   string
	certificate *x509.Certificate
}

// issuingEngine is a secrets engine whose authorities expire.
type issuingEngine interface {
	ActiveIssuers(tx *engine.Tx, visit func(id string, c *x509.Certificate)) error
}

func gather(ctx context.Context, n request.Cluster, c Cluster) *facts {
	f := &facts{now: n.LocalInstant(), calendar: n.Calendar()}
	if members, ok := c.(memberAsker); ok {
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		defer cancel()
		f.nodes = members.MemberFacts(ctx)
	}
	st := c.Status()
	f.removed = st.IsRemoved() || slices.ContainsFunc(f.nodes, func(n diagnosis.Node) bool {
		return n.ID == st.NodeID && n.Cause == string(fsm.CauseRemoved)
	})
	f.duplicate = st.Fault.Cause == fsm.CauseDuplicate
	f.stale = f.removed || f.duplicate || st.StateAge > maxStateAge || st.LacksLeader(time.Now())
	n.View(f.readSettings)
	f.policies = n.Policies()
	f.plugins, f.pluginUses = pluginuse.Read(n.View)
	f.intents = slices.Collect(n.Root().UnansweredIntents())
	state, err := n.Freeze()
	if err != nil {
		f.rootErr, f.issuerErr = err, err
		return f
	}
	f.rootTokens, f.rootErr = countRootTokens(state, f.now)
	f.readIssuers(n, state)
	return f
}

func (f *facts) readSettings(v fsm.ClusterView) {
	f.auditDevices, f.snapshotKeys, f.memory, f.metrics = v.Audit().Devices, v.SnapshotKeys(), v.Memory(), v.Metrics()
	f.lastBackup, f.schedules = v.Maintenance().LastBackup(), v.Maintenance().Schedules()
	f.archive, f.cleanedUp = v.Maintenance().Archive(), v.Membership().CleanedUp()
	for _, s := range fsm.Switches() {
		if !v.Enforces(s) {
			f.switchesOff = append(f.switchesOff, s)
		}
	}
}

// countRootTokens is the only work that grows with the number of tokens.
func countRootTokens(state fsm.FrozenCluster, now token.Instant) (int, error) {
	roots, err := filter.Parse(rootFilter)
	if err != nil {
		return 0, err
	}
	return state.CountMatches(roots, now)
}

// readIssuers asks the engines, because the table of certificates forgets an issuer when it expires.
func (f *facts) readIssuers(n request.Cluster, state fsm.FrozenCluster) {
	for mt, store := range state.Mounts {
		t := n.Engines.Secrets[mt.Type]
		if t == nil {
			continue
		}
		if e, ok := t.Engine.(issuingEngine); ok {
			err := e.ActiveIssuers(engine.NewTx(store), func(id string, c *x509.Certificate) {
				f.issuers = append(f.issuers, issuer{mt.Path, id, c})
			})
			if err != nil {
				n.Log.Warn("cannot read the issuers of a mount", "mount", mt.Path, "error", err)
				f.issuerErr = fmt.Errorf("the issuers of %s cannot be read: see the node's log", mt.Path)
			}
		}
	}
}
