package seal

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"io"
	"slices"
	"testing"
	"testing/iotest"
)

func encryptStream(t testing.TB, k DiskKey, plain []byte) []byte {
	t.Helper()
	var stored bytes.Buffer
	w := k.NewWriter(&stored, "context")
	for part := range slices.Chunk(plain, 50_000) {
		if _, err := w.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return stored.Bytes()
}

func sectionOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func decryptStream(k DiskKey, stored []byte, context string) ([]byte, error) {
	r, err := k.NewReader(sectionOf(stored), context)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestStreamReadsBack(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, chunkLength - 1, chunkLength, chunkLength + 1, 2 * chunkLength} {
		plain := make([]byte, size)
		rand.Read(plain)
		r, err := DiskKey{1}.NewReader(sectionOf(encryptStream(t, DiskKey{1}, plain)), "context")
		if err == nil {
			err = iotest.TestReader(r, plain)
		}
		if err != nil {
			t.Errorf("%d bytes: %.200v", size, err)
		}
	}
}

func TestZeroDiskKeyChangesNoByte(t *testing.T) {
	t.Parallel()
	if got := encryptStream(t, DiskKey{}, []byte("state")); string(got) != "state" {
		t.Errorf("got %q, want %q", got, "state")
	}
}

func TestChangedStreamIsRefused(t *testing.T) {
	t.Parallel()
	key, plain := DiskKey{1}, make([]byte, 2*chunkLength+10)
	whole := encryptStream(t, key, plain)
	header := whole[:streamHeaderLength]
	chunks := slices.Collect(slices.Chunk(whole[streamHeaderLength:], storedChunkLength))
	flipped := func(at int) []byte { return slices.Concat(whole[:at], []byte{whole[at] ^ 1}, whole[at+1:]) }
	for name, stored := range map[string][]byte{
		"empty":                  nil,
		"only the header":        header,
		"without the last chunk": slices.Concat(header, chunks[0], chunks[1]),
		"without the last byte":  whole[:len(whole)-1],
		"with another byte":      slices.Concat(whole, []byte{0}),
		"without a chunk":        slices.Concat(header, chunks[0], chunks[2]),
		"chunks swapped":         slices.Concat(header, chunks[1], chunks[0], chunks[2]),
		"another salt":           flipped(len(streamMagic)),
		"a wrong bit":            flipped(chunkLength / 2),
		"of another key":         encryptStream(t, DiskKey{2}, plain),
	} {
		if _, err := decryptStream(key, stored, "context"); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
	if _, err := decryptStream(key, whole, "other"); err == nil {
		t.Error("another context: got no error")
	}
}

func TestMessageNeedsItsKeyAndContext(t *testing.T) {
	t.Parallel()
	key := DiskKey{1}
	message := key.Encrypt([]byte("entry"), "context")
	if got, err := key.Decrypt(message, "context"); string(got) != "entry" {
		t.Errorf("got %q, %v, want %q", got, err, "entry")
	}
	if bytes.Equal(message[saltLength:], key.Encrypt([]byte("entry"), "context")[saltLength:]) {
		t.Error("two messages have the same key and nonce")
	}
	_, otherKey := DiskKey{2}.Decrypt(message, "context")
	_, otherContext := key.Decrypt(message, "other")
	if otherKey == nil || otherContext == nil {
		t.Errorf("got %v for another key and %v for another context, want errors", otherKey, otherContext)
	}
}

// TestDiskFormatsStay decrypts bytes that Python's package cryptography has made from the drawn layouts.
func TestDiskFormatsStay(t *testing.T) {
	t.Parallel()
	salt := bytes.Repeat([]byte{2}, saltLength)
	message, _ := hex.DecodeString("e88aea62f577df5702abf7ffe88d6e77ea99a7762a")
	if got, err := (DiskKey{1}).Decrypt(slices.Concat(salt, message), "context"); string(got) != "entry" {
		t.Errorf("message: got %q, %v, want %q", got, err, "entry")
	}
	chunk, _ := hex.DecodeString("9b308c114b6658954af221637c4fffaf28d0f784a0")
	stream := slices.Concat([]byte("GROVEENC"), salt, chunk)
	if got, err := decryptStream(DiskKey{1}, stream, "context"); string(got) != "state" {
		t.Errorf("stream: got %q, %v, want %q", got, err, "state")
	}
}

func FuzzDiskKey(f *testing.F) {
	key := DiskKey{1}
	f.Add(encryptStream(f, key, []byte("state")))
	f.Add(key.Encrypt([]byte("state"), "context"))
	f.Fuzz(func(t *testing.T, stored []byte) {
		if got, err := decryptStream(key, stored, "context"); err == nil && string(got) != "state" {
			t.Errorf("got the forged stream %q", got)
		}
		if got, err := key.Decrypt(stored, "context"); err == nil && string(got) != "state" {
			t.Errorf("got the forged message %q", got)
		}
	})
}
