package pluginimage

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"
)

const (
	// A whiteout deletes the lower layers' file of the same name, and an opaque one all their files in its folder.
	whiteoutPrefix = ".wh."
	opaqueWhiteout = ".wh..wh..opq"

	maxPathBytes = 4096 // as in Linux
	// maxZstdWindow bounds the memory of the decoder. The program zstd has the same default.
	maxZstdWindow = 128 << 20
	// largestMaxSize keeps sums of sizes from overflowing.
	largestMaxSize = 1 << 50
)

// extraction reads the layers of an image from the top to the bottom, and copies one file.
type extraction struct {
	binary   string // its clean path
	maxSize  int64
	out      io.Writer
	progress func()

	// received counts compressed bytes, and unpacked those of the archives without the binary.
	received, unpacked budget
	found              bool
	hidden             bool // a higher layer has deleted the binary
}

func newExtraction(binary string, maxSize int64, out io.Writer, progress func()) *extraction {
	maxSize = min(maxSize, largestMaxSize)
	rest := max(maxSize, DefaultMaxSize) // a low limit for the binary must not refuse its base image
	return &extraction{
		binary: binary, maxSize: maxSize, out: out, progress: progress,
		received: budget{limit: maxSize + rest}, unpacked: budget{limit: rest},
	}
}

// readLayer reads a layer to its end, where the registry's client verifies its digest.
func (x *extraction) readLayer(content io.Reader) error {
	source := &meteredReader{source: content, budget: &x.received, progress: x.progress}
	err := x.readCompressed(bufio.NewReader(source))
	if errors.As(err, new(*Refusal)) {
		return err
	}
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("cannot write to plugin_directory: %w", failure.Err)
	}
	if _, err := io.Copy(io.Discard, source); err != nil {
		return fmt.Errorf("the download of a layer is incomplete or damaged: %w", err)
	}
	if err != nil {
		return refusef("a layer is no valid tar archive: %v", err)
	}
	return nil
}

// readCompressed tells the compression by its first bytes, because some tools write wrong media types.
func (x *extraction) readCompressed(layer *bufio.Reader) error {
	switch magic, _ := layer.Peek(4); { // the next read repeats an error
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		archive, err := gzip.NewReader(layer)
		if err != nil {
			return err
		}
		return x.readArchive(archive)
	case bytes.Equal(magic, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		archive, err := zstd.NewReader(layer, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return err
		}
		defer archive.Close()
		return x.readArchive(archive)
	}
	return x.readArchive(layer)
}

func (x *extraction) readArchive(content io.Reader) error {
	content = &meteredReader{source: content, budget: &x.unpacked, progress: x.progress}
	archive, links := tar.NewReader(content), linkSet{seed: maphash.MakeSeed(), hashes: map[uint64]bool{}}
	hidesLowerLayers := false
	for {
		header, err := archive.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		if err := links.checkEntry(header); err != nil {
			return err
		}
		name := cleanPath(header.Name)
		hidesLowerLayers = hidesLowerLayers || x.isHiddenBy(name, header)
		if name == x.binary && !x.found && !x.hidden {
			err = x.copyEntry(header, archive)
		} else if header.Size > x.unpacked.left() {
			err = x.unpacked.refusal()
		}
		if err != nil {
			return err
		}
	}
	x.hidden = x.hidden || hidesLowerLayers
	_, err := io.Copy(io.Discard, content)
	return err
}

func (x *extraction) copyEntry(header *tar.Header, content io.Reader) error {
	switch {
	case isLink(header):
		return refusef("%.200q is a link to %.200q: binary_name must name a regular file", x.binary, header.Linkname)
	case header.Typeflag != tar.TypeReg:
		return refusef("%.200q is no regular file: correct binary_name", x.binary)
	case header.Size > x.maxSize:
		return refusef("the binary is too large: its size of %d bytes exceeds plugin_download_max_size, which is %d",
			header.Size, x.maxSize)
	}
	x.found = true
	x.unpacked.used -= header.Size
	_, err := io.Copy(x.out, content)
	return err
}

// isHiddenBy reports whether an entry deletes or replaces the binary of a lower layer, or a folder above it.
func (x *extraction) isHiddenBy(name string, header *tar.Header) bool {
	folder, base := path.Split(name)
	if base == opaqueWhiteout {
		return strings.HasPrefix(x.binary, folder)
	}
	base, isWhiteout := strings.CutPrefix(base, whiteoutPrefix)
	replaces := isWhiteout || header.Typeflag != tar.TypeDir
	return replaces && strings.HasPrefix(x.binary+"/", folder+base+"/")
}

// cleanPath returns a path relative to the root of the image. Some tools write absolute ones.
func cleanPath(name string) string { return path.Clean(strings.TrimLeft(name, "/")) }

func leavesRoot(name string) bool {
	return strings.HasPrefix(cleanPath(strings.ReplaceAll(name, `\`, "/"))+"/", "../")
}

func isLink(header *tar.Header) bool {
	return header.Typeflag == tar.TypeSymlink || header.Typeflag == tar.TypeLink
}

// linkSet holds the links of one archive. It keeps hashes, so that long names cost no memory.
type linkSet struct {
	seed   maphash.Seed
	hashes map[uint64]bool
}

// checkEntry refuses an entry that would leave the folder if the archive were unpacked. That never happens here,
// but only an attacker builds such an image. Base images have links to absolute paths, so those are allowed.
func (s linkSet) checkEntry(header *tar.Header) error {
	name, target := cleanPath(header.Name), header.Linkname
	if header.Typeflag == tar.TypeSymlink && !path.IsAbs(target) {
		target = path.Dir(name) + "/" + target
	}
	switch {
	case len(name) > maxPathBytes:
		return refusef("the image has a path of %d bytes, and %d are allowed", len(name), maxPathBytes)
	case leavesRoot(name):
		return refusef("the image has the unsafe path %.200q, which leads outside of its folder", header.Name)
	case isLink(header) && leavesRoot(target):
		return refusef("the image has the unsafe link %.200q, which leads outside of its folder to %.200q",
			header.Name, header.Linkname)
	}
	for end, c := range []byte(name) {
		if c == '/' && s.hashes[maphash.String(s.seed, name[:end])] {
			return refusef("the image has the unsafe path %.200q, which can lead outside of its folder through a link",
				header.Name)
		}
	}
	if isLink(header) {
		s.hashes[maphash.String(s.seed, name)] = true
	}
	return nil
}

// budget bounds a number of bytes.
type budget struct{ used, limit int64 }

func (b *budget) left() int64 { return b.limit - b.used }

func (b *budget) refusal() error {
	return refusef("the image is too large: its content exceeds the size of %d bytes; "+
		"use a smaller base image, or raise plugin_download_max_size", b.limit)
}

// meteredReader charges a budget, and repeats its first error.
type meteredReader struct {
	source   io.Reader
	budget   *budget
	progress func()
	err      error
}

func (r *meteredReader) Read(p []byte) (n int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	if n, r.err = r.source.Read(p); n > 0 {
		r.progress()
	}
	if r.budget.used += int64(n); r.budget.left() < 0 {
		n, r.err = 0, r.budget.refusal()
	}
	return n, r.err
}
