package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/snapshot"
)

// Backup is an encrypted snapshot outside an archive. Like a base, it is a seal.DiskKey stream, but it
// carries its key files with it. The stream has a random key:
//
//	key service, unseal keys ─key files─► seal key ─► file key ─► snapshot
//	                                      data key ─►
//
// A cluster keeps its data keys through all rotations, rekeys and changes of the seal, so it always opens
// its own backups. The data key must not lead to the seal key, because restores share data keys among
// clusters.
type Backup struct {
	snapshot.Label
	keys    backupKeys
	fileKey seal.DiskKey // zero while the backup is locked
}

// backupKeys is the CBOR in snapshot.Label.Keys.
type backupKeys struct {
	SealKey   keyring.SealID `cbor:"1,keyasint"`
	Files     []keyFile      `cbor:"2,keyasint"`
	BySealKey []byte         `cbor:"3,keyasint"`
	ByDataKey []byte         `cbor:"4,keyasint"`
}

const fileKeyContext = "key of a backup"

// DataKeys is the keyring of a cluster.
type DataKeys interface {
	Seal(plain, context []byte) ([]byte, error)
	Open(sealed, context []byte) ([]byte, error)
}

// NewBackup returns a Backup that is ready for Write. It fills in l.Keys.
func NewBackup(l snapshot.Label, o Openers, dataKeys DataKeys) (*Backup, error) {
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	b := &Backup{Label: l, fileKey: seal.DiskKey(key)}
	b.keys = backupKeys{
		SealKey: o.Key.ID(), Files: o.files(), BySealKey: seal.DiskKey(o.Key).Encrypt(key[:], fileKeyContext),
	}
	if b.keys.ByDataKey, err = dataKeys.Seal(key[:], []byte(fileKeyContext)); err != nil {
		return nil, err
	}
	b.Keys, err = cbor.Marshal(b.keys)
	return b, err
}

// context binds the ciphertext to the facts that the label shows in clear.
func (b *Backup) context() string {
	return fmt.Sprintf("backup\x00%q %d %d %d %d", b.ClusterID, b.ClusterVersion, b.Index, int64(b.At), b.LiveTokens)
}

// Write encrypts the snapshot that write produces.
func (b *Backup) Write(w io.Writer, write func(io.Writer) error) error {
	if b.fileKey.IsZero() { // the zero key would not encrypt
		return ErrLocked
	}
	return snapshot.WriteEncrypted(w, b.Label, func(w io.Writer) error {
		stream := b.fileKey.NewWriter(w, b.context())
		if err := write(stream); err != nil {
			return err
		}
		return stream.Close()
	})
}

// OpenBackup is snapshot.Open with a locked Backup in place of the label.
func OpenBackup(r io.Reader) (*Backup, io.Reader, error) {
	l, content, err := snapshot.Open(r)
	if l == nil {
		return nil, content, err
	}
	b, err := ParseBackup(*l)
	return b, content, err
}

// ParseBackup returns the locked Backup of a label.
func ParseBackup(l snapshot.Label) (*Backup, error) {
	b := &Backup{Label: l}
	if err := cbor.Unmarshal(l.Keys, &b.keys); err != nil {
		return nil, fmt.Errorf("%w: its keys: %w", snapshot.ErrCorrupt, err)
	}
	return b, nil
}

// Wrapped returns the seal key as a key service has wrapped it, or zero.
func (b *Backup) Wrapped() keyring.WrappedKey {
	for _, f := range b.keys.Files {
		if !f.Wrapped.IsZero() {
			return f.Wrapped
		}
	}
	return keyring.WrappedKey{}
}

// UnsealKeys returns the sets of unseal keys that open the backup. There are two during a rekey.
func (b *Backup) UnsealKeys() (sets []fsm.UnsealKeySet) {
	for _, f := range b.keys.Files {
		if f.Escrow != nil {
			sets = append(sets, fsm.UnsealKeySet{Threshold: f.Threshold, Fingerprints: f.Fingerprints})
		}
	}
	return sets
}

