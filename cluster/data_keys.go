package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// dataKeyManager rotates the data keys and checks that this node can decrypt them.
type dataKeyManager struct {
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	peers    *peerNetwork
	proposer *propose.Proposer

	keyring *seal.Keyring
}

// dataKeyCheckInterval is how often the leader looks whether the cluster needs a new data key, and
// a node whether it can open those that there are.
const dataKeyCheckInterval = time.Second

// rotateDataKeys adds a data key whenever the last one is too old, or sealed under the seal key of
// another cluster, whose snapshot was restored. It runs while this node leads.
func (km *dataKeyManager) rotateDataKeys(ctx context.Context) {
	for ctx.Err() == nil {
		if why := km.newDataKeyReason(); why != "" {
			if err := km.addDataKey(ctx); err == nil {
				km.cfg.Logger.Info("the cluster has a new data key", "reason", why, "term", km.dataKeys().Last().Term)
			} else if ctx.Err() == nil {
				km.cfg.Logger.Warn("the cluster needs a new data key, and the leader tries again", "reason", why, "error", err)
			}
		}
		task.Sleep(ctx, dataKeyCheckInterval)
	}
}

func (km *dataKeyManager) dataKeys() (r *keyring.Ring) {
	km.replica.View(func(m *fsm.Machine) { r = m.Keyring() })
	return r
}

// newDataKeyReason says why the leader must add a key, "" if it need not.
func (km *dataKeyManager) newDataKeyReason() string {
	var made bool
	km.replica.View(func(m *fsm.Machine) { made = m.Initialized() })
	r := km.dataKeys()
	switch {
	case !made || km.peers.tls.SealKey().IsZero():
		return ""
	case len(r.Keys) == 0:
		return "it has none"
	case r.Last().Seal != km.peers.tls.SealKey().ID():
		return "the last one is sealed under another seal key"
	case r.Due(token.InstantOf(km.cfg.Now())):
		return "the last one is older than the interval of rotation"
	}
	return ""
}

// addDataKey adds one on the leader. That another came first is no error: then there is one.
func (km *dataKeyManager) addDataKey(ctx context.Context) error {
	k, err := km.keyring.Mint()
	if err != nil {
		return err
	}
	_, err = km.proposer.Apply(ctx, &fsm.AddKey{Key: k})
	return err
}

// monitorSealKey logs an error whenever the keyring has changed and this node cannot open all of
// its keys, until the node closes.
func (km *dataKeyManager) monitorSealKey() {
	tick := time.NewTicker(dataKeyCheckInterval)
	defer tick.Stop()
	var seen *keyring.Ring
	for {
		if r := km.dataKeys(); r != seen {
			seen = r
			if err := km.keyring.Check(); err != nil {
				km.cfg.Logger.Error("this node cannot open all data keys: login methods and batch tokens that need them are refused here", "error", err)
			}
		}
		select {
		case <-tick.C:
		case <-km.tasks.Done():
			return
		}
	}
}
