// Package review answers the questions of an access review from audit files: who has used a path,
// which holders have sent no request, and how many clients there were.
//
// Contract: a person is counted by the ID of the entity after merges, and never by name. The result
// for a namespace has no caller from above it. Each result says which times the files do not cover.
package review

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Query describes the cluster that has written the files.
type Query struct {
	Namespace string   // "" or a path with a final slash
	Nodes     []string // the members of the cluster; nil if they are unknown
	Warnings  []string // for the result
	Now       time.Time
	// Entities returns the present entities of the namespace with that path.
	Entities func(namespace string) ([]Entity, error)
}

// Basis describes the records from which a result was computed.
type Basis struct {
	Namespace string          `json:"namespace"`
	Period    auditlog.Period `json:"period"`
	// Index is the log index of the last successful request in the files.
	Index uint64 `json:"index"`
	// Complete is false if a file is damaged, or if a node or some of its records are missing.
	Complete bool           `json:"complete"`
	Gaps     []auditlog.Gap `json:"gaps,omitzero"`
	// Unseen describes what the result cannot show.
	Unseen   []string `json:"unseen"`
	Warnings []string `json:"warnings"`
}

const callersAbove = "Administrators of the namespaces above may also have access. Their requests are left out."

// reader holds what all analyses learn from the files.
type reader struct {
	Query
	basis      Basis
	summary    *auditlog.Summary
	namespaces map[namespace.ID]string // the paths of those that the files name
	removed    []string                // the nodes whose removal the files record
}

func newReader(q Query) *reader {
	r := &reader{Query: q, namespaces: map[namespace.ID]string{namespace.Root: ""}}
	r.basis = Basis{Namespace: q.Namespace, Unseen: []string{}, Warnings: append([]string{}, q.Warnings...)}
	if q.Namespace != "" {
		r.basis.Unseen = append(r.basis.Unseen, callersAbove)
	}
	return r
}

// scan passes each response to visit once, and completes the basis.
func (r *reader) scan(ctx context.Context, files *auditlog.Files, visit func(*auditlog.Record) error) (err error) {
	var latest []byte // the last record with a log index
	var latestTime time.Time
	knownPaths := map[string]bool{"": true}
	r.summary, err = files.Scan(ctx, auditlog.Visitor{Record: func(record *auditlog.Record) error {
		r.basis.Period.Include(record.Time)
		if !record.IsResponse() || record.Repeated {
			return nil
		}
		if !record.Time.Before(latestTime) && bytes.Contains(record.Text, []byte(`"index":`)) {
			latest, latestTime = append(latest[:0], record.Text...), record.Time
		}
		if !knownPaths[string(record.Namespace)] {
			knownPaths[string(record.Namespace)] = true
			if _, err := r.decode(record); err != nil {
				return err
			}
		}
		if string(record.Path) == wire.RemovePeerPath {
			if err := r.noteRemoval(record); err != nil {
				return err
			}
		}
		return visit(record)
	}})
	if err != nil {
		return err
	}
	if e, err := auditlog.Decode(latest); err == nil {
		r.basis.Index = auditlog.Outcome(e).Index
	}
	b := &r.basis
	b.Gaps = r.summary.Gaps(slices.Concat(r.Nodes, r.removed), time.Time{}, r.Now)
	b.Complete = !r.summary.LacksRecords() && !r.hasGap(auditlog.NoRecords)
	b.Warnings = append(b.Warnings, auditlog.Problems(r.summary.Files)...)
	isReviewed := func(path string) bool { return strings.HasPrefix(path, r.Namespace) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(r.namespaces)), isReviewed) {
		b.Warnings = append(b.Warnings, "the files have no request in the namespace "+r.Namespace+": check its path")
	}
	return r.summary.RequireRecords()
}

// noteRemoval makes the files of a removed node as necessary as those of a member.
func (r *reader) noteRemoval(record *auditlog.Record) error {
	e, err := r.decode(record)
	if err != nil {
		return err
	}
	// A removal may have taken effect although it has ended with an error of the server.
	if outcome := auditlog.Outcome(e); outcome.Status/100 != 4 {
		r.removed = append(r.removed, cmp.Or(outcome.Object, "a removed node"))
	}
	return nil
}

// sharedPeriod returns the time that the files of all members share, as far as those of the removed nodes go back.
func (r *reader) sharedPeriod() auditlog.Period {
	shared := r.summary.Shared(r.Nodes)
	for _, node := range r.removed {
		if first := r.summary.Shared([]string{node}).First; first.After(shared.First) {
			shared.First = first
		}
	}
	if shared.Last.Before(shared.First) {
		return auditlog.Period{}
	}
	return shared
}

func (r *reader) hasGap(reason auditlog.GapReason) bool {
	return slices.ContainsFunc(r.basis.Gaps, func(g auditlog.Gap) bool { return g.Reason == reason })
}

// decode decodes a record, and notes the path of its namespace.
func (r *reader) decode(record *auditlog.Record) (*audit.Entry, error) {
	e, err := auditlog.Decode(record.Text)
	if err == nil {
		r.namespaces[namespace.ID(e.Request.Namespace.ID)] = e.Request.Namespace.Path
	}
	return e, err
}

// addresses reports whether a request went to the reviewed namespace, or to one below it.
func (r *reader) addresses(record *auditlog.Record) bool {
	return bytes.HasPrefix(record.Namespace, []byte(r.Namespace))
}

// includes reports whether the home of a caller that addresses the reviewed namespace lies within it.
// It needs the whole scan.
func (r *reader) includes(home namespace.ID) bool {
	if path, known := r.namespaces[home]; known {
		return strings.HasPrefix(path, r.Namespace)
	}
	return strings.Count(r.Namespace, "/") <= 1 // only the root namespace is above such a one
}

// pathOf returns the path of a namespace, or its ID if no record has the path.
func (r *reader) pathOf(id namespace.ID) string {
	if path, known := r.namespaces[id]; known {
		return path
	}
	return "(" + string(id) + ")/"
}

// tokenSet recognizes the records of a token by their origin, so that only the first one is decoded.
type tokenSet struct {
	seed maphash.Seed
	seen map[uint64]bool
}

func newTokenSet() *tokenSet { return &tokenSet{maphash.MakeSeed(), map[uint64]bool{}} }

// add reports whether a record has a caller or a new login that the set may lack.
func (s *tokenSet) add(record *auditlog.Record) bool {
	if len(record.Origin) == 0 {
		return len(record.Policies) > 0 || record.HasCaller
	}
	key := maphash.Bytes(s.seed, record.Origin)
	isNew := !s.seen[key]
	s.seen[key] = true
	return isNew
}
