package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/seal"
)

// On the disk of a node with a disk key, the Extensions of an entry are encryptedMark. Its Data is
// encrypted with that key and bound to the entry's type, term and index. The plaintext is:
//
//	length of the extensions u8 | extensions | data
//
// The entry's checksum, which is in the extensions, is encrypted too. In clear it would let a
// reader of the disk test guesses of the data.
var encryptedMark = []byte{0xe1}

func isEncrypted(e *raft.Log) bool { return bytes.Equal(e.Extensions, encryptedMark) }

func entryContext(e *raft.Log) string { return fmt.Sprintf("entry %d %d %d", e.Type, e.Term, e.Index) }

// encryptEntries returns the form of entries on the disk. It does not modify them, because Raft sends
// and applies them meanwhile.
func encryptEntries(key seal.DiskKey, entries []*raft.Log) []*raft.Log {
	if key.IsZero() {
		return entries
	}
	stored := slices.Clone(entries)
	for i, e := range entries {
		if isEncrypted(e) {
			continue
		}
		plain, encrypted := slices.Concat([]byte{byte(len(e.Extensions))}, e.Extensions, e.Data), *e
		encrypted.Data, encrypted.Extensions = key.Encrypt(plain, entryContext(e)), encryptedMark
		stored[i] = &encrypted
	}
	return stored
}

// decryptEntry is the inverse of encryptEntries. After an error, e is unchanged.
func decryptEntry(key seal.DiskKey, e *raft.Log) error {
	if !isEncrypted(e) {
		return nil
	}
	plain, err := key.Decrypt(e.Data, entryContext(e))
	if err != nil {
		return fmt.Errorf("log entry %d: %w: %v", e.Index, ErrDamaged, err)
	}
	end := 1 + int(plain[0])
	e.Extensions, e.Data = plain[1:end:end], plain[end:]
	return nil
}

// openEntry turns a stored entry into the one that Raft has written. With a key, it refuses an
// entry in clear, because anybody with access to the disk can forge one.
func openEntry(key seal.DiskKey, e *raft.Log) error {
	if !key.IsZero() && !isEncrypted(e) {
		return fmt.Errorf("log entry %d: %w: it is not encrypted", e.Index, ErrDamaged)
	}
	if err := decryptEntry(key, e); err != nil {
		return err
	}
	return VerifyChecksum(e)
}

// Members returns the last usable configuration in the log, if there is one that key decrypts.
func (r *Recovery) Members(key seal.DiskKey) (c raft.Configuration, ok bool) {
	if r.configuration == nil {
		return c, false
	}
	e := *r.configuration
	if openEntry(key, &e) != nil {
		return c, false
	}
	return raft.DecodeConfiguration(e.Data), true
}

// rewriteBatchBytes is about the size of the batches in which Rewrite copies entries.
const rewriteBatchBytes = 1 << 20

// Rewrite repairs the log, and replaces it with a re-encrypted copy. The key from decrypts the
// present entries, and the key to encrypts the copy. Either key may be zero. The copy is written to
// new files, so nothing remains of deleted entries. Afterwards the log must be inspected again.
func (r *Recovery) Rewrite(from, to seal.DiskKey, log hclog.Logger) error {
	return disk.ReplaceDir(Dir(r.dir), datadir.Owns, func(next string) error {
		source, err := r.Open(log)
		if err != nil {
			return err
		}
		source.key = from
		target, err := openSegments(next, r.segmentSize, log)
		if err != nil {
			return errors.Join(err, source.Close())
		}
		target.key = to
		return errors.Join(source.copyTo(target), target.Close(), source.Close())
	})
}

// FinishRewrite cleans up after an interrupted Rewrite in a data directory. It must precede Inspect.
func FinishRewrite(dir string) error { return disk.FinishReplacements(dir, datadir.Owns) }

func (l *Log) copyTo(target *Log) error {
	first, err := l.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	var batch []*raft.Log
	size := 0
	for index := first; index <= last; index++ {
		e := new(raft.Log)
		if err := l.readStored(index, e); err != nil {
			return fmt.Errorf("reading entry %d: %w", index, err)
		}
		if err := decryptEntry(l.key, e); err != nil { // the copy counts as damaged when Raft reads it
			l.log.Warn("copying a damaged log entry as it is", "error", err)
		}
		batch = append(batch, e)
		size += entrySize(e)
		if size < min(rewriteBatchBytes, target.segmentSize) && index < last {
			continue
		}
		if err := target.wal.StoreLogs(encryptEntries(target.key, batch)); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}
