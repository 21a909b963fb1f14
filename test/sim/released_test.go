package sim

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// releasedEntry is a log entry as a released build applied it.
type releasedEntry struct {
	Entry   []byte            `cbor:"1,keyasint"`
	Results [sha256.Size]byte `cbor:"2,keyasint"`           // hash of the encoded results
	State   []byte            `cbor:"3,keyasint,omitempty"` // snapshot.Digest afterwards, or nil
}

// TestReleasedLogsGiveTheSameState applies logs that a released build has applied, and expects the results and
// the state hashes of that build. During a rolling upgrade both builds apply the same log, and every later
// release replays it from disks and archives. So the files are kept for ever and never written again.
// testdata/released/README.md says what they cover.
func TestReleasedLogsGiveTheSameState(t *testing.T) {
	files, err := filepath.Glob("testdata/released/*.log.zst")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d released logs, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			if testing.Short() && !strings.Contains(file, "random") {
				t.Skip("a short run applies the random logs only")
			}
			for n, log := range readReleased(t, file) {
				t.Run(strconv.Itoa(n), func(t *testing.T) { replayReleased(t, log) })
			}
		})
	}
}

// readReleased returns the logs of a file, which is a compressed sequence of CBOR arrays.
func readReleased(t *testing.T, file string) (logs [][]releasedEntry) {
	t.Helper()
	compressed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	z, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	plain, err := z.DecodeAll(compressed, nil)
	if err != nil {
		t.Fatal(err)
	}
	for len(plain) > 0 {
		var log []releasedEntry
		if plain, err = cbor.UnmarshalFirst(plain, &log); err != nil {
			t.Fatal(err)
		}
		logs = append(logs, log)
	}
	return logs
}

func replayReleased(t *testing.T, log []releasedEntry) {
	t.Helper()
	m := fsm.New()
	for i, e := range log {
		compareReleased(t, m, uint64(i+1), e)
	}
	if err := m.Check(); err != nil {
		t.Error(err)
	}
}

// compareReleased applies one entry and checks it against the released build's hashes.
func compareReleased(t *testing.T, m *fsm.Machine, index uint64, e releasedEntry) {
	t.Helper()
	rs, err := m.Apply(index, e.Entry)
	if err != nil {
		t.Fatal(err)
	}
	b, err := fsm.AppendResults(nil, rs)
	if err != nil {
		t.Fatal(err)
	}
	if sha256.Sum256(b) != e.Results {
		t.Fatalf("entry %d has different results than in the released build: %.2000s", index, b)
	}
	if e.State == nil {
		return
	}
	sum, err := snapshot.Digest(m.Freeze())
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(sum[:], e.State) {
		t.Fatalf("after entry %d the state differs from the released build's", index)
	}
}
