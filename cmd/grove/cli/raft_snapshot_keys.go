package cli

import (
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/snapshot"
)

// snapshotKeysFlag is the flag -keys-file of the commands that read a snapshot.
type snapshotKeysFlag struct{ flag *pflag.Flag }

func (f *snapshotKeysFlag) register(c *cobra.Command) {
	c.Flags().String("keys-file", "",
		"file with the unseal keys or the seal key that decrypt the snapshot, one on each line; - asks for them")
	f.flag = c.Flags().Lookup("keys-file")
}

// snapshotSource is a snapshot file that can be read more than once.
type snapshotSource struct {
	file     io.ReaderAt
	size     int64
	backup   *archive.Backup // nil unless the file is encrypted
	unlocked bool
}

// open returns a source that decrypts the file, if it is encrypted and the flag is given.
func (f *snapshotKeysFlag) open(s *session, file io.ReaderAt, size int64) (*snapshotSource, error) {
	texts, err := s.readKeysFlag(f.flag)
	if err != nil {
		return nil, err
	}
	source := &snapshotSource{file: file, size: size}
	source.backup, _, err = archive.OpenBackup(io.NewSectionReader(file, 0, size))
	if err != nil || source.backup == nil || len(texts) == 0 {
		return source, err
	}
	var keys archive.Keys
	for _, text := range texts {
		if !isSealKey(text) {
			keys.Unseal = append(keys.Unseal, text)
			continue
		}
		key, err := seal.ParseKey(text)
		if err != nil {
			return nil, fmt.Errorf("-keys-file: %w", err)
		}
		keys.Seal = append(keys.Seal, key)
	}
	if err := source.backup.Unlock(s.ctx, keys); err != nil {
		return nil, fmt.Errorf("%w. It opens with %s, as they were when it was saved", err,
			describeKeys(source.backup.OpensWith()))
	}
	source.unlocked = true
	return source, nil
}

// read returns the file from its start, or the snapshot in it if it is unlocked.
func (src *snapshotSource) read() (io.Reader, error) {
	file := io.NewSectionReader(src.file, 0, src.size)
	if !src.unlocked {
		return file, nil
	}
	_, ciphertext, err := snapshot.Open(file)
	if err != nil {
		return nil, err
	}
	return src.backup.Decrypt(ciphertext)
}

// verify checks the checksums of what read returns, and returns its size.
func (src *snapshotSource) verify() (int64, error) {
	content, err := src.read()
	if err != nil {
		return 0, err
	}
	rest := &io.LimitedReader{R: content, N: math.MaxInt64} // counts the bytes
	_, err = snapshot.Inspect(rest)
	return math.MaxInt64 - rest.N, err
}
