package keys

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// sealRetryInterval is how often a node tries again to store its keys under its seal.
const sealRetryInterval = 5 * time.Second

// The reasons in fsm.NodeSeal.Pending. Clients without a token can read them.
const (
	pendingStart   = "the node has not stored its keys under the configured seal yet"
	pendingUpgrade = "the keys stay in clear until all servers run a release that supports seals"
	pendingQuorum  = "the keys stay in clear until the node has caught up with a leader"
	pendingKeys    = "the node takes up the seal \"shamir\" when it gets the unseal keys with `grove operator " +
		"unseal -migrate`"
	pendingFiles   = "the log and the snapshots stay in clear until the node is restarted"
	pendingFailure = "the node failed to store its keys under the configured seal and keeps trying: " +
		"its log has the cause"
)

// MigrationConfig holds the dependencies of a Migration. All fields are required.
type MigrationConfig struct {
	Logger      hclog.Logger
	DataDir     string
	Seal        *seal.Keeper
	Credentials *peertls.Store
}

// Migration stores the node's credentials as its seal blocks say, once after each start. That
// adds, changes or removes a seal, and moves to the newest version of the service's key. The only
// step on disk is the atomic replacement of one file, so the same configuration starts the node
// after a crash at any moment.
type Migration struct {
	cfg MigrationConfig

	mu     sync.Mutex
	status fsm.NodeSeal
	// compared names the wrapped seal key and the envelope key in the last comparison with the snapshot seal.
	compared   [2]string
	comparedAt time.Time
}

// StartMigration starts the migration of a node whose credentials are loaded. It may change the seal,
// so it precedes the other components of the node.
func StartMigration(ctx context.Context, cfg MigrationConfig) *Migration {
	sm := &Migration{
		cfg: cfg, status: fsm.NodeSeal{Configured: cfg.Seal.Type(), Stored: pki.SealType(cfg.DataDir)},
	}
	if cfg.Seal.WantsUnsealKeys() {
		sm.status.Configured = fsm.ShamirSeal
	}
	switch {
	case cfg.Credentials.Current() == nil:
		sm.status.Stored = sm.status.Configured // Unseal, InitSealed or the join provides the key
	case cfg.Seal.WantsUnsealKeys() && len(cfg.Seal.KeySets()) == 0:
		sm.status.Pending = pendingKeys
	case cfg.Seal.WantsUnsealKeys():
		if sm.status.Stored != fsm.ShamirSeal { // the unseal keys have opened the node as a former seal
			sm.attempt(ctx)
		}
	case sm.status.Stored != "":
		sm.attempt(ctx) // the node has just needed a key service anyway
	case sm.status.Configured != "":
		sm.status.Pending = pendingStart
	}
	return sm
}

// run completes the migration. Keys in clear stay so during a rolling upgrade, because the previous
// release could not read the file after a rollback.
func (sm *Migration) run(ctx context.Context, r *replica.Replica, prepareFirstSeal func(context.Context) error) {
	if sm.cfg.Seal.WantsUnsealKeys() {
		return // shamirSeal stores the credentials
	}
	for status := sm.Status(); status.Pending != "" && ctx.Err() == nil; status = sm.Status() {
		var version uint32
		r.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
		if status.Stored == "" && version < fsm.SealVersion {
			sm.setPending(pendingUpgrade)
			task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval))
		} else if status.Stored == "" && prepareFirstSeal(ctx) != nil {
			sm.setPending(pendingQuorum)
			task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval))
		} else if !sm.attempt(ctx) {
			task.Sleep(ctx, sealRetryInterval)
		}
	}
}

// attempt stores the credentials with a new envelope key, and reports whether that succeeded.
func (sm *Migration) attempt(ctx context.Context) bool {
	before, envelope := sm.Status(), pki.Envelope(sm.cfg.DataDir)
	err := sm.cfg.Seal.Renew(ctx)
	if err == nil {
		err = sm.cfg.Credentials.Rewrite()
	}
	if err != nil {
		if before.Pending != pendingFailure && ctx.Err() == nil {
			sm.cfg.Logger.Warn("failed to store the keys under the configured seal, will retry: they stay as they were",
				"stored_under", sealName(before.Stored), "error", err)
		}
		sm.setPending(pendingFailure)
		return false
	}
	sm.mu.Lock()
	sm.status.Stored, sm.status.Pending = before.Configured, ""
	sm.mu.Unlock()
	log := sm.cfg.Logger.With("seal", sealName(before.Configured), "previous_seal", sealName(before.Stored))
	log.Info("stored the keys as the configuration says")
	if before.Stored != before.Configured || envelope != nil && sm.cfg.Seal.HasFormerKey(envelope.WrappedKey) {
		log.Warn("the seal of this node has changed. If that is a mistake, put the former configuration back. "+
			"Former seals open the node until `grove operator rotate-seal-key`", "former_seals", sm.Status().Former)
	}
	return true
}

// recordShamir records the result of storing the credentials under unseal keys.
func (sm *Migration) recordShamir(err error) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	if sm.cfg.Seal.WantsUnsealKeys() { // an implied seal becomes "shamir" while the node runs
		sm.status.Configured = fsm.ShamirSeal
	}
	switch {
	case sm.status.Configured != fsm.ShamirSeal: // the node is leaving that seal, and run reports on that
	case err != nil:
		sm.status.Pending = pendingFailure
	case sm.cfg.Credentials.DiskKey().IsZero():
		sm.status.Stored, sm.status.Pending = fsm.ShamirSeal, pendingFiles
	default:
		sm.status.Stored, sm.status.Pending = fsm.ShamirSeal, ""
	}
}

func sealName(sealType string) string {
	if sealType == "" {
		return "none"
	}
	return sealType
}

func (sm *Migration) setPending(reason string) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	sm.status.Pending = reason
}

// Status describes the seal of this node.
func (sm *Migration) Status() fsm.NodeSeal {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	st := sm.status
	if st.Configured == "" && sm.cfg.Seal.WantsUnsealKeys() { // a node with an implied seal has joined with unseal keys
		st.Configured, st.Stored = fsm.ShamirSeal, fsm.ShamirSeal
	}
	if st.Stored != "" {
		st.Former = strings.Join(sm.cfg.Seal.FormerSeals(), ", ")
	}
	return st
}
