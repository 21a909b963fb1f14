package e2etest

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

// Encodings returns a secret raw, in hex, and in base64 at each of the three alignments.
func Encodings(secret []byte) []string {
	forms := []string{string(secret), hex.EncodeToString(secret)}
	for skip := range 3 {
		whole := secret[skip : skip+(len(secret)-skip)/3*3]
		forms = append(forms, base64.StdEncoding.EncodeToString(whole), base64.URLEncoding.EncodeToString(whole))
	}
	return forms
}

// ReadFiles returns the content of all files below the roots, by path, followed by all that can be
// decompressed from it. It skips files that a running node removes meanwhile.
func ReadFiles(roots ...string) map[string][]byte {
	files := map[string][]byte{}
	for _, root := range roots {
		filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
			if content, err := os.ReadFile(path); err == nil {
				files[path] = withDecompressed(content)
			}
			return nil
		})
	}
	return files
}

// withDecompressed appends the content of a gzip archive and of each zstd frame.
func withDecompressed(content []byte) []byte {
	if archive, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
		unpacked, _ := io.ReadAll(archive) // a part is searched, too
		content = append(content, unpacked...)
	}
	const zstdMagic = "\x28\xb5\x2f\xfd"
	for rest := content; ; rest = rest[len(zstdMagic):] {
		at := bytes.Index(rest, []byte(zstdMagic))
		if at < 0 {
			return content
		}
		rest = rest[at:]
		if frame, err := zstd.NewReader(bytes.NewReader(rest), zstd.WithDecoderConcurrency(1)); err == nil {
			plain, _ := io.ReadAll(frame) // fails on the bytes after the frame
			frame.Close()
			content = append(content, plain...)
		}
	}
}

// AnyContains reports whether one of the files contains text.
func AnyContains(files map[string][]byte, text string) bool {
	for _, content := range files {
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}
