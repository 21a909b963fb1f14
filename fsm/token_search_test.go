package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/token"
)

// replicated applies each entry to further replicas: one that replays the whole log, and those that
// began with a snapshot and therefore have another layout in memory.
type replicated struct {
	*fixture
	followers []*fixture
}

func newReplicated(t *testing.T) *replicated {
	c := &replicated{fixture: newFixture(t), followers: []*fixture{newFixture(t)}}
	c.replicate(&core.SetClusterVersion{Version: core.ClusterVersion})
	return c
}

func (c *replicated) replicate(commands ...core.Command) []core.Result {
	c.Helper()
	want := c.applyEntry(commands...)
	for i, f := range c.followers {
		f.at = c.at
		if got := f.applyEntry(commands...); !reflect.DeepEqual(got, want) {
			c.Fatalf("follower %d has the results %+v, want %+v", i, got, want)
		}
	}
	return want
}

func (c *replicated) addRestoredFollower() {
	c.followers = append(c.followers, &fixture{T: c.T, m: c.clone(), index: c.index})
}

func (c *replicated) wantEqualStates() {
	c.Helper()
	encode := func(f *fixture) (rows []byte) {
		f.check()
		err := f.m.Freeze().Encoded(func(kind core.RowKind, body []byte) error {
			rows = append(append(rows, byte(kind)), body...)
			return nil
		})
		if err != nil {
			c.Fatal(err)
		}
		return rows
	}
	want := encode(c.fixture)
	for i, f := range c.followers {
		if !bytes.Equal(encode(f), want) {
			c.Fatalf("follower %d has another state at index %d", i, c.index)
		}
	}
}

func mustParseFilter(tb testing.TB, text string) *filter.Filter {
	tb.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	return f
}

// randomForest is a cluster with random tokens, some of them dead, and leases.
type randomForest struct {
	*replicated
	rand   *rand.Rand
	hashes []token.Hash // in the order of creation
	leases []string
}

func (c *randomForest) oneOf(words ...string) string { return words[c.rand.IntN(len(words))] }

func newRandomForest(t *testing.T, seed uint64) *randomForest {
	c := &randomForest{replicated: newReplicated(t), rand: rand.New(rand.NewPCG(seed, 0))}
	c.hashes = []token.Hash{c.root}
	secrets := c.enableLeaseMount("db/")
	c.followers[0].enableLeaseMount("db/")
	c.replicate(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `meta.owner == "b" and role == "a"`}})
	c.replicate(&core.PutLock{Lock: core.Lock{Name: "m", Filter: `meta.owner == "b" and role == "a" and ancestor == "root"`}})
	steps := c.rand.IntN(400)
	for i := range steps {
		c.at = c.at.Add(time.Duration(c.rand.IntN(2)) * time.Second)
		target := c.hashes[c.rand.IntN(len(c.hashes))]
		switch n := c.rand.IntN(100); {
		case i == steps/2 && n < 50: // dead tokens stay in memory from now on
			c.replicate(&core.EnableAudit{Device: audit.Device{Path: "a/", Type: "file"}}, &core.PurgeDead{})
		case n < 4:
			c.replicate(&core.RevokeToken{Target: core.Target{Token: target}})
		case n < 10:
			c.replicate(&core.RevokeOrphan{Target: core.Target{Token: target}})
		case n < 11:
			c.replicate(&core.RevokePrefix{Prefix: "auth/b"})
		case n < 20:
			step, draft := c.draft(secrets, target, fmt.Sprint(i), "")
			c.replicate(&leases.IssueLease{step, draft})
			c.leases = append(c.leases, draft.ID)
		case n < 30:
			c.replicate(&core.RecordUses{Uses: []core.Use{{target, forest.SecondsOf(c.at)}}})
		default:
			c.createRandomToken(i, target)
		}
	}
	return c
}

