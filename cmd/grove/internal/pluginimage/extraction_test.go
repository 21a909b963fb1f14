package pluginimage

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

const smallBudget = 64 << 10

func smallExtraction(out io.Writer) *extraction {
	x := newExtraction("plugin", 100, out, func() {})
	x.received.limit, x.unpacked.limit = smallBudget, smallBudget
	return x
}

func TestExtractionEndsDecompressionBombs(t *testing.T) {
	t.Parallel()
	zeros := make([]byte, 2*smallBudget)
	for name, layers := range map[string][][]byte{
		"zeros after the archive": {gzipped(append(archive(binary), zeros...))},
		"the same with zstd":      {zstdCompressed(append(archive(binary), zeros...))},
		"many empty files":        {gzipped(archive(slices.Repeat([]entry{{Name: "a"}}, 200)...))},
		"many layers":             slices.Repeat([][]byte{gzipped(archive(entry{Name: "a", Content: string(zeros[:10000])}))}, 10),
		"many empty gzip streams": {bytes.Repeat(gzipped(nil), 10000)},
	} {
		x := smallExtraction(io.Discard)
		var err error
		for i := 0; i < len(layers) && err == nil; i++ {
			err = x.readLayer(bytes.NewReader(layers[i]))
		}
		if !strings.Contains(fmt.Sprint(err), "too large") {
			t.Errorf("%s: got %v, want too large", name, err)
		}
	}
}

func FuzzReadLayer(f *testing.F) {
	plain := archive(entry{Name: "a", Type: tar.TypeSymlink, Link: "b"}, entry{Name: "c/.wh.d"}, binary)
	for _, seed := range [][]byte{plain, gzipped(plain), zstdCompressed(plain)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, layer []byte) {
		var out bytes.Buffer
		x := smallExtraction(&out)
		err := x.readLayer(bytes.NewReader(layer))
		if int64(out.Len()) > x.maxSize || (out.Len() > 0 && !x.found) {
			t.Errorf("got %d bytes, found: %v, %v; want at most %d of the binary", out.Len(), x.found, err, x.maxSize)
		}
	})
}
