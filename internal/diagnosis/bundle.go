package diagnosis

import "time"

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