func (c *randomForest) createRandomToken(i int, parent token.Hash) {
	if _, alive := c.m.Lookup(parent, c.at); !alive || c.rand.IntN(5) == 0 {
		parent = token.Hash{}
	}
	c.hashes = append(c.hashes, nthHash(i))
	c.replicate(c.createCommand(parent, func(r *token.Record) {
		r.Hash, r.Accessor = nthHash(i), token.Accessor(fmt.Sprint(i, c.oneOf("", "a", strings.Repeat("b", 30))))
		r.DisplayName, r.Role, r.Path = c.oneOf("", "a", "ab", "b"), c.oneOf("", "a"), "auth/"+c.oneOf("a", "b", "c")
		r.Policies, r.BoundCIDRs = strings.Fields(c.oneOf("", "a", "a b", "ab")), strings.Fields(c.oneOf("", "10.0.0.0/8"))
		r.Meta, r.Login.Entity = map[string]string{c.oneOf("a", "owner"): c.oneOf("a", "b"), "z": "a"}, c.oneOf("", "a")
		r.TTL, r.Renewable = time.Duration(1+c.rand.IntN(400))*time.Second, c.rand.IntN(2) == 0
		r.NumUses = uint32(max(0, c.rand.IntN(12)-8))
		for k := range c.rand.IntN(2) * c.rand.IntN(40) { // long lists have an index
			r.Meta[fmt.Sprint(c.oneOf("A", "n", "y"), k)], r.Policies = "a", append(r.Policies, fmt.Sprintf("c%02d", k))
		}
	}))
}

// liveTokens describes the live tokens by single lookups, oldest first.
func (c *randomForest) liveTokens() (live []*filter.Token) {
	for _, h := range c.hashes {
		rec, alive := c.m.Lookup(h, c.at)
		if !alive {
			continue
		}
		status := c.m.Tokens.Status(h, c.at)
		t := &filter.Token{Record: &rec, LastUsed: status.LastUsed, Locked: status.Locked(), TrackedSince: c.m.Tokens.trackedSince}
		for above := rec; !above.Orphan(); {
			above = mustLookup(c.fixture, above.Parent)
			t.Ancestors, t.InheritedDeadline = append(t.Ancestors, above.Accessor), earliest(t.InheritedDeadline, above.Deadline)
		}
		live = append(live, t)
	}
	return live
}

