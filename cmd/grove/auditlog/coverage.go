package auditlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"
)

// Coverage tells which records of each node a scan has met.
type Coverage struct {
	nodes      map[string]map[string]*series // by the node and the start
	unnumbered Period
}

// Period is the time from the first to the last of some records.
type Period struct {
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
}

// Include extends p to t.
func (p *Period) Include(t time.Time) {
	if p.First.IsZero() || t.Before(p.First) {
		p.First = t
	}
	if t.After(p.Last) {
		p.Last = t
	}
}

// series holds the numbers of the records with one audit.Trail.Start.
type series struct {
	start time.Time
	spans []span // sorted and disjoint
	// cutAfter is the highest number that a cut record follows in a file. Only a higher number shows whether
	// that record is lost.
	cutAfter uint64
}

// position is the place of a record in its series. It is zero for a record without a number.
type position struct {
	series *series
	number uint64
}

func (c *Coverage) positionOf(r *Record) position {
	if r.sequence == 0 {
		return position{}
	}
	return position{c.nodes[string(r.node)][string(r.start)], r.sequence}
}

// span is a range of numbers. A sparse span lacks some of them.
type span struct {
	low, high uint64
	sparse    bool
	Period
}

// maxSpans bounds the memory for a file from which a filter has removed every other record. It exceeds
// the number of concurrent requests, whose records can overtake each other.
const maxSpans = 8192

// deviceTestPath is the path of the record that a new device writes as a test.
const deviceTestPath = "sys/audit/test"

// add notes a record, and returns false if it is certainly a repetition.
func (c *Coverage) add(r *Record) bool {
	if r.sequence == 0 {
		if string(r.Path) != deviceTestPath {
			c.unnumbered.Include(r.Time)
		}
		return true
	}
	s := c.nodes[string(r.node)][string(r.start)]
	if s == nil {
		if c.nodes == nil {
			c.nodes = map[string]map[string]*series{}
		}
		if c.nodes[string(r.node)] == nil {
			c.nodes[string(r.node)] = map[string]*series{}
		}
		s = new(series)
		s.start = ParseTime(r.start) // zero stands for an unknown time
		c.nodes[string(r.node)][string(r.start)] = s
	}
	return s.add(r.sequence, r.Time)
}

func (s *series) add(n uint64, t time.Time) bool {
	i := sort.Search(len(s.spans), func(i int) bool { return s.spans[i].high+1 >= n })
	if i == len(s.spans) || n+1 < s.spans[i].low {
		if len(s.spans) < maxSpans {
			s.spans = slices.Insert(s.spans, i, span{low: n, high: n, Period: Period{t, t}})
			return true
		}
		i = min(i, len(s.spans)-1)
		s.spans[i].sparse = true
	}
	p := &s.spans[i]
	if p.low <= n && n <= p.high {
		return p.sparse
	}
	p.low, p.high = min(p.low, n), max(p.high, n)
	p.Include(t)
	if i+1 < len(s.spans) && s.spans[i+1].low == p.high+1 {
		next := s.spans[i+1]
		p.high, p.sparse = next.high, p.sparse || next.sparse
		p.Include(next.Last)
		s.spans = slices.Delete(s.spans, i+1, i+2)
	}
	return true
}

// hasHoles reports whether numbers are missing after the first record of a node.
func (c *Coverage) hasHoles() bool {
	for _, byStart := range c.nodes {
		for i, s := range inOrder(byStart) {
			first := s.spans[0]
			if len(s.spans) > 1 || first.sparse || i > 0 && first.low > 1 || s.cutAfter >= first.high {
				return true
			}
		}
	}
	return false
}

