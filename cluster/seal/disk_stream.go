package seal

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// A stream is encrypted with the STREAM construction of Hoang, Reyhanitabar, Rogaway and Vizár, which
// age and Tink use too:
//
//	"GROVEENC" | salt [32]byte | chunk | … | last chunk
//
// A chunk is AES-256-GCM of 64 KiB. The last one is shorter, and may be empty. The nonce has the
// chunk's number and marks the last one, so chunks cannot be reordered, dropped or cut off:
//
//	0 [3]byte | number u64, big endian | last u8
const (
	streamMagic        = "GROVEENC"
	streamHeaderLength = int64(len(streamMagic) + saltLength)
	chunkLength        = 64 << 10
	storedChunkLength  = chunkLength + tagLength
)

func chunkNonce(number int64, last bool) []byte {
	nonce := make([]byte, nonceLength)
	binary.BigEndian.PutUint64(nonce[3:], uint64(number))
	if last {
		nonce[nonceLength-1] = 1
	}
	return nonce
}

// IsEncryptedStream reports whether r begins like the output of DiskKey.NewWriter.
func IsEncryptedStream(r io.ReaderAt) (bool, error) {
	magic := make([]byte, len(streamMagic))
	if _, err := r.ReadAt(magic, 0); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return string(magic) == streamMagic, nil
}

// NewWriter returns a writer that encrypts to dst. Close writes the last chunk, and does not close dst.
// With the zero key, the bytes pass unchanged.
func (k DiskKey) NewWriter(dst io.Writer, context string) io.WriteCloser {
	if k.IsZero() {
		return plainWriter{dst}
	}
	salt := make([]byte, saltLength)
	rand.Read(salt) // never fails
	w := &streamWriter{dst: dst, cipher: k.derive(salt, "stream", context), chunk: make([]byte, 0, storedChunkLength)}
	_, w.err = dst.Write(append([]byte(streamMagic), salt...))
	return w
}

type plainWriter struct{ io.Writer }

func (plainWriter) Close() error { return nil }

type streamWriter struct {
	dst    io.Writer
	cipher cipher.AEAD
	chunk  []byte
	number int64
	err    error // the first failure, which ends the stream
}

func (w *streamWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && w.err == nil {
		part := b[n:min(len(b), n+chunkLength-len(w.chunk))]
		w.chunk, n = append(w.chunk, part...), n+len(part)
		if len(w.chunk) == chunkLength {
			w.err = w.writeChunk(false)
		}
	}
	return n, w.err
}

func (w *streamWriter) writeChunk(last bool) error {
	_, err := w.dst.Write(w.cipher.Seal(w.chunk[:0], chunkNonce(w.number, last), w.chunk, nil))
	w.chunk, w.number = w.chunk[:0], w.number+1
	return err
}

func (w *streamWriter) Close() error {
	if w.err != nil {
		return w.err
	}
	w.err = io.ErrClosedPipe
	return w.writeChunk(true)
}

// NewReader is the inverse of NewWriter. It refuses a stream that is cut off, and the result never
// returns a byte that it has not authenticated.
func (k DiskKey) NewReader(src *io.SectionReader, context string) (*io.SectionReader, error) {
	if k.IsZero() {
		return src, nil
	}
	aead, err := k.readStreamHeader(io.NewSectionReader(src, 0, streamHeaderLength), context)
	if err != nil {
		return nil, err
	}
	r := &streamReader{
		src: src, cipher: aead,
		last: (src.Size() - streamHeaderLength) / storedChunkLength, buffer: make([]byte, storedChunkLength), number: -1,
	}
	if err := r.load(r.last); err != nil {
		return nil, err
	}
	return io.NewSectionReader(r, 0, r.last*chunkLength+int64(len(r.plain))), nil
}

// readStreamHeader returns the cipher of the chunks that follow.
func (k DiskKey) readStreamHeader(src io.Reader, context string) (cipher.AEAD, error) {
	header := make([]byte, streamHeaderLength)
	if _, err := io.ReadFull(src, header); err != nil {
		return nil, fmt.Errorf("reading the header of an encrypted stream: %w", err)
	}
	if string(header[:len(streamMagic)]) != streamMagic {
		return nil, errors.New("the data is not an encrypted stream")
	}
	return k.derive(header[len(streamMagic):], "stream", context), nil
}

// streamReader decrypts the chunks of a stream. A SectionReader keeps reads within the stream.
type streamReader struct {
	src    *io.SectionReader
	cipher cipher.AEAD
	last   int64 // the number of the last chunk

	mu     sync.Mutex
	buffer []byte
	plain  []byte // the part of buffer that holds the chunk with number
	number int64  // -1 if there is none
}

func (r *streamReader) ReadAt(b []byte, offset int64) (n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n < len(b) {
		at := offset + int64(n)
		if err := r.load(at / chunkLength); err != nil {
			return n, err
		}
		n += copy(b[n:], r.plain[at%chunkLength:])
	}
	return n, nil
}

func (r *streamReader) load(number int64) (err error) {
	if number == r.number {
		return nil
	}
	r.number = -1
	start := streamHeaderLength + number*storedChunkLength
	stored := r.buffer[:min(storedChunkLength, r.src.Size()-start)]
	if n, err := r.src.ReadAt(stored, start); n < len(stored) {
		return fmt.Errorf("reading chunk %d of an encrypted stream: %w", number, err)
	}
	if r.plain, err = r.cipher.Open(stored[:0], chunkNonce(number, number == r.last), stored, nil); err != nil {
		return fmt.Errorf("chunk %d of an encrypted stream: %w", number, errNotAuthentic)
	}
	r.number = number
	return nil
}

// NewSequentialReader is NewReader for a stream that can only be read once. It finds out at the end that a stream
// is cut off.
func (k DiskKey) NewSequentialReader(src io.Reader, context string) (io.Reader, error) {
	if k.IsZero() {
		return src, nil
	}
	aead, err := k.readStreamHeader(src, context)
	if err != nil {
		return nil, err
	}
	return &sequentialReader{src: src, cipher: aead, buffer: make([]byte, storedChunkLength)}, nil
}

type sequentialReader struct {
	src    io.Reader
	cipher cipher.AEAD
	buffer []byte
	plain  []byte // the unread part of the last chunk
	number int64  // of the next chunk
	err    error  // follows plain
}

func (r *sequentialReader) Read(b []byte) (int, error) {
	for len(r.plain) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.err = r.loadNext()
	}
	n := copy(b, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}

// loadNext returns io.EOF after it has loaded the last chunk.
func (r *sequentialReader) loadNext() error {
	n, err := io.ReadFull(r.src, r.buffer)
	last := err == io.EOF || err == io.ErrUnexpectedEOF
	if err != nil && !last {
		return fmt.Errorf("reading chunk %d of an encrypted stream: %w", r.number, err)
	}
	if r.plain, err = r.cipher.Open(r.buffer[:0], chunkNonce(r.number, last), r.buffer[:n], nil); err != nil {
		return fmt.Errorf("chunk %d of an encrypted stream: %w", r.number, errNotAuthentic)
	}
	if r.number++; last {
		return io.EOF
	}
	return nil
}
