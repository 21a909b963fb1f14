package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// A forced restore of an encrypted backup may precede its unseal keys, as in Vault. The node that has
// received the backup then keeps it in its data directory, and the last key runs the restore. The cluster
// is unchanged until then. The disk key, if there is one, encrypts and authenticates the file:
//
//	pendingHeader as JSON | the backup's ciphertext
const pendingFile = "pending-restore"

// pendingLifetime ends a restore that nobody has completed. Otherwise a key could replace the state long
// after the operator has given up, and has put the cluster to use.
const pendingLifetime = 24 * time.Hour

// pendingHeader describes a restore that waits for unseal keys. The JSON names are on disk.
type pendingHeader struct {
	Label   snapshot.Label     `json:"label"`
	Options fsm.RestoreOptions `json:"options"`
	// The restore is void after Expires, and once another restore has raised StoreEpoch.
	Expires    time.Time `json:"expires"`
	StoreEpoch uint64    `json:"store_epoch"`
}

// pendingRestore is the content of pendingFile, and the keys that operators have given for it.
type pendingRestore struct {
	completing sync.Mutex // held while a key is used, and while the file is replaced
	keys       seal.Collector

	mu     sync.Mutex
	loaded bool
	header pendingHeader
	backup *archive.Backup // nil if no restore waits
}

func (svc *Service) pendingPath() string { return filepath.Join(svc.cfg.DataDir, pendingFile) }

func (svc *Service) storeEpoch() (epoch uint64) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { epoch = m.Maintenance().LastRestore().StoreEpoch })
	return epoch
}

// isVoid reports whether a restore has expired, or another one has followed its upload.
func (svc *Service) isVoid(storeEpoch uint64, expires time.Time) bool {
	return svc.storeEpoch() > storeEpoch || svc.cfg.Now().After(expires)
}

// awaitKeys makes a locked backup the pending restore of the cluster, in place of any other.
func (svc *Service) awaitKeys(
	ctx context.Context, b *archive.Backup, ciphertext io.Reader, o fsm.RestoreOptions,
) (fsm.RestoreReport, error) {
	if err := svc.storePending(b, ciphertext, o); err != nil {
		return fsm.RestoreReport{}, err
	}
	svc.exchangeNotices(ctx) // a member that misses it asks when it gets a key
	return lockedReport(b), nil
}

func (svc *Service) storePending(b *archive.Backup, ciphertext io.Reader, o fsm.RestoreOptions) error {
	h := pendingHeader{
		Label: b.Label, Options: o, Expires: svc.cfg.Now().Add(pendingLifetime), StoreEpoch: svc.storeEpoch(),
	}
	if n := svc.remoteNotice(); n != nil && !h.Expires.After(n.Expires) { // the clock of that member is ahead
		h.Expires = n.Expires.Add(time.Nanosecond)
	}
	head, err := json.Marshal(h)
	if err != nil {
		return err
	}
	file, err := svc.spoolUpload(io.MultiReader(bytes.NewReader(head), ciphertext))
	if err != nil {
		return err
	}
	defer file.remove()
	p := &svc.pending
	p.completing.Lock()
	defer p.completing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys.Reset()
	if err := file.keepAs(svc.pendingPath()); err != nil {
		p.loaded, p.backup = false, nil
		return fsm.Errorf(fsm.Unavailable,
			"cannot store the snapshot in the data directory, and nothing was restored: %v", err)
	}
	p.loaded, p.header, p.backup = true, h, b
	svc.cfg.Logger.Warn("a restore waits for the unseal keys of its snapshot", "of_cluster", b.ClusterID,
		"snapshot_index", b.Index)
	return nil
}

// keepAs gives a spool a lasting name.
func (s *spool) keepAs(path string) error {
	if err := s.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(s.file.Name(), path); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(path))
}

// readPending calls use with the content of pendingFile.
func (svc *Service) readPending(use func(h pendingHeader, ciphertext io.Reader) error) error {
	f, err := os.Open(svc.pendingPath())
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := svc.cfg.DiskKey().NewSequentialReader(bufio.NewReaderSize(f, 1<<20), spoolContext)
	if err != nil {
		return err
	}
	var h pendingHeader
	decoder := json.NewDecoder(content)
	if err := decoder.Decode(&h); err != nil {
		return err
	}
	return use(h, io.MultiReader(decoder.Buffered(), content))
}

