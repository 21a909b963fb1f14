package cluster

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Unseal obtains the envelope key that Open needs for a data directory. A caller that wants to wait
// for the key service repeats it while the error is a *seal.ServiceError. A directory whose keys are
// in clear needs no service. An empty one does, so that its keys are never written in clear.
func Unseal(ctx context.Context, dataDir string, keeper *seal.Keeper) error {
	c, err := pki.Open(ctx, dataDir, keeper)
	if err != nil || c != nil || keeper.HasKey() {
		return err
	}
	return keeper.Renew(ctx)
}

// sealRetryInterval is how often a node tries again to store its keys under its seal.
const sealRetryInterval = 5 * time.Second

// The reasons in fsm.NodeSeal.Pending. Clients without a token can read them.
const (
	pendingStart   = "the node has not stored its keys under the configured seal yet"
	pendingUpgrade = "the keys stay in clear until all servers run a release that supports seals"
	pendingQuorum  = "the keys stay in clear until the node has caught up with a leader"
	pendingKeys    = "the node takes up the seal \"shamir\" when it gets the unseal keys with `grove operator " +
		"unseal -migrate`"
	pendingFiles   = "the log and the snapshots stay in clear until the node is restarted, or sealed and unsealed"
	pendingFailure = "the node failed to store its keys under the configured seal and keeps trying: " +
		"its log has the cause"
)

// sealMigration stores the node's credentials as its seal blocks say, once after each start. That
// adds, changes or removes a seal, and moves to the newest version of the service's key. The only
// step on disk is the atomic replacement of one file, so the same configuration starts the node
// after a crash at any moment.
type sealMigration struct {
	cfg   *Config
	store *peertls.Store

	mu     sync.Mutex
	status fsm.NodeSeal
	// compared names the wrapped seal key and the envelope key in the last comparison with the snapshot seal.
	compared   [2]string
	comparedAt time.Time
}

// newSealMigration starts the migration of a node whose credentials are loaded.
func newSealMigration(ctx context.Context, cfg *Config, store *peertls.Store) *sealMigration {
	sm := &sealMigration{
		cfg: cfg, store: store, status: fsm.NodeSeal{Configured: cfg.Seal.Type(), Stored: pki.SealType(cfg.DataDir)},
	}
	if cfg.Seal.WantsUnsealKeys() {
		sm.status.Configured = fsm.ShamirSeal
	}
	switch {
	case store.Current() == nil:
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
func (sm *sealMigration) run(ctx context.Context, r *replica.Replica, prepareFirstSeal func(context.Context) error) {
	if sm.cfg.Seal.WantsUnsealKeys() {
		return // shamirSeal stores the credentials
	}
	for status := sm.current(); status.Pending != "" && ctx.Err() == nil; status = sm.current() {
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
func (sm *sealMigration) attempt(ctx context.Context) bool {
	before, envelope := sm.current(), pki.Envelope(sm.cfg.DataDir)
	err := sm.cfg.Seal.Renew(ctx)
	if err == nil {
		err = sm.store.Rewrite()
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
			"Former seals open the node until `grove operator rotate-seal-key`", "former_seals", sm.current().Former)
	}
	return true
}

// recordShamir records the result of storing the credentials under unseal keys.
func (sm *sealMigration) recordShamir(err error) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	switch {
	case sm.status.Configured != fsm.ShamirSeal: // the node is leaving that seal, and run reports on that
	case err != nil:
		sm.status.Pending = pendingFailure
	case sm.store.DiskKey().IsZero():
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

func (sm *sealMigration) setPending(reason string) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	sm.status.Pending = reason
}

func (sm *sealMigration) current() fsm.NodeSeal {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	st := sm.status
	if st.Stored != "" {
		st.Former = strings.Join(sm.cfg.Seal.FormerSeals(), ", ")
	}
	return st
}
