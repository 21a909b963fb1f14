package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// SearchFigures are the additional measurements of the search workload. The counts and latencies of
// its Result cover one bystander per node, which looks up a token during all steps.
type SearchFigures struct {
	Tokens      int           `json:"tokens"`
	Owners      int           `json:"owners"`
	FillSeconds float64       `json:"fill_seconds"`
	Steps       []SearchStep  `json:"steps"`
	Phases      []SearchPhase `json:"phases"`
}

// SearchPhase is the longest lookup of the bystanders that overlapped one part of the workload.
type SearchPhase struct {
	Name            string  `json:"name"`
	LookupMaxMillis float64 `json:"lookup_max_ms"`
}

// phaseTimer assigns the latencies of lookups to consecutive phases.
type phaseTimer struct {
	mu     sync.Mutex
	phases []SearchPhase
	begins []time.Time
}

// begin starts the named phase, unless it is the current one.
func (p *phaseTimer) begin(name string, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.phases); n == 0 || p.phases[n-1].Name != name {
		p.phases, p.begins = append(p.phases, SearchPhase{Name: name}), append(p.begins, now)
	}
}

// record counts a lookup that has just ended for every phase that it overlapped.
func (p *phaseTimer) record(start time.Time, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, begin := range slices.Backward(p.begins) {
		p.phases[i].LookupMaxMillis = max(p.phases[i].LookupMaxMillis, float64(took.Microseconds())/1000)
		if !begin.After(start) {
			return
		}
	}
}

// SearchStep is the latency of one kind of request on one node.
type SearchStep struct {
	Name         string  `json:"name"`
	Node         string  `json:"node"`
	Tokens       int     `json:"tokens"` // matched by the request
	Requests     int     `json:"requests"`
	MedianMillis float64 `json:"median_ms"`
	MaxMillis    float64 `json:"max_ms"`
}

const (
	searchTokens   = 1_000_000
	tokensPerOwner = 20
	searchLabels   = 5 // values of meta.team: each owner has one, and the tokens of one are revoked
	searchRepeats  = 9
	// searchSettle is how long the bystanders run before the first search, and after the
	// revocation, while the servers reclaim memory. It shrinks with the number of tokens.
	searchSettle = 5 * time.Second
)

// searchRun is the state of a running search workload.
type searchRun struct {
	r     *run
	fig   SearchFigures
	timer phaseTimer
}

func newSearchRun(r *run) *searchRun {
	n := cmp.Or(r.cfg.Tokens.PoolSize, searchTokens)
	return &searchRun{r: r, fig: SearchFigures{Tokens: n, Owners: max(1, n/tokensPerOwner)}}
}

// runSearch creates tokens of many owners, and times lists and a revocation by filter.
func runSearch(ctx context.Context, r *run) (Result, error) {
	s := newSearchRun(r)
	if r.cfg.Tokens.FillOnly {
		return s.fill(ctx, r.cfg.Token)
	}
	parent, err := r.parentToken(ctx)
	if err != nil {
		return Result{}, err
	}
	if _, _, err := s.timeRequest(ctx, 0, s.listRequest(url.Values{"limit": {"0"}}), 1); err != nil {
		return Result{}, fmt.Errorf("listing tokens, which needs Grove and sudo: %w", err)
	}
	if res, err := s.fill(ctx, parent); err != nil || res.Interrupted {
		return res, err
	}
	var done atomic.Bool
	warmup, endWarmup := context.WithCancel(ctx)
	defer endWarmup()
	l := r.cfg.Load
	l.Clients, l.Duration, l.Count = len(r.nodes), 0, 0
	res := r.runLoad(ctx, "search", l, plan{
		op: func(ctx context.Context, c *client) error {
			if done.Load() {
				return errExhausted
			}
			endWarmup()
			defer func(start time.Time) { s.timer.record(start, time.Since(start)) }(time.Now())
			return c.lookupSelf(ctx, parent)
		},
		warm: func(ctx context.Context, c *client) error { return c.lookupSelf(ctx, parent) },
		background: func(ctx context.Context, _ *schedule) {
			defer done.Store(true)
			<-warmup.Done()
			err = s.measureSteps(ctx)
		},
	})
	s.fig.Phases = s.timer.phases
	res.Search = &s.fig
	return res, err
}

// fill creates the tokens as children of parent. Their TTLs are 2 to 72 hours.
func (s *searchRun) fill(ctx context.Context, parent string) (Result, error) {
	var next atomic.Int64
	l := Load{Clients: s.r.cfg.Load.Clients, Timeout: s.r.cfg.Load.Timeout, Count: s.fig.Tokens}
	res := s.r.runLoad(ctx, "search", l, plan{op: func(ctx context.Context, c *client) error {
		i := int(next.Add(1)) - 1
		owner := i % s.fig.Owners
		policy := []string{"bench-prod", "bench-ci", "bench-dev"}[i/s.fig.Owners%3]
		_, err := c.create(ctx, parent, fmt.Appendf(nil,
			`{"display_name":"bench","policies":[%q],"ttl":"%dh","meta":{"owner":"owner-%d","team":"team-%d"}}`,
			policy, 2+i%71, owner, owner%searchLabels))
		return err
	}})
	s.fig.Tokens, s.fig.FillSeconds = int(res.Figures.Count), res.Figures.Seconds
	res.Search = &s.fig
	return res, res.invalid()
}