// pendingBackup returns the backup that waits for keys at this node, or nil. It deletes one that is void, or
// older than the upload at another member.
func (svc *Service) pendingBackup() (*archive.Backup, pendingHeader) {
	remote := svc.remoteNotice()
	p := &svc.pending
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.loaded {
		p.loaded = true
		err := svc.readPending(func(h pendingHeader, _ io.Reader) (err error) {
			p.header = h
			p.backup, err = archive.ParseBackup(h.Label)
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			svc.cfg.Logger.Warn("failed to read the snapshot that waits for unseal keys: restore it again", "error", err)
		}
	}
	replaced := remote != nil && remote.Expires.After(p.header.Expires)
	if p.backup != nil && (replaced || svc.isVoid(p.header.StoreEpoch, p.header.Expires)) {
		p.backup = nil
		p.keys.Reset()
		os.Remove(svc.pendingPath()) // a file that stays is void after a restart too
	}
	return p.backup, p.header
}

// DescribePending replaces the figures of st with those of the keys for which a restore waits, if one does.
func (svc *Service) DescribePending(st *fsm.AdmissionStatus) {
	if n := cmp.Or(svc.ownNotice(), svc.remoteNotice()); n != nil {
		st.RestorePending = true
		st.Shares, st.Threshold, st.Progress, st.Nonce = n.Shares, n.Threshold, n.Progress, n.Nonce
	}
}

// ResetUnsealKeys discards the keys that SubmitUnsealKey has collected. The restore keeps waiting.
func (svc *Service) ResetUnsealKeys() {
	if svc.cfg.Raft.Get() == nil {
		return
	}
	ctx, cancel := context.WithTimeout(svc.cfg.Tasks.Context(), 2*noticeTimeout)
	defer cancel()
	if n := svc.remoteNotice(); !svc.resetOwnKeys(ctx) && n != nil {
		svc.callHolder(ctx, n, nil) // after a failure, the status keeps showing the progress
	}
}

// resetOwnKeys reports whether the restore waits at this node.
func (svc *Service) resetOwnKeys(ctx context.Context) bool {
	b, _ := svc.pendingBackup()
	if b != nil {
		svc.pending.keys.Reset()
		svc.exchangeNotices(ctx)
	}
	return b != nil
}

// KeyTaker is the part of a member that makes restored secrets readable with their unseal keys.
type KeyTaker interface {
	// CheckTakesKeys returns an error while keys must open nothing on this member.
	CheckTakesKeys() error
	Submit(ctx context.Context, key string) error
}

// ErrOtherKey is the error of SubmitUnsealKey for a key that does not belong to the pending restore.
var ErrOtherKey = fsm.Errorf(fsm.Invalid, "this is not one of the unseal keys that the cluster of the "+
	"uploaded snapshot had when it saved the snapshot")

// SubmitUnsealKey gives one key to the pending restore, at this member or another. The last required key restores
// the snapshot, and then passes each key to the KeyTaker of that member. If no restore is pending, the key goes to
// member at once.
func (svc *Service) SubmitUnsealKey(ctx context.Context, key string, member KeyTaker) error {
	if n := svc.remoteNotice(); n != nil && svc.ownNotice() == nil {
		return svc.relayKey(ctx, n, key)
	}
	return svc.submitOwnKey(ctx, key, member)
}

func (svc *Service) submitOwnKey(ctx context.Context, key string, member KeyTaker) error {
	p := &svc.pending
	p.completing.Lock()
	defer p.completing.Unlock()
	b, _ := svc.pendingBackup()
	if b == nil {
		return member.Submit(ctx, key)
	}
	shares, err := p.keys.Add(key, b.UnsealKeys()...)
	if err != nil {
		return ErrOtherKey
	}
	if shares == nil {
		svc.exchangeNotices(ctx) // so that every member shows the progress
		return nil
	}
	var keys []string
	for _, s := range shares {
		keys = append(keys, hex.EncodeToString(s.Bytes()))
	}
	// A large restore outlasts the request of a key.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	if err := svc.completePending(ctx, keys); err != nil {
		for _, earlier := range keys[:len(keys)-1] { // so that a repeat of the last key repeats the attempt
			p.keys.Add(earlier, b.UnsealKeys()...)
		}
		return err
	}
	svc.pendingBackup() // deletes the file
	for _, key := range keys {
		if err := member.Submit(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// completePending restores the pending backup with enough of its unseal keys.
func (svc *Service) completePending(ctx context.Context, keys []string) error {
	if err := svc.cfg.Node.Barrier(ctx); err != nil {
		return err
	}
	if b, _ := svc.pendingBackup(); b == nil { // the replica was behind
		return fsm.Errorf(fsm.Invalid, "the snapshot is not restored, because another restore has followed its upload")
	}
	return svc.readPending(func(h pendingHeader, ciphertext io.Reader) error {
		b, err := archive.ParseBackup(h.Label)
		if err == nil {
			err = b.Unlock(ctx, archive.Keys{Unseal: keys})
		}
		var content io.Reader
		if err == nil {
			content, err = b.Decrypt(ciphertext)
		}
		if err != nil {
			return invalidSnapshot(err)
		}
		_, err = svc.restorePlain(ctx, content, h.Options)
		return err
	})
}
