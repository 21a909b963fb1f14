package keys

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// DataKeys rotates the data keys and checks that this node can decrypt them.
type DataKeys struct {
	cfg     *Config
	keyring *seal.Keyring
}

// Keyring returns the keyring that encrypts and decrypts secrets on this node.
func (kr *DataKeys) Keyring() *seal.Keyring { return kr.keyring }

// dataKeyCheckInterval is how often the leader checks whether a new data key is due, and how often
// each node checks that it can decrypt the keys.
const dataKeyCheckInterval = time.Second

// RotateWhenDue adds a data key when the last one is too old, or is sealed under another seal key,
// as after a restore by a leader of an earlier release. It runs while this node leads.
func (kr *DataKeys) RotateWhenDue(ctx context.Context) {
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

func (kr *DataKeys) dataKeys() (r *keyring.Ring) {
	kr.cfg.Replica.View(func(m *fsm.Machine) { r = m.Keyring() })
	return r
}

// newDataKeyReason returns why a new key is due, or "" if none is.
func (kr *DataKeys) newDataKeyReason() string {
	var made bool
	kr.cfg.Replica.View(func(m *fsm.Machine) { made = m.Initialized() })
	r := kr.dataKeys()
	switch {
	case !made || kr.cfg.Credentials.SealKey().IsZero():
		return ""
	case len(r.Keys) == 0:
		return "the keyring is empty"
	case r.Last().Seal != kr.cfg.Credentials.SealKeys().Following(r).Current.ID():
		return "the last key is sealed under another seal key"
	case r.Due(token.InstantOf(kr.cfg.Now())):
		return "the last key is older than the rotation interval"
	}
	return ""
}

// addDataKey generates a key and proposes it on the leader.
func (kr *DataKeys) addDataKey(ctx context.Context) error {
	k, err := kr.keyring.Mint()
	if err != nil {
		return err
	}
	_, err = kr.cfg.Proposer.Apply(ctx, &fsm.AddKey{Key: k})
	return err
}

// MonitorSealKey logs an error when the keyring changes and this node cannot decrypt all of its
// keys. It runs until the node closes.
func (kr *DataKeys) MonitorSealKey() {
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
		case <-kr.cfg.Tasks.Done():
			return
		}
	}
}

// warnOfUnusedSealKey logs a warning if the configured seal key is not the cluster's. That key
// cannot decrypt the backups.
func (kr *DataKeys) warnOfUnusedSealKey() {
	if given := kr.cfg.GivenSealKey; !given.IsZero() && given != kr.cfg.Credentials.SealKey() {
		kr.cfg.Logger.Warn("seal_key_file has no effect: the cluster was initialized with another seal key or has " +
			"rotated it, and its snapshots need that key. " +
			"Save the key that `grove operator seal-key` prints, or initialize a new cluster with this file")
	}
}
