package archive_test

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// oneDataKey is a keyring with a single key.
type oneDataKey seal.DiskKey

func (k oneDataKey) Seal(plain, context []byte) ([]byte, error) {
	return seal.DiskKey(k).Encrypt(plain, string(context)), nil
}

func (k oneDataKey) Open(sealed, context []byte) ([]byte, error) {
	return seal.DiskKey(k).Decrypt(sealed, string(context))
}

// sampleBackup is a packed backup of several blocks, which two of its three unseal keys open.
type sampleBackup struct {
	file, content []byte
	sealKey       seal.Key
	dataKey       oneDataKey
	unsealKeys    []string
}

func newSampleBackup(t *testing.T) sampleBackup {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := sampleBackup{content: bytes.Repeat([]byte("a secret name"), 200_000), sealKey: seal.Key{1}, dataKey: oneDataKey{2}}
	secret, shares, err := shamir.Split(rand.Reader, 3, 2)
	check(err)
	var fingerprints []fsm.ShareFingerprint
	for _, share := range shares {
		s.unsealKeys = append(s.unsealKeys, hex.EncodeToString(share.Bytes()))
		fingerprints = append(fingerprints, share.Fingerprint())
	}
	recipient, err := seal.NewRecipient(secret, 2, fingerprints)
	check(err)
	escrow, err := seal.Keys{Current: s.sealKey}.Escrow(recipient.Keys.PublicKey)
	check(err)
	openers := archive.Openers{Key: s.sealKey, Unseal: []archive.UnsealOpener{{Recipient: recipient, Escrow: escrow}}}
	b, err := archive.NewBackup(snapshot.Label{ClusterID: "c", ClusterVersion: fsm.ClusterVersion, Index: 7}, openers, s.dataKey)
	check(err)
	var file bytes.Buffer
	check(snapshot.Pack(&file, time.Unix(0, 0), func(w io.Writer) error {
		return b.Write(w, func(w io.Writer) error {
			_, err := w.Write(s.content)
			return err
		})
	}))
	s.file = file.Bytes()
	return s
}

func decryptBackup(t *testing.T, file io.Reader, unlock func(*archive.Backup) error) ([]byte, error) {
	t.Helper()
	b, content, err := archive.OpenBackup(file)
	if err == nil && b != nil {
		if err = unlock(b); err == nil {
			content, err = b.Decrypt(content)
		}
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(content)
}

func TestBackupOpensOnlyWithItsKeys(t *testing.T) {
	t.Parallel()
	s := newSampleBackup(t)
	if bytes.Contains(s.file, []byte("a secret name")) || len(s.file) < len(s.content) {
		t.Errorf("got %d bytes for %d, want an incompressible ciphertext", len(s.file), len(s.content))
	}
	if info, err := snapshot.Inspect(bytes.NewReader(s.file)); err != nil || !info.Encrypted {
		t.Errorf("Inspect: got %+v, %v, want an intact, encrypted file", info, err)
	}
	if _, err := snapshot.Read(bytes.NewReader(s.file)); !errors.Is(err, snapshot.ErrEncrypted) {
		t.Errorf("Read: got %v, want ErrEncrypted", err)
	}
	for name, tc := range map[string]struct {
		keys    archive.Keys
		dataKey oneDataKey
		want    error
	}{
		"the seal key":             {keys: archive.Keys{Seal: []seal.Key{{3}, s.sealKey}}},
		"enough unseal keys":       {keys: archive.Keys{Unseal: s.unsealKeys[1:]}},
		"the data key":             {dataKey: s.dataKey},
		"no key":                   {want: archive.ErrLocked},
		"another seal key":         {keys: archive.Keys{Seal: []seal.Key{{3}}}, want: archive.ErrLocked},
		"another data key":         {dataKey: oneDataKey{3}, want: archive.ErrLocked},
		"one unseal key, repeated": {keys: archive.Keys{Unseal: slices.Repeat(s.unsealKeys[:1], 2)}, want: archive.ErrLocked},
	} {
		got, err := decryptBackup(t, bytes.NewReader(s.file), func(b *archive.Backup) error {
			if b.UnlockWithDataKeys(tc.dataKey) {
				return nil
			}
			return b.Unlock(t.Context(), tc.keys)
		})
		if !errors.Is(err, tc.want) || (err == nil && !bytes.Equal(got, s.content)) {
			t.Errorf("%s: got %d bytes and %v, want %v", name, len(got), err, tc.want)
		}
	}
}

func TestDamagedBackupIsRefused(t *testing.T) {
	t.Parallel()
	s := newSampleBackup(t)
	unlock := func(b *archive.Backup) error { return b.Unlock(t.Context(), archive.Keys{Seal: []seal.Key{s.sealKey}}) }
	for _, at := range []int{20, 700, len(s.file) / 2, len(s.file) - 5} {
		flipped := slices.Clone(s.file)
		flipped[at] ^= 1
		for kind, file := range map[string][]byte{"cut": s.file[:at], "flipped": flipped} {
			if _, err := decryptBackup(t, bytes.NewReader(file), unlock); !errors.Is(err, snapshot.ErrCorrupt) {
				t.Errorf("%s at %d: got %v, want ErrCorrupt", kind, at, err)
			}
		}
		failure := errors.New("the disk fails")
		failing := io.MultiReader(bytes.NewReader(s.file[:at]), iotest.ErrReader(failure))
		if _, err := decryptBackup(t, failing, unlock); !errors.Is(err, failure) || errors.Is(err, snapshot.ErrCorrupt) {
			t.Errorf("a failure at %d: got %v, want only that failure", at, err)
		}
	}
	_, err := decryptBackup(t, bytes.NewReader(s.file), func(b *archive.Backup) error {
		b.Index++
		return unlock(b)
	})
	if !errors.Is(err, snapshot.ErrCorrupt) {
		t.Errorf("an altered label: got %v, want ErrCorrupt", err)
	}
}
