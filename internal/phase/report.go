package phase

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Report describes a request. Its JSON is part of the API, and of the calls between nodes.
type Report struct {
	ID     string    `json:"request_id"`
	Time   time.Time `json:"time"` // of the answer
	Node   string    `json:"node_id"`
	Method string    `json:"method"`
	// Route is the pattern of the path, because a path may contain a token, an accessor or a lease ID.
	Route     string  `json:"route"`
	Namespace string  `json:"namespace,omitempty"`
	Status    int     `json:"status"` // 0 while the request runs
	Millis    int64   `json:"duration_ms"`
	Phases    []Share `json:"phases"`
	TraceID   string  `json:"trace_id,omitempty"`
}

// Share is the time of one phase of a request.
type Share struct {
	Phase   string `json:"phase"`
	Millis  int64  `json:"duration_ms"`
	Subject string `json:"subject,omitempty"`
}

// Shares returns the phases of a request that has taken total, the longest first. It omits the others below
// the Resolution.
func (t *Timeline) Shares(total time.Duration) (shares []Share) {
	spent := t.Split(total)
	var kinds [Count]Kind
	for i := range kinds {
		kinds[i] = Kind(i)
	}
	slices.SortStableFunc(kinds[:], func(a, b Kind) int { return cmp.Compare(spent[b], spent[a]) })
	for i, kind := range kinds {
		if i == 0 || spent[kind] >= Resolution {
			shares = append(shares, Share{kind.String(), spent[kind].Milliseconds(), t.subjectOf(kind)})
		}
	}
	return shares
}

// Duration returns the time that the request has taken.
func (r Report) Duration() time.Duration { return time.Duration(r.Millis) * time.Millisecond }

// Breakdown returns a text such as "outside 4.8s (database/), commit 12ms".
func (r Report) Breakdown() string {
	texts := make([]string, len(r.Phases))
	for i, s := range r.Phases {
		texts[i] = s.String()
	}
	return strings.Join(texts, ", ")
}

// String returns a text such as "outside 4.8s (database/)".
func (s Share) String() string {
	text := fmt.Sprint(s.Phase, " ", time.Duration(s.Millis)*time.Millisecond)
	if s.Subject != "" {
		text += " (" + s.Subject + ")"
	}
	return text
}