func earliest(a, b token.Instant) token.Instant { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func realEnd(t *filter.Token) token.Instant { return earliest(t.Record.Deadline, t.InheritedDeadline) }

// naiveFilter is the text of a filter with its meaning as Go code.
type naiveFilter struct {
	text  string
	holds func(t *filter.Token) bool
}

func (c *randomForest) randomFilter(depth int) naiveFilter {
	if depth == 0 {
		return c.randomCondition()
	}
	a, b := c.randomFilter(depth-1), c.randomFilter(c.rand.IntN(depth))
	return []naiveFilter{
		{"not " + a.text, func(t *filter.Token) bool { return !a.holds(t) }},
		{"(" + a.text + " and " + b.text + ")", func(t *filter.Token) bool { return a.holds(t) && b.holds(t) }},
		{"(" + a.text + " or " + b.text + ")", func(t *filter.Token) bool { return a.holds(t) || b.holds(t) }},
	}[c.rand.IntN(3)]
}

func (c *randomForest) randomCondition() naiveFilter {
	word, d, accessor := c.oneOf("a", "b"), time.Duration(c.rand.IntN(150))*time.Second, token.Accessor("root")
	if ref := c.m.Tokens.Forest.Find(c.hashes[c.rand.IntN(1+len(c.hashes)/3)]); ref != 0 {
		accessor = c.m.Tokens.Forest.Record(ref).Accessor // may be dead
	}
	all := []naiveFilter{
		{`accessor == "ACCESSOR"`, func(t *filter.Token) bool { return t.Record.Accessor == accessor }},
		{`accessor contains "WORD"`, func(t *filter.Token) bool { return strings.Contains(string(t.Record.Accessor), word) }},
		{`display_name matches "^WORD"`, func(t *filter.Token) bool { return strings.HasPrefix(t.Record.DisplayName, word) }},
		{`path == "auth/WORD"`, func(t *filter.Token) bool { return t.Record.Path == "auth/"+word }},
		{`"WORD" in policies`, func(t *filter.Token) bool { return t.Record.HasPolicy(word) }},
		{`role != "WORD"`, func(t *filter.Token) bool { return t.Record.Role != word }},
		{`meta.owner == "WORD"`, func(t *filter.Token) bool { return t.Record.Meta["owner"] == word }},
		{`meta.owner is empty`, func(t *filter.Token) bool { return t.Record.Meta["owner"] == "" }},
		{`"WORD" in meta`, func(t *filter.Token) bool { return t.Record.Meta[word] != "" }},
		{`type == "service"`, func(*filter.Token) bool { return true }},
		{`bound_cidrs is not empty`, func(t *filter.Token) bool { return len(t.Record.BoundCIDRs) > 0 }},
		{`entity_id == "WORD"`, func(t *filter.Token) bool { return t.Record.Login.Entity == word }},
		{`renewable == false`, func(t *filter.Token) bool { return !t.Record.Renewable }},
		{`orphan == true`, func(t *filter.Token) bool { return len(t.Ancestors) == 0 }},
		{`parent == "ACCESSOR"`, func(t *filter.Token) bool { return slices.Index(t.Ancestors, accessor) == 0 }},
		{`ancestor == "ACCESSOR"`, func(t *filter.Token) bool { return slices.Contains(t.Ancestors, accessor) }},
		{`created <= "DURATION"`, func(t *filter.Token) bool { return c.at.Sub(t.Record.Created) <= d }},
		{`expires < "DURATION"`, func(t *filter.Token) bool { return realEnd(t) != 0 && realEnd(t).Sub(c.at) < d }},
		{`ttl >= "DURATION"`, func(t *filter.Token) bool { return realEnd(t) == 0 || realEnd(t).Sub(c.at) >= d }},
		{`num_uses < 3`, func(t *filter.Token) bool { return t.Record.UseLimited() && t.Record.UsesLeft < 3 }},
		{`last_used > "DURATION"`, func(t *filter.Token) bool { return c.at.Sub(cmp.Or(t.LastUsed, t.Record.Created)) > d }},
		{`last_used is empty`, func(t *filter.Token) bool { return t.LastUsed == 0 }},
		{`locked == true`, func(t *filter.Token) bool { return t.Record.Meta["owner"] == "b" && t.Record.Role == "a" }},
	}
	f := all[c.rand.IntN(len(all))]
	f.text = strings.NewReplacer("WORD", word, "DURATION", d.String(), "ACCESSOR", string(accessor)).Replace(f.text)
	return f
}

// wantList reads all pages of a list in a random order, each page from another replica.
func (c *randomForest) wantList(f *filter.Filter, matches, live []*filter.Token) {
	fields := []filter.Field{filter.Created, filter.Expires, filter.LastUsed, filter.DisplayName, filter.Path, filter.Accessor}
	column := c.rand.IntN(len(fields))
	key := func(t core.ListedToken) string {
		r := &t.Record
		return fmt.Sprint([]any{r.Created, cmp.Or(t.EarlierEnd, r.Deadline, math.MaxInt64), t.LastUsed, r.DisplayName, r.Path, r.Accessor}[column])
	}
	children := map[token.Hash]uint64{}
	for _, t := range live {
		children[t.Record.Parent]++
	}
	var got, want []core.ListedToken
	for _, t := range matches {
		locks := core.LockNames(c.m.Tokens.Status(t.Record.Hash, c.at).Locks)
		listed := core.ListedToken{Record: *t.Record, Parent: cmp.Or(t.Ancestors...), Children: children[t.Record.Hash], LastUsed: t.LastUsed, Locks: locks}
		if realEnd(t) != t.Record.Deadline {
			listed.EarlierEnd = realEnd(t)
		}
		want = append(want, listed)
	}
	slices.SortStableFunc(want, func(a, b core.ListedToken) int { return strings.Compare(key(a), key(b)) })
	q := forest.Query{Filter: f, Sort: fields[column], Descending: c.rand.IntN(2) == 0, Limit: 1 + c.rand.IntN(30)}
	if q.Descending {
		slices.Reverse(want)
	}
	for i := 0; i == 0 || q.After != nil; i++ {
		page, err := search.New(c.followers[i%len(c.followers)].m.Freeze(), c.at).List(q)
		if err != nil || page.Count != len(want) || i > len(want) {
			c.Fatalf("%s: page %d counts %d, error %v, want %d", f, i, page.Count, err, len(want))
		}
		got, q.After = append(got, page.Tokens...), page.Next
	}
	if !reflect.DeepEqual(got, want) {
		c.Fatalf("%+v: got %+v, want %+v", q, got, want)
	}
}

func (c *randomForest) liveLeases() (n uint64) {
	for _, id := range c.leases {
		if _, alive := leases.Of(c.m).Get(id, c.at); alive {
			n++
		}
	}
	return n
}

// wantRevocation revokes by a filter, and compares the effect with the dry run and with matches.
func (c *randomForest) wantRevocation(f *filter.Filter, matches, live []*filter.Token) {
	preview, err := search.New(c.m.Freeze(), c.at).Preview(search.Scope{Filter: f}, token.Hash{})
	if err != nil {
		c.Fatal(err)
	}
	leases := c.liveLeases()
	revoke := &search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String(), Expect: &preview.Tokens}
	rs := c.replicate(&search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String(), Expect: new(preview.Tokens + 1)}, revoke, &search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String()})
	if report, err := rs[1].RevocationReport(); err != nil || rs[0].Code != core.Conflict || rs[2].Count != 0 || !reflect.DeepEqual(report, preview) {
		c.Fatalf("%s: results %+v with the report %+v, want a conflict, the report %+v, and no further match", f, rs, report, preview)
	}
	dead, byPath, byPolicy := map[token.Hash]bool{}, map[string]uint64{}, map[string]uint64{}
	for _, t := range live {
		if slices.Contains(matches, t) || dead[t.Record.Parent] {
			dead[t.Record.Hash] = true
			byPath[t.Record.Path]++
			for _, name := range t.Record.Policies {
				byPolicy[name]++
			}
		}
		c.wantAlive(!dead[t.Record.Hash], t.Record.Hash)
	}
	leases -= c.liveLeases()
	if preview.Matched != uint64(len(matches)) || preview.Tokens != uint64(len(dead)) || preview.Leases["db/"] != leases ||
		!maps.Equal(preview.ByPath, byPath) || !maps.Equal(preview.ByPolicy, byPolicy) {
		c.Fatalf("%s: report %+v, want %d matches, %d tokens, %d leases, %v and %v", f, preview, len(matches), len(dead), leases, byPath, byPolicy)
	}
}

