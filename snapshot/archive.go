package snapshot

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

const (
	// partSize is the size of the parts of an archive. A snapshot is streamed in parts because tar
	// needs the length of a file before its content.
	partSize = 4 << 20
	partName = "state.snap."
	sumsName = "SHA256SUMS.sealed"
)

// archiveVersion is the first cluster version whose members can all read an archive.
const archiveVersion = 1

// Export writes the backup of a state with the given header: an archive with the snapshot that
// write produces. While the cluster can still return to a release that cannot read archives, the
// backup is the plain snapshot.
func Export(w io.Writer, header fsm.HeaderRow, write func(io.Writer) error) error {
	if header.Version < archiveVersion {
		return write(w)
	}
	return Pack(w, header.At.Time(), write)
}

// Pack writes an archive to w with the snapshot that write produces. It adds the final checksum
// file only if write returns nil.
func Pack(w io.Writer, at time.Time, write func(io.Writer) error) error {
	out := bufio.NewWriterSize(w, 1<<18)
	// The blocks of a snapshot are already compressed.
	z, err := gzip.NewWriterLevel(out, gzip.NoCompression)
	if err != nil {
		return fmt.Errorf("opening gzip: %w", err)
	}
	p := &packer{tar: tar.NewWriter(z), at: at}
	parts := bufio.NewWriterSize(p, partSize)
	if err := write(parts); err != nil {
		return err
	}
	for _, finish := range []func() error{parts.Flush, p.writeChecksums, p.tar.Close, z.Close, out.Flush} {
		if err := finish(); err != nil {
			return fmt.Errorf("writing archive: %w", err)
		}
	}
	return nil
}

// packer adds one file to an archive for each call of Write.
type packer struct {
	tar   *tar.Writer
	at    time.Time
	parts int
	sums  bytes.Buffer
}

// Write implements io.Writer.
func (p *packer) Write(b []byte) (int, error) {
	p.parts++
	name := fmt.Sprintf("%s%06d", partName, p.parts)
	fmt.Fprintf(&p.sums, "%x  %s\n", sha256.Sum256(b), name)
	if err := p.add(name, b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *packer) writeChecksums() error { return p.add(sumsName, p.sums.Bytes()) }

func (p *packer) add(name string, b []byte) error {
	err := p.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(b)), ModTime: p.at})
	if err == nil {
		_, err = p.tar.Write(b)
	}
	return err
}

// Unpack returns a reader of the snapshot in r, which is an archive or a plain snapshot. For an
// archive, the reader returns io.EOF only if the archive is complete and no data follows it.
func Unpack(r io.Reader) io.Reader {
	from := &errorRecorder{r: r}
	return &unpacker{source: from, in: bufio.NewReaderSize(from, 1<<16)}
}

// errorRecorder records an I/O error of its reader, so that it is not mistaken for corruption.
type errorRecorder struct {
	r   io.Reader
	err error
}

// Read implements io.Reader.
func (s *errorRecorder) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		s.err = err
	}
	return n, err
}

// unpacker reads the parts of an archive as one file.
type unpacker struct {
	source *errorRecorder
	in     *bufio.Reader
	begun  bool
	gzip   *gzip.Reader // nil for a plain snapshot
	tar    *tar.Reader
	end    bool
}

// Read implements io.Reader.
func (u *unpacker) Read(b []byte) (int, error) {
	if !u.begun {
		if err := u.detectArchive(); err != nil {
			return 0, err
		}
	}
	if u.gzip == nil {
		return u.in.Read(b)
	}
	for !u.end {
		n, err := u.tar.Read(b)
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			return n, u.archiveError(err)
		case n > 0 || err == nil:
			return n, nil
		}
		if err := u.nextPart(); err != nil {
			return 0, err
		}
	}
	return 0, io.EOF
}

// detectArchive opens the input as an archive if it starts with gzip's magic number.
func (u *unpacker) detectArchive() error {
	head, err := u.in.Peek(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	u.begun = true
	if string(head) != "\x1f\x8b" {
		return nil
	}
	u.gzip, err = gzip.NewReader(u.in)
	if err != nil {
		return u.archiveError(err)
	}
	u.gzip.Multistream(false)
	u.tar = tar.NewReader(u.gzip)
	return nil
}

// nextPart advances to the next part. After the last part it verifies the end of the archive.
func (u *unpacker) nextPart() error {
	h, err := u.tar.Next()
	switch {
	case err != nil:
		return u.archiveError(err)
	case strings.HasPrefix(h.Name, partName):
		return nil
	case h.Name != sumsName || h.Size == 0:
		return fmt.Errorf("%w: the archive holds %q with %d bytes, which is not part of a Grove snapshot",
			ErrCorrupt, h.Name, h.Size)
	}
	if _, err := u.tar.Next(); !errors.Is(err, io.EOF) {
		return u.archiveError(cmp.Or(err, errors.New("there are files after "+sumsName)))
	}
	if _, err := io.Copy(io.Discard, u.gzip); err != nil { // the checksum is at the end
		return u.archiveError(err)
	}
	if _, err := u.in.ReadByte(); !errors.Is(err, io.EOF) {
		return u.archiveError(cmp.Or(err, errors.New("there are bytes after its end")))
	}
	u.end = true
	return nil
}

// archiveError wraps err in ErrCorrupt, unless the underlying reader has failed.
func (u *unpacker) archiveError(err error) error {
	switch {
	case u.source.err != nil:
		return u.source.err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: the archive ends before %s is complete", ErrCorrupt, sumsName)
	}
	return fmt.Errorf("%w: archive: %w", ErrCorrupt, err)
}
