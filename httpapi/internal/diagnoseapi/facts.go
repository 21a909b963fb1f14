package diagnoseapi

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const (
	memberTimeout = 3 * time.Second
	// maxStateAge is the age beyond which the local replica proves nothing about the cluster.
	maxStateAge = 10 * time.Second
	// originLifetime is the time for which scrapes share a count of the credentials without an origin.
	originLifetime = time.Hour
	rootFilter     = `"root" in policies`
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
	hiddenRules  []location
	openRoles    []location
	memory       fsm.MemoryStatus
	metrics      fsm.Metrics
	plugins      catalog.Table
	pluginUses   pluginuse.Uses
	incidents    fsm.Incidents
	rehearsal    bool
	isCopy       bool

	restoreTraces   restoreTraces
	traceErr        error
	namespaceUsages []request.NamespaceUsage
	leaseQuotas     []fsm.LeaseQuotaStatus

	comparison    fsm.CheckReport // the leader's last one
	comparisonErr error

	earlierFilters        []string
	missingSecrets        []string // the policies with a deny that misses a KV mount
	withoutOrigin         fsm.CredentialCounts
	unbound               []string // token roles
	originErr, unboundErr error

	directCallbackRoles []string
	loginRoleErr        error

	missingRights      []missingRight
	intents            intentFacts
	rootTokens         int
	issuers            []issuer
	issuersWithoutCRL  []issuer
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
	IssuersWithoutCRL(tx *engine.Tx, visit func(id string, c *x509.Certificate)) error
}

// missingRight is a right that the account of a connection needs for revocations.
type missingRight struct{ path, text string }

// revokingEngine is a secrets engine that checks the rights of its accounts when they are written.
type revokingEngine interface {
	MissingRights(s storage.Store, visit func(path, text string))
}

func gather(ctx context.Context, n request.Cluster, c Cluster, origins *originCount) *facts {
	f := &facts{now: n.LocalInstant(), calendar: n.Calendar()}
	f.askMembers(ctx, c)
	st := c.Status()
	f.removed = st.IsRemoved() || slices.ContainsFunc(f.nodes, func(n diagnosis.Node) bool {
		return n.ID == st.NodeID && n.Cause == string(fsm.CauseRemoved)
	})
	f.duplicate = st.Fault.Cause == fsm.CauseDuplicate
	f.stale = f.removed || f.duplicate || st.StateAge > maxStateAge || st.LacksLeader(time.Now())
	n.View(f.readSettings)
	f.policies = n.Policies()
	f.hiddenRules = findHiddenRules(n)
	f.openRoles = findOpenRoles(n)
	f.missingSecrets = acl.PoliciesMissingSecrets(n.Root().LintAPI(), f.policies, "")
	f.withoutOrigin, f.originErr = origins.get(n)
	f.plugins, f.pluginUses = pluginuse.Read(n.View)
	f.intents = countIntents(n)
	f.namespaceUsages = n.NamespaceUsages()
	state, err := n.Freeze()
	if err != nil {
		f.rootErr, f.issuerErr, f.unboundErr = err, err, err
		f.traceErr, f.loginRoleErr = err, err
		return f
	}
	f.rootTokens, f.rootErr = countRootTokens(state, f.now)
	f.unbound, f.unboundErr = rolesWithUnboundTokens(state.Root(), f.now)
	var namespaces namespace.Table
	n.View(func(v fsm.ClusterView) { namespaces = v.Namespaces() })
	f.restoreTraces = findRestoreTraces(namespaces, state.Root())
	f.readIssuers(n, state)
	f.readMissingRights(n, state)
	f.directCallbackRoles = directCallbackRoles(n, state.Root())
	return f
}

func (f *facts) askMembers(ctx context.Context, c Cluster) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	var calls sync.WaitGroup
	if members, ok := c.(memberAsker); ok {
		calls.Go(func() { f.nodes = members.MemberFacts(ctx) })
	}
	f.comparisonErr = errors.New("no leader has told the result of its last comparison")
	if leader, ok := c.(replicaComparer); ok && c.Status().Leader.ID != "" {
		if report, err := leader.LastCheck(ctx); err == nil {
			f.comparison, f.comparisonErr = report, nil
		}
	}
	calls.Wait()
}

// originCount keeps the number of credentials without an origin, because counting them reads every credential.
// The zero value has no count yet.
type originCount struct {
	made   time.Time
	counts fsm.CredentialCounts
}

func (o *originCount) get(n request.Cluster) (fsm.CredentialCounts, error) {
	if n.Now().Sub(o.made).Abs() >= originLifetime {
		found, err := descendants.FindAt(n.Root(), fsm.DescendantQuery{Now: n.LocalInstant()})
		if err != nil {
			return o.counts, err
		}
		o.made, o.counts = n.Now(), found.WithoutOrigin
	}
	return o.counts, nil
}

func (f *facts) readSettings(v fsm.ClusterView) {
	f.incidents, f.earlierFilters = v.Incidents(), earlierFilters(v, f)
	f.auditDevices, f.snapshotKeys, f.memory, f.metrics = v.Audit().Devices, v.SnapshotKeys(), v.Memory(), v.Metrics()
	f.lastBackup, f.schedules = v.Maintenance().LastBackup(), v.Maintenance().Schedules()
	f.archive, f.cleanedUp = v.Maintenance().Archive(), v.Membership().CleanedUp()
	f.rehearsal, f.isCopy = v.InRehearsal(), v.IsCopy()
	f.leaseQuotas = v.LeaseQuotas().All()
	for _, s := range fsm.Switches() {
		if !v.Enforces(s) {
			f.switchesOff = append(f.switchesOff, s)
		}
	}
}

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
			err = cmp.Or(err, e.IssuersWithoutCRL(engine.NewTx(store), func(id string, c *x509.Certificate) {
				f.issuersWithoutCRL = append(f.issuersWithoutCRL, issuer{mt.Path, id, c})
			}))
			if err != nil {
				n.Log.Warn("cannot read the issuers of a mount", "mount", mt.Path, "error", err)
				f.issuerErr = fmt.Errorf("the issuers of %s cannot be read: see the node's log", mt.Path)
			}
		}
	}
}

// readMissingRights leaves out the namespaces, whose databases an operator cannot change.
func (f *facts) readMissingRights(n request.Cluster, state fsm.FrozenCluster) {
	for mt, store := range state.Root().Mounts {
		t := n.Engines.Secrets[mt.Type]
		if t == nil {
			continue
		}
		if e, ok := t.Engine.(revokingEngine); ok {
			e.MissingRights(store, func(path, text string) {
				f.missingRights = append(f.missingRights, missingRight{mt.Path + path, text})
			})
		}
	}
}