func TestRandomForestsAgainstNaiveFilter(t *testing.T) {
	for seed := range uint64(inputSize(12, 1000)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newRandomForest(t, seed)
			c.addRestoredFollower()
			naive, live := c.randomFilter(c.rand.IntN(4)), c.liveTokens()
			f, env, stored := mustParseFilter(t, naive.text), search.searchInPlace(c.m).Env, c.m.Tokens.Forest
			var matches []*filter.Token
			for _, one := range live {
				want := naive.holds(one)
				if a, b := f.Match(one, c.at), new(stored.Token(stored.Find(one.Record.Hash)).Subject(env)).Matches(f); a != want || b != want {
					t.Fatalf("%s for %+v: %v if detached, %v if stored, want %v", f, one.Record, a, b, want)
				}
				if want {
					matches = append(matches, one)
				}
			}
			c.wantList(f, matches, live)
			c.wantRevocation(f, matches, live)
			c.addRestoredFollower()
			c.wantEqualStates()
		})
	}
}

// TestRevokedSetIsDeadBeforeItIsMarked revokes more tokens than one entry marks. Then some are
// removed with their parent, new tokens take their slots, and replicas restore snapshots.
func TestRevokedSetIsDeadBeforeItIsMarked(t *testing.T) {
	largeTest(t)
	c := newReplicated(t)
	created := 0
	create := func(n int, parent token.Hash) {
		var commands []core.Command
		for range n {
			commands = append(commands, c.createCommand(parent, func(r *token.Record) {
				r.Hash, r.Accessor = nthHash(created), token.Accessor(fmt.Sprint(created))
			}))
			created++
		}
		c.replicate(commands...)
	}
	create(3*core.markStep, c.root)
	create(100, nthHash(0))
	create(2*core.markStep, c.root)
	youngest := nthHash(created - 1)
	c.replicate(c.forRequest("first", &search.RevokeByFilter{Filter: "orphan == false"}))
	create(500, c.root)
	c.replicate(c.forRequest("second", &search.RevokeByFilter{Filter: `accessor contains "7"`}))
	if !c.m.Tokens.Forest.SetRevocations().Pending() {
		t.Fatal("all tokens are marked, want some to wait")
	}
	for want := c.m.Tokens.Count(c.at); c.m.ReclaimPending(); want += 10 {
		c.wantAlive(false, youngest)
		c.addRestoredFollower()
		page, err := search.New(c.m.Freeze(), c.at).List(forest.Query{})
		if n := c.m.Tokens.Count(c.at); err != nil || n != want || uint64(page.Count) != want || want > 500 {
			t.Fatalf("%d tokens counted, %d listed, error %v, want %d and at most 500", n, page.Count, err, want)
		}
		create(10, c.root)
		c.wantEqualStates()
	}
}

