package backup

import (
	"context"
	"errors"
	"io"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/snapshot"
)

// encryptedBackupVersion is the first cluster version whose members can all read an encrypted backup.
const encryptedBackupVersion = 11

// Seals is the part of a node's keys that encrypts and opens backups.
type Seals interface {
	// BackupOpeners returns the keys that are to open a backup, or nil if the cluster has no seal.
	BackupOpeners() (*archive.Openers, error)
	// UnlockBackup tries the node's seal keys and its key service. The error is archive.ErrLocked if those
	// are not the backup's. With any other error, the caller must not resort to unseal keys.
	UnlockBackup(context.Context, *archive.Backup) error
}

// sealKeyID returns the ID of the present seal key.
func (svc *Service) sealKeyID() (id keyring.SealID) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { id = m.Keyring().Last().Seal })
	return id
}

// newEncryption returns the encryption for a backup of f, or nil if that stays in clear. sealKey is the ID
// from before the freeze: a backup with one seal key inside and another one outside would need both.
func (svc *Service) newEncryption(f *fsm.Frozen, sealKey keyring.SealID) (*archive.Backup, error) {
	h := f.Header()
	if h.Version < encryptedBackupVersion {
		return nil, nil
	}
	o, err := svc.cfg.Seals.BackupOpeners()
	if o == nil {
		return nil, err
	}
	if o.Key.ID() != sealKey {
		return nil, errors.New("the seal key was rotated meanwhile")
	}
	return archive.NewBackup(snapshot.Label{
		ClusterID: h.ClusterID, ClusterVersion: h.Version, Index: h.Index, At: h.At, LiveTokens: f.TokenCount(h.At),
	}, *o, svc.cfg.Keys)
}

// openUpload returns the plain snapshot in an upload. If only the unseal keys of another cluster open it, it
// returns the locked backup and its ciphertext instead.
func (svc *Service) openUpload(
	ctx context.Context, body io.Reader, o fsm.RestoreOptions,
) (content io.Reader, locked *archive.Backup, _ error) {
	b, content, err := archive.OpenBackup(body)
	if err != nil {
		return nil, nil, invalidSnapshot(err)
	}
	if b == nil {
		return content, nil, nil
	}
	if !b.UnlockWithDataKeys(svc.cfg.Keys) {
		if err := svc.checkLabel(ctx, b, o); err != nil {
			return nil, nil, err
		}
		switch err := svc.cfg.Seals.UnlockBackup(ctx, b); {
		case errors.Is(err, archive.ErrLocked) && !o.Force:
			return nil, nil, fsm.Errorf(fsm.Invalid, "the snapshot is not restored: this cluster no longer has its keys%s",
				forceAdvice(o.Rehearsal))
		case errors.Is(err, archive.ErrLocked) && len(b.UnsealKeys()) > 0:
			return content, b, nil
		case errors.Is(err, archive.ErrLocked):
			return nil, nil, fsm.Errorf(fsm.Invalid, "the snapshot is not restored: it is encrypted, and no unseal keys "+
				"open it. Restore it on a cluster with the seal block of the snapshot's cluster, or on a new one that "+
				"has the seal key %x as its seal_key_file", b.OpensWith().SealKey)
		case err != nil:
			return nil, nil, fsm.Errorf(fsm.Invalid, "the snapshot is not restored: %v", err)
		}
	}
	if content, err = b.Decrypt(content); err != nil {
		return nil, nil, invalidSnapshot(err)
	}
	return content, nil, nil
}

// checkLabel is the part of checkRestorable that needs no key, for a backup whose data key this cluster
// lacks. It spares the key holders a restore that is going to be refused.
func (svc *Service) checkLabel(ctx context.Context, b *archive.Backup, o fsm.RestoreOptions) (err error) {
	if err := svc.cfg.Node.Barrier(ctx); err != nil {
		return err
	}
	var why string
	svc.cfg.Replica.View(func(now *fsm.Machine) {
		own := now.ClusterIdentity().ClusterID
		switch {
		case now.Maintenance().Archive().Role != fsm.RolePrimary:
			why = "this cluster is a standby, so restore it on the primary"
		case !o.Force && b.ClusterID != own:
			why = "it is of cluster " + b.ClusterID + ", this is cluster " + own + forceAdvice(o.Rehearsal)
		case b.ClusterVersion > now.ClusterVersion():
			why = newerVersion(b.ClusterVersion, now)
		}
	})
	if why != "" {
		return fsm.Errorf(fsm.Invalid, "the snapshot is not restored: %s", why)
	}
	return nil
}

// lockedReport is all that a restore can say of a backup that it cannot open.
func lockedReport(b *archive.Backup) fsm.RestoreReport {
	return fsm.RestoreReport{
		Cluster: b.ClusterID, Index: b.Index, At: b.At, Keys: b.OpensWith(), Unreadable: true, AwaitsKeys: true,
	}
}

// previewLocked verifies the checksums of a backup that this cluster cannot open.
func previewLocked(b *archive.Backup, ciphertext io.Reader) (fsm.RestoreReport, error) {
	if _, err := io.Copy(io.Discard, ciphertext); err != nil {
		return fsm.RestoreReport{}, invalidSnapshot(err)
	}
	return lockedReport(b), nil
}

func invalidSnapshot(cause error) error {
	return fsm.Errorf(fsm.Invalid, "invalid snapshot, nothing was changed: %v", cause)
}
