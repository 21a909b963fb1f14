package diagnosis

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// MaxCapture is the longest time for which the nodes observe themselves for a bundle of `grove debug`.
const MaxCapture = 5 * time.Minute

// BundleIndexFile is the first file of a bundle, and holds its BundleIndex.
const BundleIndexFile = "index.json"

// BundleIndex lists what a bundle has and lacks.
type BundleIndex struct {
	Start    time.Time    `json:"start"`
	Duration string       `json:"duration"`
	Targets  []string     `json:"targets"`
	Nodes    []BundleNode `json:"nodes"` // the first one has gathered the bundle
	// PublicOnly is set if no node could gather a bundle, so that it has only what they tell without a token.
	PublicOnly bool `json:"public_only,omitempty"`
}

// BundleNode describes the part of one node in a bundle.
type BundleNode struct {
	ID     string   `json:"node_id"`
	Files  []string `json:"files,omitempty"`
	Errors []string `json:"errors,omitempty"`
}

// BundleName returns the name of a bundle that begins at start. It has no colons, which tar takes for a host.
func BundleName(start time.Time) string {
	return "grove-debug-" + start.UTC().Format("2006-01-02T15-04-05Z")
}

// AddNode lists a node, and copies its files, which are given by name, to their paths in all.
func (b *BundleIndex) AddNode(all map[string][]byte, id string, files map[string][]byte, failures []string) {
	node := BundleNode{ID: id, Errors: failures}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := "nodes/" + pathSegment(id) + "/" + pathSegment(name)
		all[path], node.Files = files[name], append(node.Files, path)
	}
	b.Nodes = append(b.Nodes, node)
}

// pathSegment keeps a name that another node has chosen from leading out of its folder.
func pathSegment(name string) string {
	if strings.Trim(name, ".") == "" {
		return "_" + name
	}
	return strings.ReplaceAll(url.PathEscape(name), ":", "%3A") // Windows allows no colon
}

// WriteBundle writes the index first, and puts all files into one folder that is named after the start.
func WriteBundle(w io.Writer, index *BundleIndex, files map[string][]byte) error {
	text, err := json.MarshalIndent(index, "", "  ")
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	paths := append([]string{BundleIndexFile}, slices.Sorted(maps.Keys(files))...)
	files[BundleIndexFile] = append(text, '\n')
	for _, path := range paths {
		err := archive.WriteHeader(&tar.Header{
			Name: BundleName(index.Start) + "/" + path, Mode: 0o600, Size: int64(len(files[path])), ModTime: index.Start,
		})
		if err == nil {
			_, err = archive.Write(files[path])
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