// Shared returns the time for which the files have the records of all members, apart from gaps within
// it. It is zero if there is no such time.
func (c *Coverage) Shared(members []string) (shared Period) {
	for i, node := range members {
		all := inOrder(c.nodes[node])
		if len(all) == 0 {
			return Period{}
		}
		oldest, newest := all[0], all[len(all)-1]
		first, last := oldest.spans[0].First, newest.spans[len(newest.spans)-1].Last
		if oldest.spans[0].low == 1 && !oldest.start.IsZero() {
			first = oldest.start
		}
		if first.After(shared.First) {
			shared.First = first
		}
		if i == 0 || last.Before(shared.Last) {
			shared.Last = last
		}
	}
	if shared.Last.Before(shared.First) {
		return Period{}
	}
	return shared
}

func inOrder(byStart map[string]*series) []*series {
	return slices.SortedFunc(maps.Values(byStart), func(a, b *series) int { return a.start.Compare(b.start) })
}

// GapReason tells why the files say nothing about a time.
type GapReason string

// The reasons.
const (
	NoRecords   GapReason = "the files have no record of this node"
	BeforeStart GapReason = "before the node began to record, or older files are missing"
	Missing     GapReason = "records are missing"
	Interrupted GapReason = "the node was idle, down or without a device, or records are missing"
	AfterEnd    GapReason = "after the node's last record in the files"
	Unnumbered  GapReason = "records of an earlier release name no node and show no gaps"
)

// Gap is a time that the files do not cover. A zero time is an open end.
type Gap struct {
	Node    string    `json:"node"`
	From    time.Time `json:"from,omitzero"`
	To      time.Time `json:"to,omitzero"`
	Reason  GapReason `json:"reason"`
	Records uint64    `json:"missing_records,omitempty"` // at least that many
}

// Explanation returns the reason with the number of records.
func (g Gap) Explanation() string {
	if g.Records == 0 {
		return string(g.Reason)
	}
	return fmt.Sprintf("%s: at least %d", g.Reason, g.Records)
}

// Gaps returns the gaps between since and now, for the members of the cluster and all nodes in the files.
// Either time may be zero.
func (c *Coverage) Gaps(members []string, since, now time.Time) []Gap {
	all := []Gap{}
	nodes := slices.AppendSeq(slices.Clone(members), maps.Keys(c.nodes))
	slices.Sort(nodes)
	for _, node := range slices.Compact(nodes) {
		for _, g := range gapsOfNode(c.nodes[node], since) {
			if g.Node = node; g.Reason != AfterEnd || now.IsZero() || g.From.Before(now) {
				all = append(all, g)
			}
		}
	}
	if p := c.unnumbered; !p.First.IsZero() && !p.Last.Before(since) {
		all = append(all, Gap{From: p.First, To: p.Last, Reason: Unnumbered})
	}
	return all
}

// maxListedGaps is the number of a node's gaps from which further missing records extend the last gap.
const maxListedGaps = 20

func gapsOfNode(byStart map[string]*series, since time.Time) (gaps []Gap) {
	if len(byStart) == 0 {
		return []Gap{{From: since, Reason: NoRecords}}
	}
	add := func(g Gap) {
		switch n := len(gaps); {
		case g.To.Before(since):
		case n >= maxListedGaps && g.Reason == Missing && gaps[n-1].Reason == Missing:
			gaps[n-1].To, gaps[n-1].Records = g.To, gaps[n-1].Records+g.Records
		default:
			gaps = append(gaps, g)
		}
	}
	end, reason := since, BeforeStart
	for _, s := range inOrder(byStart) {
		start, next := cmp.Or(s.start, s.spans[0].First), uint64(1)
		add(Gap{From: end, To: start, Reason: reason})
		end, reason = start, Interrupted
		for _, p := range s.spans {
			if p.low > next {
				add(Gap{From: end, To: p.First, Reason: Missing, Records: p.low - next})
			}
			if p.sparse {
				add(Gap{From: p.First, To: p.Last, Reason: Missing})
			}
			end, next = p.Last, p.high+1
		}
	}
	return append(gaps, Gap{From: end, Reason: AfterEnd})
}
