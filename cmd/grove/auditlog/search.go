package auditlog

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine/audit"
)

// Relation is the part that a token plays in a record.
type Relation string

// The relations. A record that fits several has the first of them.
const (
	Caller  Relation = "caller"  // the token sent the request
	Subject Relation = "subject" // the record reports its end, or announces it
	Issued  Relation = "issued"  // the response issues or renews it
	Named   Relation = "named"   // the request or the response mentions its accessor
	Cut     Relation = "cut"     // the record is incomplete
)

// Match is a record that concerns the token.
type Match struct {
	File     string          `json:"file"`
	Line     int             `json:"line"`
	Relation Relation        `json:"relation"`
	Record   json.RawMessage `json:"record"` // nil if it is cut

	Time  time.Time   `json:"-"` // zero if it is cut off
	Entry audit.Entry `json:"-"`
}

// Search holds the forms of one accessor: in clear, and hashed by each device.
type Search struct{ Names []string }

// Find returns the matches in the order of time. A cut record that names the token is reported as such.
func (s Search) Find(ctx context.Context, files *Files) (matches []Match, sum *Summary, err error) {
	listed := map[audit.Trail]bool{} // Record.Repeated would also count a device whose hash is not in Names
	sum, err = files.Scan(ctx, Visitor{
		Record: func(r *Record) error {
			if !s.occursIn(r.Text) {
				return nil
			}
			place := audit.Trail{Node: string(r.node), Start: string(r.start), Sequence: r.sequence}
			e, err := Decode(r.Text)
			if err == nil && !listed[place] {
				listed[place] = r.sequence != 0
				matches = append(matches, Match{r.File, r.Line, s.relationTo(e), bytes.Clone(r.Text), r.Time, *e})
			}
			return err
		},
		Fragment: func(file string, line int, text []byte) {
			if s.occursIn(text) {
				matches = append(matches, Match{File: file, Line: line, Relation: Cut, Time: timeOfFragment(text)})
			}
		},
	})
	slices.SortStableFunc(matches, func(a, b Match) int { return a.Time.Compare(b.Time) })
	return matches, sum, err
}

func (s Search) occursIn(text []byte) bool {
	return slices.ContainsFunc(s.Names, func(name string) bool { return bytes.Contains(text, []byte(name)) })
}

func timeOfFragment(fragment []byte) time.Time {
	_, rest, _ := bytes.Cut(fragment, []byte(`{"time":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	when, _ := time.Parse(time.RFC3339Nano, string(text)) // zero if the time is cut off
	return when
}

func (s Search) relationTo(e *audit.Entry) Relation {
	is := func(a *audit.Auth) bool { return a != nil && slices.Contains(s.Names, a.Accessor) }
	switch {
	case slices.Contains(s.Names, e.Request.ClientTokenAccessor):
		return Caller
	case is(e.Auth) && e.Type != "request" && e.Type != "response":
		return Subject
	case e.Response != nil && is(e.Response.Auth):
		return Issued
	}
	return Named
}
