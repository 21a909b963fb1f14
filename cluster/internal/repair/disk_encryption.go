package repair

import (
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
)

// While unseal keys encrypt a node's credentials, a disk key in those credentials encrypts its log
// and its snapshots. The files are encrypted or decrypted only before Raft starts, so a running
// node never has a mix of both forms. Two marks record that the encryption is complete: one in the
// credentials, and Identity.Encrypted. The steps of a change are atomic, and the next start
// continues after a crash, in either direction:
//
//	to encrypt                                 to decrypt
//	1. store a new key in the credentials      1. clear both marks of completion
//	2. set Identity.DiskKeyID                  2. rewrite the files
//	3. rewrite the files                       3. clear Identity.DiskKeyID
//	4. set both marks of completion            4. remove the key from the credentials
//
// Only the mark in the sealed credentials decides whether the encryption is complete. An attacker
// with access to the disk can clear Identity.Encrypted and add forged files in clear. If that
// caused a second rewrite, the node would encrypt the forged files.

// diskRewriter copies the log and the snapshots from one disk key to another. Either key may be zero.
type diskRewriter func(from, to seal.DiskKey) error

// requiredDiskKey returns the disk key if the encryption is complete, and otherwise zero. After a
// complete encryption, a file that this key does not encrypt is forged.
func (svc *Service) requiredDiskKey() seal.DiskKey {
	if !svc.cfg.TLS.DiskEncrypted() {
		return seal.DiskKey{}
	}
	return svc.cfg.TLS.DiskKey()
}

// finishRewrite cleans up after a crash in a diskRewriter.
func finishRewrite(dir string) error {
	if err := errors.Join(raftlog.FinishRewrite(dir), snapshotstore.FinishRewrite(dir)); err != nil {
		return fmt.Errorf("finishing an interrupted rewrite of the log and the snapshots: %w", err)
	}
	return nil
}

// OpenEmptyLog opens the log of a node that has neither entries nor snapshots. The caller holds the
// identity lock.
func (svc *Service) OpenEmptyLog() (*raftlog.Store, error) {
	err := svc.followSeal(func(from, to seal.DiskKey) error {
		votes, err := raftlog.OpenStable(svc.cfg.DataDir)
		if err != nil {
			return err
		}
		return errors.Join(votes.Rewrite(from, to), votes.Close())
	})
	if err != nil {
		return nil, err
	}
	return raftlog.OpenEmpty(svc.cfg.DataDir, svc.cfg.SegmentBytes, svc.cfg.TLS.DiskKey(), svc.cfg.Logger.Named("wal"))
}

// openInspectedLog opens the log of a member. It first encrypts or decrypts all files if the seal
// has changed.
func (svc *Service) openInspectedLog(
	votes *raftlog.Stable, found *raftlog.Recovery, snapshots *snapshotstore.Inspection,
) (*raftlog.Store, error) {
	log := svc.cfg.Logger.Named("wal")
	svc.cfg.Identity.Lock()
	defer svc.cfg.Identity.Unlock()
	err := svc.followSeal(func(from, to seal.DiskKey) (err error) {
		begin := time.Now()
		if err = found.Rewrite(from, to, log); err == nil {
			err = errors.Join(snapshots.Rewrite(from, to), votes.Rewrite(from, to))
		}
		if err != nil {
			return fmt.Errorf("rewriting the log and the snapshots for the new seal, which needs room for a copy of "+
				"either; the next start continues: %w", err)
		}
		svc.cfg.Logger.Info("rewrote the log and the snapshots", "encrypted", !to.IsZero(), "took", time.Since(begin))
		found, err = votes.Inspect(snapshots.Latest().Index)
		return err
	})
	if err != nil {
		return nil, err
	}
	return raftlog.OpenStore(votes, found, svc.cfg.TLS.DiskKey(), log)
}

// followSeal encrypts or decrypts the files if the seal has changed. Afterwards the credentials have a
// disk key only if the files are encrypted. The caller holds the identity lock.
func (svc *Service) followSeal(rewrite diskRewriter) error {
	id := svc.cfg.Identity.CurrentLocked()
	sealed := len(svc.cfg.Seal.KeySets()) > 0
	switch {
	case sealed && svc.cfg.TLS.DiskEncrypted():
		if keyID := svc.cfg.TLS.DiskKey().ID(); !id.Encrypted || id.DiskKeyID != keyID {
			return svc.recordEncryption(keyID, true)
		}
		return nil
	case sealed:
		return svc.encryptFiles(rewrite)
	case id.DiskKeyID != "":
		if err := svc.decryptFiles(rewrite); err != nil {
			return err
		}
	}
	return svc.cfg.TLS.SetDiskKey(seal.DiskKey{}, false)
}

func (svc *Service) encryptFiles(rewrite diskRewriter) error {
	// A new encryption gets a new key, because a former one may have been stored in clear.
	if svc.cfg.Identity.CurrentLocked().DiskKeyID == "" {
		key, err := seal.NewKey(svc.cfg.Rand)
		if err == nil {
			err = svc.cfg.TLS.SetDiskKey(seal.DiskKey(key), false)
		}
		if err != nil {
			return fmt.Errorf("storing a new disk key: %w", err)
		}
	}
	key := svc.cfg.TLS.DiskKey()
	if err := svc.recordEncryption(key.ID(), false); err != nil {
		return err
	}
	if err := rewrite(key, key); err != nil {
		return err
	}
	return svc.recordEncryption(key.ID(), true)
}

func (svc *Service) decryptFiles(rewrite diskRewriter) error {
	key := svc.cfg.TLS.DiskKey()
	if err := svc.recordEncryption(key.ID(), false); err != nil {
		return err
	}
	if err := rewrite(key, seal.DiskKey{}); err != nil {
		return err
	}
	return svc.recordEncryption("", false)
}

func (svc *Service) recordEncryption(keyID string, complete bool) error {
	if err := svc.cfg.TLS.SetDiskKey(svc.cfg.TLS.DiskKey(), complete); err != nil {
		return err
	}
	return svc.cfg.Identity.SaveLocked(svc.cfg.Identity.CurrentLocked().WithEncryption(keyID, complete))
}
