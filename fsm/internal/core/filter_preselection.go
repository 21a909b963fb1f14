package core

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// PreselectionRequest asks a replica to prepare the filter of a command. It is sent between nodes.
// For a revocation in the original dialect, it is only the text of the filter, as servers at cluster
// version 3 expect. Otherwise one of the bytes below states the purpose, and the text follows. No
// filter begins with one of these bytes.
type PreselectionRequest string

const (
	ForRevocation = "\x01" // a revocation by filter
	forLockedTree = "\x02"
	ForParsing    = "\x03" // a lock or notice that needs no scan
)

// PreselectionOf returns the request that prepares the filter of c, or of the command that c wraps.
// It returns "" if there is no filter to prepare.
func PreselectionOf(c Command) PreselectionRequest {
	if w, ok := c.(Wrapper); ok {
		return PreselectionOf(w.Wrapped())
	}
	if p, ok := c.(Preselector); ok {
		return p.Preselection()
	}
	return ""
}

// split returns the first byte if it states a purpose, and the filter with its dialect.
func (r PreselectionRequest) split() (purpose, text string, dialect filter.Dialect) {
	if r == "" || r[0] < ForRevocation[0] || r[0] > ForParsing[0] {
		return "", string(r), filter.Original
	}
	return string(r[:1]), string(r[1:]), filter.Current
}

const (
	// A Preselection is valid for an entry whose time lies within preselectionLife, starting at
	// preselectionSkew before the local time. The entry has the leader's time, which may be behind.
	preselectionSkew = time.Second
	preselectionLife = 30 * time.Second
	// maxPreselections bounds the frozen copies that wait for an entry.
	maxPreselections = 8
)

// Preselection moves the parsing of a filter, and the scan for its matches, out of Apply. It is a
// cache of one replica: Apply gives the same results and the same state with it and without it.
type Preselection struct {
	request   PreselectionRequest
	filter    *filter.Filter // nil if nothing is prepared
	selection *forest.Preselection
	until     token.Instant
	owners    string // the fingerprint of the owners and groups that selection depends on
}

// NewPreselection parses the filter of a request. It needs no lock.
func NewPreselection(r PreselectionRequest) (*Preselection, error) {
	_, text, dialect := r.split()
	f, err := dialect.Parse(text)
	if err != nil {
		return nil, err
	}
	return &Preselection{request: r, filter: f}, nil
}

// Freeze freezes the tokens for a command that is about to be proposed. Like Machine.Freeze, it
// needs the writer's lock.
func (p *Preselection) Freeze(m *Machine, now token.Instant) {
	env := m.Tokens.Environment(m.Meta.Now(now.Add(-preselectionSkew)))
	p.until = env.Now.Add(preselectionLife)
	if conditions := ownerConditions(p.filter, m.Tokens.FilterLocks); len(conditions) > 0 {
		env.Owners = FrozenOwners(m.Identities().Freeze(), m.Meta.Version, p.filter, m.Tokens.FilterLocks)
		p.owners = m.Entities.fingerprint(conditions)
	}
	switch purpose, _, _ := p.request.split(); {
	case purpose == ForParsing || p.filter.Empty():
	case purpose == forLockedTree:
		p.selection = forest.NewPreselection(m.Tokens.Forest, p.filter.Bounded(), env, p.until, MaxReportSample)
	default:
		p.selection = forest.NewPreselection(m.Tokens.Forest, p.filter, env, p.until, MaxReportSample)
	}
}

// Scan selects the frozen tokens, and needs no lock. It calls yield between small steps. It fails
// if a filter of the original dialect is too expensive.
func (p *Preselection) Scan(yield func()) error {
	if p.selection == nil {
		return nil
	}
	if err := p.selection.Scan(yield); err != nil {
		return Errorf(Invalid, "%v", err)
	}
	return nil
}

// Offer passes p to m after a successful Scan. It needs the writer's lock.
func (p *Preselection) Offer(m *Machine) {
	c := &m.Tokens.Preselections
	c.waiting = append(c.waiting, p)
	if len(c.waiting) > maxPreselections {
		c.waiting = slices.Delete(c.waiting, 0, 1)
	}
}

// CurrentSelection returns the selection, or nil if an owner or a group of the filter has changed.
func (p *Preselection) CurrentSelection(ts *Tokens) *forest.Preselection {
	if p.selection == nil || p.owners != ts.Identities.fingerprint(ownerConditions(p.filter, ts.FilterLocks)) {
		return nil
	}
	return p.selection
}

// Parse returns the filter with that text and dialect. It reuses the filter of p if that is the
// same.
func (p *Preselection) Parse(text string, dialect filter.Dialect) (*filter.Filter, error) {
	if p.filter != nil && p.filter.String() == text && p.filter.Dialect() == dialect {
		return p.filter, nil
	}
	return dialect.Parse(text)
}

// preselections holds the offers that wait for their entries. It is not part of the state.
type preselections struct {
	waiting   []*Preselection // oldest first
	FullScans uint64          // see Metrics.FullScans
}

// Take removes and returns the newest offer for a request, or an empty one if there is none.
func (c *preselections) Take(r PreselectionRequest) *Preselection {
	for i, p := range slices.Backward(c.waiting) {
		if p.request == r {
			c.waiting = slices.Delete(c.waiting, i, i+1)
			return p
		}
	}
	return &Preselection{}
}

// dropExpired releases the frozen copies of preselections whose entries did not come.
func (c *preselections) dropExpired(now token.Instant) {
	c.waiting = slices.DeleteFunc(c.waiting, func(p *Preselection) bool { return now > p.until })
}

// SelectTrees returns the tokens of view that match f, with their descendants. It scans all tokens,
// unless it can bring the preselection p up to date. p may be nil.
func (ts *Tokens) SelectTrees(
	view *forest.LiveView, f *filter.Filter, p *forest.Preselection,
) (*forest.Revocation, error) {
	env := ts.Environment(ts.Meta.At)
	if p != nil {
		if trees := p.Update(ts.Forest, view, env); trees != nil {
			return trees, nil
		}
	}
	ts.Preselections.FullScans++
	trees := view.NewRevocation(MaxReportSample)
	if err := trees.AddMatches(f, env); err != nil {
		return nil, err
	}
	trees.AddDescendants()
	return trees, nil
}