// OpensWith describes the keys that open the backup on another cluster.
func (b *Backup) OpensWith() fsm.SnapshotKeys {
	keys := fsm.SnapshotKeys{SealKey: b.keys.SealKey, Seal: b.Wrapped().Type}
	if sets := b.UnsealKeys(); len(sets) > 0 {
		keys.UnsealThreshold = int(sets[0].Threshold)
	}
	return keys
}

// UnlockWithDataKeys reports whether the keyring of a cluster opens the backup.
func (b *Backup) UnlockWithDataKeys(dataKeys DataKeys) bool {
	return b.setFileKey(dataKeys.Open(b.keys.ByDataKey, []byte(fileKeyContext))) == nil
}

// Unlock makes the backup ready for Decrypt. The error is ErrLocked if none of the keys is for this backup.
func (b *Backup) Unlock(ctx context.Context, keys Keys) error {
	key, err := b.findSealKey(ctx, keys)
	if err != nil {
		return err
	}
	return b.setFileKey(seal.DiskKey(key).Decrypt(b.keys.BySealKey, fileKeyContext))
}

func (b *Backup) setFileKey(plain []byte, err error) error {
	if err != nil || len(plain) != seal.KeyLength || seal.Key(plain).IsZero() {
		return fmt.Errorf("%w: its key is altered", snapshot.ErrCorrupt)
	}
	b.fileKey = seal.DiskKey(plain)
	return nil
}

func (b *Backup) findSealKey(ctx context.Context, keys Keys) (seal.Key, error) {
	if key, held := (seal.Keys{Others: keys.Seal}).Find(b.keys.SealKey); held {
		return key, nil
	}
	shares, err := parseShares(keys.Unseal)
	if err != nil {
		return seal.Key{}, err
	}
	locked := ErrLocked
	for _, f := range b.keys.Files {
		switch own := f.sharesAmong(shares); {
		case len(own) == 0:
		case len(own) < int(f.Threshold):
			locked = fmt.Errorf("%w: only %d of %d unseal keys were given", ErrLocked, len(own), f.Threshold)
		default:
			return openEscrow(f, own)
		}
	}
	if wrapped := b.Wrapped(); !wrapped.IsZero() && keys.Unwrap != nil {
		if key, err := keys.Unwrap(ctx, wrapped); !errors.Is(err, seal.ErrNoService) {
			return key, err
		}
	}
	return seal.Key{}, locked
}

// Decrypt returns the snapshot in the ciphertext of an unlocked backup. Its reader reports an altered
// ciphertext as snapshot.ErrCorrupt, and passes the errors of ciphertext on.
func (b *Backup) Decrypt(ciphertext io.Reader) (io.Reader, error) {
	if b.fileKey.IsZero() {
		return nil, ErrLocked
	}
	r := &backupReader{source: watchedReader{Reader: ciphertext}}
	var err error
	if r.plain, err = b.fileKey.NewSequentialReader(&r.source, b.context()); err != nil {
		return nil, r.classify(err)
	}
	return r, nil
}

// backupReader tells the failures of a decryption from those of its source.
type backupReader struct {
	source watchedReader
	plain  io.Reader
}

// Read implements io.Reader.
func (r *backupReader) Read(b []byte) (int, error) {
	n, err := r.plain.Read(b)
	if err != nil && err != io.EOF {
		err = r.classify(err)
	}
	return n, err
}

func (r *backupReader) classify(err error) error {
	if r.source.err != nil {
		return r.source.err
	}
	return fmt.Errorf("%w: its ciphertext is altered: %v", snapshot.ErrCorrupt, err)
}

// parseShares decodes unseal keys, and drops repeated ones.
func parseShares(texts []string) (shares []shamir.Share, _ error) {
	for i, text := range texts {
		share, err := shamir.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("%w: unseal key %d is malformed: %v", ErrLocked, i+1, err)
		}
		if !slices.Contains(shares, share) {
			shares = append(shares, share)
		}
	}
	return shares, nil
}
