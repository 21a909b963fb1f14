package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
)

// While unseal keys encrypt a node's credentials, a disk key in those credentials encrypts its log and
// its snapshots. The files change their form only before Raft starts, so a running node has one form.
// The steps of a change are atomic, and the next start continues after a crash, in either direction:
//
//	to encrypt                                 to decrypt
//	1. store a new key in the credentials      1. clear both marks of completion
//	2. set identity.DiskKeyID                  2. rewrite the files
//	3. rewrite the files                       3. clear identity.DiskKeyID
//	4. set both marks of completion            4. remove the key from the credentials
//
// Only the mark in the sealed credentials decides. A forger can clear identity.Encrypted, and a second
// rewrite would encrypt the forged files.

// diskRewriter copies the log and the snapshots from one disk key to another. Either key may be zero.
type diskRewriter func(from, to seal.DiskKey) error

// checkDiskKey refuses credentials that lack the key of the files. Otherwise intact files would count as
// damaged.
func (id identity) checkDiskKey(dir string, key seal.DiskKey) error {
	if id.DiskKeyID == "" || !key.IsZero() && key.ID() == id.DiskKeyID {
		return nil
	}
	return fmt.Errorf("the log and the snapshots in %s are encrypted with a key that credentials.json does not have: "+
		"restore that file from the same copy as the others, if you can. %s", dir, disk.SetAsideAdvice)
}

// checkSealedMember refuses a directory with sealed credentials that claims to be in no cluster yet. The
// identity file is not authenticated. Anybody may initialize such a node or make it join, and would get
// the keys that its operators have unsealed.
func (id identity) checkSealedMember(dir string) error {
	if id.ClusterID != "" && !id.Bootstrapping {
		return nil
	}
	return fmt.Errorf("%s says that this sealed node has not finished creating or joining a cluster. If it was a "+
		"member, the file was altered: restore it. Otherwise move the directory aside, and start again",
		identityFile(dir))
}

// requiredDiskKey returns the disk key if it encrypts all files, so that others are forged. Otherwise it
// returns zero.
func (rc *recovery) requiredDiskKey() seal.DiskKey {
	if !rc.tls.DiskEncrypted() {
		return seal.DiskKey{}
	}
	return rc.tls.DiskKey()
}

// finishRewrite cleans up after a crash in a diskRewriter.
func finishRewrite(dir string) error {
	if err := errors.Join(raftlog.FinishRewrite(dir), snapshotstore.FinishRewrite(dir)); err != nil {
		return fmt.Errorf("finishing an interrupted rewrite of the log and the snapshots: %w", err)
	}
	return nil
}

// openEmptyLog opens the log of a node that has neither entries nor snapshots. The caller holds the
// identity lock.
func (rc *recovery) openEmptyLog() (*raftlog.Store, error) {
	err := rc.followSeal(func(from, to seal.DiskKey) error {
		votes, err := raftlog.OpenStable(rc.cfg.DataDir)
		if err != nil {
			return err
		}
		return errors.Join(votes.Rewrite(from, to), votes.Close())
	})
	if err != nil {
		return nil, err
	}
	return raftlog.OpenEmpty(rc.cfg.DataDir, rc.cfg.Tune.SegmentBytes, rc.tls.DiskKey(), rc.cfg.Logger.Named("wal"))
}

// openInspectedLog opens the log of a member, after it has given all files the form that the seal asks for.
func (rc *recovery) openInspectedLog(
	votes *raftlog.Stable, found *raftlog.Recovery, snapshots *snapshotstore.Inspection,
) (*raftlog.Store, error) {
	log := rc.cfg.Logger.Named("wal")
	rc.identity.mu.Lock()
	defer rc.identity.mu.Unlock()
	err := rc.followSeal(func(from, to seal.DiskKey) (err error) {
		begin := time.Now()
		if err = found.Rewrite(from, to, log); err == nil {
			err = errors.Join(snapshots.Rewrite(from, to), votes.Rewrite(from, to))
		}
		if err != nil {
			return fmt.Errorf("rewriting the log and the snapshots for the new seal, which needs room for a copy of "+
				"either; the next start continues: %w", err)
		}
		rc.cfg.Logger.Info("rewrote the log and the snapshots", "encrypted", !to.IsZero(), "took", time.Since(begin))
		found, err = votes.Inspect(snapshots.Latest().Index)
		return err
	})
	if err != nil {
		return nil, err
	}
	return raftlog.OpenStore(votes, found, rc.tls.DiskKey(), log)
}

// followSeal encrypts or decrypts the files if the seal has changed. Afterwards the credentials have a
// disk key only if the files are encrypted. The caller holds the identity lock.
func (rc *recovery) followSeal(rewrite diskRewriter) error {
	switch id, sealed := rc.identity.current, len(rc.cfg.Seal.KeySets()) > 0; {
	case sealed && rc.tls.DiskEncrypted():
		if keyID := rc.tls.DiskKey().ID(); !id.Encrypted || id.DiskKeyID != keyID {
			return rc.recordEncryption(keyID, true)
		}
		return nil
	case sealed:
		return rc.encryptFiles(rewrite)
	case id.DiskKeyID != "":
		if err := rc.decryptFiles(rewrite); err != nil {
			return err
		}
	}
	return rc.tls.SetDiskKey(seal.DiskKey{}, false)
}

func (rc *recovery) encryptFiles(rewrite diskRewriter) error {
	if rc.identity.current.DiskKeyID == "" { // a key that the credentials still have may have been stored in clear
		key, err := seal.NewKey(rc.cfg.Rand)
		if err == nil {
			err = rc.tls.SetDiskKey(seal.DiskKey(key), false)
		}
		if err != nil {
			return fmt.Errorf("storing a new disk key: %w", err)
		}
	}
	key := rc.tls.DiskKey()
	if err := rc.recordEncryption(key.ID(), false); err != nil {
		return err
	}
	if err := rewrite(key, key); err != nil {
		return err
	}
	return rc.recordEncryption(key.ID(), true)
}

func (rc *recovery) decryptFiles(rewrite diskRewriter) error {
	key := rc.tls.DiskKey()
	if err := rc.recordEncryption(key.ID(), false); err != nil {
		return err
	}
	if err := rewrite(key, seal.DiskKey{}); err != nil {
		return err
	}
	return rc.recordEncryption("", false)
}

func (rc *recovery) recordEncryption(keyID string, complete bool) error {
	if err := rc.tls.SetDiskKey(rc.tls.DiskKey(), complete); err != nil {
		return err
	}
	id := rc.identity.current
	id.Format, id.DiskKeyID, id.Encrypted = formatVersion, keyID, complete
	if keyID != "" {
		id.Format = encryptedFormatVersion
	}
	return rc.identity.saveLocked(id)
}
