package snapshot

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
	"time"
)

// packArchive returns an archive that contains state.
func packArchive(t *testing.T, state []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	err := Pack(&b, time.Unix(1e9, 0), func(w io.Writer) error {
		_, err := w.Write(state)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestArchiveIsRead checks that an archive restores like a plain snapshot, even with short reads.
func TestArchiveIsRead(t *testing.T) {
	t.Parallel()
	state := writeSnapshot(t, sample(t, 300).machine)
	want, err := Inspect(bytes.NewReader(state))
	if err != nil {
		t.Fatal(err)
	}
	archive := packArchive(t, state)
	got, m, err := ReadInfo(iotest.HalfReader(bytes.NewReader(archive)))
	if err != nil || got.SHA256 != want.SHA256 || got.Rows != want.Rows {
		t.Fatalf("got %+v, %v, want %+v", got, err, want)
	}
	if again := writeSnapshot(t, m); !bytes.Equal(again, state) {
		t.Error("the restored state differs from the original")
	}
	long := make([]byte, inputSize(1, 2)*partSize+7)
	rand.NewChaCha8([32]byte{}).Read(long)
	if b, err := io.ReadAll(Unpack(bytes.NewReader(packArchive(t, long)))); err != nil || !bytes.Equal(b, long) {
		t.Errorf("several parts: got %d bytes, %v, want %d", len(b), err, len(long))
	}
}

// TestDamagedArchive checks that damage is either rejected or harmless, like a changed timestamp in
// the gzip header.
func TestDamagedArchive(t *testing.T) {
	t.Parallel()
	state := writeSnapshot(t, sample(t, 30).machine)
	good := packArchive(t, state)
	for seed := range uint64(inputSize(50, 1000)) {
		bad, what := corruptCopy(rand.New(rand.NewPCG(seed, 5)), good)
		b, err := io.ReadAll(Unpack(bytes.NewReader(bad)))
		if err == nil && !bytes.Equal(b, state) {
			if _, err = Inspect(bytes.NewReader(bad)); err == nil {
				t.Errorf("seed %d: %s: another state is read", seed, what)
			}
		}
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			t.Errorf("seed %d: %s: %v, want ErrCorrupt", seed, what, err)
		}
	}
	for _, cut := range offsets(len(good)) {
		if _, err := Inspect(bytes.NewReader(good[:cut])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut after %d of %d bytes: %v, want ErrCorrupt", cut, len(good), err)
		}
	}
	broken := errors.New("the disk failed")
	if _, err := Inspect(io.MultiReader(bytes.NewReader(good[:len(good)/2]), iotest.ErrReader(broken))); !errors.Is(err, broken) || errors.Is(err, ErrCorrupt) {
		t.Errorf("an error of the reader: %v", err)
	}
}

// TestUnfinishedArchive checks that a failed write leaves an archive without the checksum file.
func TestUnfinishedArchive(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	want := errors.New("the node is closing")
	err := Pack(&b, time.Now(), func(w io.Writer) error {
		w.Write(make([]byte, inputSize(1, 3)*partSize+1))
		return want
	})
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
	z, err := gzip.NewReader(&b)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err != nil {
			break
		}
		if h.Name == sumsName {
			t.Errorf("the unfinished archive contains %s", sumsName)
		}
	}
}