func (s *searchRun) listRequest(query url.Values) *request {
	return &request{method: "GET", path: "/v1/sys/grove/tokens?" + query.Encode(), token: s.r.cfg.Token}
}

// revokeRequest revokes the tokens with one value of meta.team. The condition on the parent protects
// tokens of real users.
func (s *searchRun) revokeRequest(dryRun bool) *request {
	filter := fmt.Sprintf(`meta.team == "team-0" and parent == %q`, s.r.accessor)
	body := fmt.Appendf(nil, `{"filter":%q,"dry_run":%t}`, filter, dryRun)
	return &request{method: "POST", path: "/v1/sys/grove/tokens/revoke", token: s.r.cfg.Token, body: body}
}

func (s *searchRun) measureSteps(ctx context.Context) error {
	const policyAndExpiry = ` and "bench-prod" in policies and expires < "24h"`
	const revokeStep = "revoke by filter"
	all := len(s.r.nodes)
	s.pause(ctx, "at rest") // shows the delays that no search causes
	for _, step := range []struct {
		phase, name    string
		request        *request
		nodes, repeats int
	}{
		{
			"searching", "filter: owner, policy, expiry",
			s.listRequest(url.Values{"filter": {`meta.owner == "owner-0"` + policyAndExpiry}}), all,
			searchRepeats,
		},
		{
			"searching", "filter: team, policy, expiry",
			s.listRequest(url.Values{"filter": {`meta.team == "team-0"` + policyAndExpiry}}), all,
			searchRepeats,
		},
		{
			"searching", "page of 100 by expiry",
			s.listRequest(url.Values{"sort": {"expires"}, "limit": {"100"}}), all, searchRepeats,
		},
		{"searching", "dry run", s.revokeRequest(true), 1, 1},
		{"revoking", revokeStep, s.revokeRequest(false), 1, 1},
		{"verifying", "left after the revocation", s.revokeRequest(true), all, 1},
	} {
		s.timer.begin(step.phase, time.Now())
		for node := range step.nodes {
			ms, tokens, err := s.timeRequest(ctx, node, step.request, step.repeats)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", step.name, s.r.nodes[node].url, err)
			}
			s.fig.Steps = append(s.fig.Steps, SearchStep{
				step.name, s.r.nodes[node].url, tokens, len(ms), ms[len(ms)/2], ms[len(ms)-1],
			})
		}
		if step.name == revokeStep {
			s.pause(ctx, "reclaiming")
		}
	}
	for _, left := range s.fig.Steps[len(s.fig.Steps)-all:] {
		if left.Tokens > 0 {
			return fmt.Errorf("%d tokens survived their revocation on %s", left.Tokens, left.Node)
		}
	}
	return nil
}

// pause is a phase in which only the bystanders send requests.
func (s *searchRun) pause(ctx context.Context, phase string) {
	s.timer.begin(phase, time.Now())
	sleep(ctx, searchSettle/searchTokens*time.Duration(s.fig.Tokens))
}

// timeRequest repeats a list or a revocation. It returns the sorted latencies in milliseconds and
// the number of matching tokens.
func (s *searchRun) timeRequest(
	ctx context.Context, node int, q *request, repeats int,
) (ms []float64, tokens int, err error) {
	c := newClient(node, s.r.nodes, s.r.cfg.Load.Timeout)
	defer c.close()
	var body []byte
	for range repeats {
		start := time.Now()
		if body, err = c.send(ctx, q); err != nil {
			return nil, 0, err
		}
		ms = append(ms, float64(time.Since(start).Microseconds())/1000)
	}
	slices.Sort(ms)
	var response struct{ Data struct{ Count, Matched int } }
	err = json.Unmarshal(body, &response)
	return ms, max(response.Data.Count, response.Data.Matched), err
}

func (f *SearchFigures) notes(bystanders Latency) []string {
	notes := []string{fmt.Sprintf("creating %d tokens of %d owners: %.1f s", f.Tokens, f.Owners, f.FillSeconds)}
	for _, s := range f.Steps {
		note := fmt.Sprintf("%-29s  %s %8d tokens %6s ms", s.Name, s.Node, s.Tokens, millis(s.MedianMillis))
		if s.Requests > 1 {
			note += fmt.Sprintf(" (median of %d, max %s)", s.Requests, millis(s.MaxMillis))
		}
		notes = append(notes, note)
	}
	if len(f.Steps) > 0 {
		notes = append(notes, fmt.Sprintf("longest lookup of bystanders: %s ms", millis(bystanders.Max)))
	}
	for _, p := range f.Phases {
		notes = append(notes, fmt.Sprintf("  %-10s %6s ms", p.Name, millis(p.LookupMaxMillis)))
	}
	return notes
}
