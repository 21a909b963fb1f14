package snapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
)

// TestExportWaitsForTheClusterVersion checks that the first release, which reads no archives, can
// restore a backup as long as the cluster can return to that release.
func TestExportWaitsForTheClusterVersion(t *testing.T) {
	t.Parallel()
	for version, start := range map[uint32]string{0: magic, 3: "\x1f\x8b", fsm.ClusterVersion: "\x1f\x8b"} {
		b := sample(t, 1)
		b.apply(fsm.Group{}, &fsm.SetClusterVersion{Version: version})
		state := b.machine.Freeze()
		var file bytes.Buffer
		if err := Export(&file, state.Header(), func(w io.Writer) error { return Write(w, state) }); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(file.String(), start) {
			t.Errorf("at cluster version %d the backup starts with %.8q, want %q", version, file.String(), start)
		}
		if info, _, err := ReadInfo(&file); err != nil || info.ClusterVersion != version {
			t.Errorf("read cluster version %d, %v, want %d", info.ClusterVersion, err, version)
		}
	}
}

// futureSnapshot returns a snapshot of the given cluster version with a field in the header, a
// field in a token and a kind of row that this build does not know.
func futureSnapshot(t *testing.T, version uint32) []byte {
	t.Helper()
	body, err := cbor.Marshal(map[int]uint32{9: version, 99: 1})
	if err != nil {
		t.Fatal(err)
	}
	var rows []byte
	for _, kind := range []fsm.RowKind{fsm.RowHeader, fsm.RowToken, 255} {
		rows = append(append(rows, byte(kind), byte(len(body))), body...)
	}
	z, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	block := z.EncodeAll(rows, nil)
	file := binary.BigEndian.AppendUint16([]byte(magic), Version)
	file = append(binary.BigEndian.AppendUint32(file, uint32(len(block))), block...)
	file = binary.BigEndian.AppendUint64(append(file, 0, 0, 0, 0), 3)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

func TestSnapshotOfANewerRelease(t *testing.T) {
	t.Parallel()
	file := futureSnapshot(t, fsm.ClusterVersion+1)
	if _, err := Read(bytes.NewReader(file)); !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "newer release") {
		t.Errorf("Read: %v, want ErrVersion that names a newer release", err)
	}
	// The command line of this release must be able to save the backups of a newer cluster.
	if info, err := Inspect(bytes.NewReader(file)); err != nil || info.Rows != 3 {
		t.Errorf("Inspect: %d rows, %v, want 3 rows", info.Rows, err)
	}
	if _, err := Read(bytes.NewReader(file[:len(file)-1])); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a truncated file of a newer release: %v, want ErrCorrupt", err)
	}
	if _, err := Read(bytes.NewReader(futureSnapshot(t, fsm.ClusterVersion))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("unknown fields at a known cluster version: %v, want ErrCorrupt", err)
	}
}
