// Package exposure finds in audit files what the descendants of a source have read, used and changed.
//
// Contract: every secret that the source has read is in the report. It counts as changed only if each field that
// was read has a new value, and no field has a value that the source knows from any secret.
// The result does not depend on the order of the files, or on
// repeated records. Memory grows only with the requests of the source and the writes to its secrets.
//
// The first pass collects the requests of the source. A second one collects what others have done to those
// secrets. It is repeated if it finds that they have further names. If the source has prepared ways back in,
// a last pass finds the logins there.
package exposure

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/fsm/token"
)

// Query selects the requests of a report.
type Query struct {
	Source token.Source
	// Accessors has the recorded forms of the accessor of a source that is a token, for records without origins.
	Accessors []string
	// Trails are those of stored credentials of the source, which show its ways in even if the files do not.
	Trails []token.Trail
	// PluginMounts has the accessors of the mounts of plugins, which audit records do not tell from others.
	PluginMounts []string
	Nodes        []string  // the members of the cluster, whose records the files should have
	Now          time.Time // up to which they should have them; may be zero
}

// Report is the result of Build.
type Report struct {
	WaysIn []WayIn `json:"ways_in"`

	Requests int `json:"requests"` // of the source
	Refused  int `json:"refused"`  // or failed, among them
	auditlog.Period

	Secrets []Secret `json:"secrets"` // to rotate
	Changed []Secret `json:"changed"` // read, and changed or moved away since
	Keys    []KeyUse `json:"keys"`
	// PluginRequests has the paths at which plugins have answered without a lease.
	PluginRequests []KeyUse               `json:"plugin_requests"`
	Changes        []Change               `json:"changes"`
	WaysBackIn     []*WayBackIn           `json:"ways_back_in"`
	Gaps           []auditlog.Gap         `json:"gaps"`
	NoOrigin       NoOrigin               `json:"no_origin"`
	Files          []auditlog.FileSummary `json:"files"`
	Warnings       []string               `json:"warnings"`
}

// SecretKind tells how a secret is rotated.
type SecretKind string

// The kinds of secrets.
const (
	KV               SecretKind = "kv"
	DatabasePassword SecretKind = "database password"
	TransitKey       SecretKind = "transit key"
	CAKey            SecretKind = "CA key"
	Snapshot         SecretKind = "snapshot"
	Cubbyhole        SecretKind = "cubbyhole"
	WrappedResponse  SecretKind = "wrapped response" // of somebody else, with an unknown content
)

// State tells what has become of a secret since the source has read it.
type State string

// The states. The last two are those of Report.Changed.
const (
	Unchanged     State = "unchanged"
	PartlyChanged State = "partly changed"
	SetBySource   State = "set by the source"
	Deleted       State = "deleted" // wholly or a field, which does not end the value elsewhere
	Unknown       State = "unknown"
	Changed       State = "changed"
	Moved         State = "moved" // its new name has a row of its own
)

// Secret is a secret that the source has read, or a copy of one.
type Secret struct {
	Kind       SecretKind `json:"kind"`
	Path       string     `json:"path"` // for KV, as `grove kv get` takes it
	State      State      `json:"state"`
	Detail     string     `json:"detail,omitempty"`
	Reads      int        `json:"reads"`
	Unanswered int        `json:"unanswered"` // further reads without a record of their response
	Versions   []uint64   `json:"versions,omitempty"`
	auditlog.Period
}

// KeyUse counts one kind of operation with a key, or at the path of a plugin.
type KeyUse struct {
	Key        string `json:"key"`
	Operation  string `json:"operation"`
	Requests   int    `json:"requests"`
	Unanswered int    `json:"unanswered"`
	auditlog.Period
}

// Change is a write of the source.
type Change struct {
	Time      time.Time `json:"time"`
	Kind      string    `json:"kind"`
	Operation string    `json:"operation"`
	Path      string    `json:"path"`
	Detail    string    `json:"detail,omitempty"`
	Certain   bool      `json:"certain"` // false: it may or may not have happened
	Caller    string    `json:"caller"`
	Address   string    `json:"address"`
	RequestID string    `json:"request_id"`
}

// NoOrigin describes the requests that may belong to the source, because the origin of their token is unknown.
type NoOrigin struct {
	Requests int      `json:"requests"`
	Callers  []Caller `json:"callers"` // at most maxCallers
}

const maxCallers = 100

// Caller is a token without a known origin.
type Caller struct {
	Accessor    string `json:"accessor"` // as the device has recorded it
	DisplayName string `json:"display_name"`
	Requests    int    `json:"requests"`
	auditlog.Period
}

// Build reads the files, and returns the report.
func Build(ctx context.Context, files *auditlog.Files, q Query) (*Report, error) {
	if err := files.KeepStreams(); err != nil {
		return nil, err
	}
	c := newCollector(q)
	sum, err := files.Scan(ctx, auditlog.Visitor{Record: c.visit})
	if err == nil {
		err = sum.RequireRecords()
	}
	if err != nil {
		return nil, err
	}
	r := c.finish()
	r.Files, r.Gaps = sum.Files, sum.Gaps(q.Nodes, c.since, q.Now)
	r.Warnings = append(c.warnings(), auditlog.Problems(sum.Files)...)
	names, err := c.history.complete(ctx, files)
	if err != nil {
		return nil, err
	}
	if names.incomplete {
		r.Warnings = append(r.Warnings, "the secrets were copied or moved too often to follow all their names")
	}
	r.Secrets, r.Changed = judge(c.history.sorted(), names)
	if r.WaysBackIn, err = c.ways.findLogins(ctx, files, &q.Source); err != nil {
		return nil, err
	}
	return r, nil
}
