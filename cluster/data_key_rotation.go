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

// dataKeyRotator rotates the data keys and checks that this node can decrypt them.
type dataKeyRotator struct {
	now      func() time.Time // cluster time
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	peers    *peerNetwork
	proposer *propose.Proposer

	keyring *seal.Keyring
}

// dataKeyCheckInterval is how often the leader checks whether a new data key is due, and how often
// each node checks that it can decrypt the keys.
const dataKeyCheckInterval = time.Second

// rotateDataKeys adds a data key when the last one is too old, or is sealed under another seal key,
// as after a restore by a leader of an earlier release. It runs while this node leads.
func (kr *dataKeyRotator) rotateDataKeys(ctx context.Context) {
	for ctx.Err() == nil {
		if why := kr.newDataKeyReason(); why != "" {
			if err := kr.addDataKey(ctx); err == nil {
				kr.cfg.Logger.Info("added a data key", "reason", why, "term", kr.dataKeys().Last().Term)
			} else if ctx.Err() == nil {
				kr.cfg.Logger.Warn("failed to add a data key, will retry", "reason", why, "error", err)
			}
		}
		task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval))
	}
}

func (kr *dataKeyRotator) dataKeys() (r *keyring.Ring) {
	kr.replica.View(func(m *fsm.Machine) { r = m.Keyring() })
	return r
}

// newDataKeyReason returns why a new key is due, or "" if none is.
func (kr *dataKeyRotator) newDataKeyReason() string {
	var made bool
	kr.replica.View(func(m *fsm.Machine) { made = m.Initialized() })
	r := kr.dataKeys()
	switch {
	case !made || kr.peers.tls.SealKey().IsZero():
		return ""
	case len(r.Keys) == 0:
		return "the keyring is empty"
	case r.Last().Seal != kr.peers.tls.SealKeys().Following(r).Current.ID():
		return "the last key is sealed under another seal key"
	case r.Due(token.InstantOf(kr.now())):
		return "the last key is older than the rotation interval"
	}
	return ""
}

// addDataKey generates a key and proposes it on the leader.
func (kr *dataKeyRotator) addDataKey(ctx context.Context) error {
	k, err := kr.keyring.Mint()
	if err != nil {
		return err
	}
	_, err = kr.proposer.Apply(ctx, &fsm.AddKey{Key: k})
	return err
}

// monitorSealKey logs an error when the keyring changes and this node cannot decrypt all of its
// keys. It runs until the node closes.
func (kr *dataKeyRotator) monitorSealKey() {
	kr.warnOfUnusedSealKey()
	var seen *keyring.Ring
	for {
		if r := kr.dataKeys(); r != seen {
			seen = r
			if err := kr.keyring.Check(); err != nil {
				kr.cfg.Logger.Error("failed to decrypt a data key: "+
					"this node refuses the logins and batch tokens that need it", "error", err)
			}
		}
		select {
		case <-task.Tick(dataKeyCheckInterval):
		case <-kr.tasks.Done():
			return
		}
	}
}

// warnOfUnusedSealKey logs a warning if the configured seal key is not the cluster's. That key
// cannot decrypt the backups.
func (kr *dataKeyRotator) warnOfUnusedSealKey() {
	if given := kr.cfg.SealKey; !given.IsZero() && given != kr.peers.tls.SealKey() {
		kr.cfg.Logger.Warn("seal_key_file has no effect: the cluster was initialized with another seal key or has " +
			"rotated it, and its snapshots need that key. " +
			"Save the key that `grove operator seal-key` prints, or initialize a new cluster with this file")
	}
}
