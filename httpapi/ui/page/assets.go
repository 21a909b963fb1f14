package page

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
)

// contentTypes does not depend on the host's MIME tables, which can be wrong for scripts.
var contentTypes = map[string]string{
	".css": "text/css; charset=utf-8",
	".js":  "text/javascript; charset=utf-8",
	".svg": "image/svg+xml",
}

// assets serves the static files of all families. Their URLs share one hash of all contents, so
// browsers can cache them forever and scripts can import each other by relative paths.
type assets struct {
	version string
	files   map[string]asset // by FAMILY/FILE
}

type asset struct {
	content    []byte
	compressed func() []byte
}

func loadAssets(families []Family) *assets {
	a, hash := &assets{files: map[string]asset{}}, sha256.New()
	for _, f := range families {
		names, _ := fs.Glob(f.Files, "assets/*.*") // the pattern is valid
		for _, name := range names {
			content, _ := fs.ReadFile(f.Files, name) // the file is embedded
			hash.Write(content)
			a.files[f.Name+"/"+path.Base(name)] = asset{
				content, sync.OnceValue(func() []byte { return compress(content) }),
			}
		}
	}
	a.version = hex.EncodeToString(hash.Sum(nil)[:6])
	return a
}

func (a *assets) url(name string) string { return "/ui/assets/" + a.version + "/" + name }

// ServeHTTP also answers requests for another version, but without caching: during an upgrade, a
// page and its assets can come from different nodes.
func (a *assets) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	file, ok := a.files[r.PathValue("name")]
	if !ok {
		http.NotFound(w, r)
		return
	}
	h, body := w.Header(), file.content
	h.Set("Content-Type", contentTypes[path.Ext(r.URL.Path)])
	h.Set("Vary", "Accept-Encoding")
	if r.PathValue("version") == a.version {
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	if acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		body = file.compressed()
	}
	w.Write(body)
}

func acceptsGzip(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept-Encoding"), "gzip")
}

// compressors recycles gzip writers, which take about a megabyte each.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(content []byte) []byte {
	var out bytes.Buffer
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	z.Reset(&out)
	z.Write(content) // a bytes.Buffer does not fail
	z.Close()
	return out.Bytes()
}