// TestMarkingStepDependsOnTheClusterVersion pins the progress of each entry, which snapshots show.
func TestMarkingStepDependsOnTheClusterVersion(t *testing.T) {
	for _, tc := range []struct {
		version uint32
		tokens  int
		want    []int // unmarked tokens after the revocation and after each further entry
	}{
		{2, 4100, []int{4, 0}},
		{3, 512, []int{0}},
		{3, 1100, []int{1100, 588, 76, 0}},
	} {
		b := newFixture(t)
		b.mustApply(&core.SetClusterVersion{Version: tc.version})
		for i := range tc.tokens {
			rec := token.Record{Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprint(i)), Type: token.Service, Role: "ci"}
			if _, err := b.m.Tokens.Forest.Insert(&rec, 0); err != nil {
				t.Fatal(err)
			}
		}
		b.mustApply(&search.RevokeByFilter{Filter: `role == "ci"`})
		for entry, want := range tc.want {
			if got := b.m.Tokens.Forest.SetRevocations().Len(); got != want {
				t.Errorf("version %d, %d tokens, entry %d: %d are unmarked, want %d", tc.version, tc.tokens, entry, got, want)
			}
			b.wantAlive(false, nthHash(0), nthHash(tc.tokens-1))
			b.mustApply(&core.Tick{})
		}
	}
}

func TestRevokeByFilterRefusals(t *testing.T) {
	b := newFixture(t)
	b.wantRefused(core.Invalid, "cluster version 2", &search.RevokeByFilter{Filter: "orphan == true"})
	b.upgradeCluster()
	b.wantRefused(core.Invalid, "empty or invalid", &search.RevokeByFilter{})
	b.wantRefused(core.Invalid, "empty or invalid", &search.RevokeByFilter{Filter: "orphan"})
	large := token.Record{Hash: nthHash(0), Accessor: "large", Type: token.Service, Created: b.at, Role: strings.Repeat("a", 1<<20)}
	if _, err := b.m.Tokens.Forest.Insert(&large, 0); err != nil {
		t.Fatal(err)
	}
	b.wantRefused(core.Invalid, "too expensive", &search.RevokeByFilter{Filter: `role not matches "b{400}"`})
	b.wantAlive(true, b.root, large.Hash)
}

func TestRevocationReportIsBounded(t *testing.T) {
	largeTest(t)
	b := newFixture(t)
	b.upgradeCluster()
	for i := range search.maxReportNames + 1 {
		b.createToken(b.root, func(r *token.Record) { r.Path, r.DisplayName = fmt.Sprint("auth/", i), strings.Repeat("a", 5000) })
	}
	leases := b.issueLeases(b.enableLeaseMount("db/"), b.root, numbered("role", leases.maxReportLeases+1)...)
	r := b.mustApply(&search.RevokeByFilter{Caller: b.as(b.root), Filter: "orphan == true"})
	report, err := r.RevocationReport()
	if err != nil || !report.Truncated || !report.LeasesUncounted || !report.IncludesCaller || len(r.Report) > 2*search.maxReportText {
		t.Errorf("%.20v in %d bytes, error %v, want a truncated report without leases", report, len(r.Report), err)
	}
	b.wantLeasesAlive(false, leases...)
}
