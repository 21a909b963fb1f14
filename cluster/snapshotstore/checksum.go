package snapshotstore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/hashicorp/raft"
)

// libraryMeta is the content of meta.json, in the format of hashicorp/raft.
type libraryMeta struct {
	raft.SnapshotMeta
	CRC []byte // of state.bin
}

// readMeta reads the metadata of the snapshot in dir.
func readMeta(dir string) (meta libraryMeta, err error) {
	name := filepath.Join(dir, "meta.json")
	b, err := os.ReadFile(name)
	if err != nil {
		return meta, err
	}
	if err := json.Unmarshal(b, &meta); err != nil {
		return meta, fmt.Errorf("%s: %w", name, err)
	}
	knownVersion := raft.SnapshotVersionMin <= meta.Version && meta.Version <= raft.SnapshotVersionMax
	if meta.ID != filepath.Base(dir) || !knownVersion {
		return meta, fmt.Errorf("%s describes the snapshot %q of version %d", name, meta.ID, meta.Version)
	}
	return meta, nil
}

// verifyState verifies the checksum of the state of the snapshot in dir, and returns its metadata. It uses
// all processors, because a starting node waits for it.
func verifyState(dir string) (raft.SnapshotMeta, error) {
	meta, err := readMeta(dir)
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	f, err := os.Open(filepath.Join(dir, "state.bin"))
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	crc, err := concurrentCRC(f, info.Size(), int64(runtime.GOMAXPROCS(0)))
	if err == nil && !bytes.Equal(binary.BigEndian.AppendUint64(nil, crc), meta.CRC) {
		err = fmt.Errorf("%s: CRC mismatch", f.Name())
	}
	return meta.SnapshotMeta, err
}

// concurrentCRC returns the CRC-64/ECMA of a file. It reads each of the parts in its own goroutine.
func concurrentCRC(file io.ReaderAt, size, parts int64) (crc uint64, err error) {
	sums, errs := make([]uint64, parts), make([]error, parts)
	var wg sync.WaitGroup
	for i := range parts {
		wg.Go(func() {
			start, end := size*i/parts, size*(i+1)/parts
			h := crc64.New(crc64.MakeTable(crc64.ECMA))
			_, errs[i] = io.Copy(h, io.NewSectionReader(file, start, end-start))
			sums[i] = shiftCRC(h.Sum64(), size-end)
		})
	}
	wg.Wait()
	for _, sum := range sums {
		crc ^= sum
	}
	return crc, errors.Join(errs...)
}

// shiftCRC returns what one part of a file contributes to the file's CRC, if n bytes follow the
// part. A CRC is linear, so the contribution is the part's own CRC times x^(8n).
func shiftCRC(crc uint64, n int64) uint64 {
	power := uint64(1) << (63 - 8) // x^8, squared for each bit of n
	for ; n > 0; n /= 2 {
		if n%2 == 1 {
			crc = multiplyCRC(crc, power)
		}
		power = multiplyCRC(power, power)
	}
	return crc
}

// multiplyCRC multiplies two polynomials modulo that of the CRC. The highest bit stands for x^0.
func multiplyCRC(a, b uint64) (product uint64) {
	for ; a != 0; a <<= 1 {
		product ^= (a >> 63) * b              // adds b if a has the term x^0
		b = (b >> 1) ^ ((b & 1) * crc64.ECMA) // multiplies b by x
	}
	return product
}
