package fsmtest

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

// Replicated applies each entry to further replicas: one that replays the whole log, and those that
// began with a snapshot and therefore have another layout in memory.
type Replicated struct {
	*Fixture
	followers []*Fixture
}

func NewReplicated(t *testing.T) *Replicated {
	c := &Replicated{Fixture: NewFixture(t), followers: []*Fixture{NewFixture(t)}}
	c.Replicate(&core.SetClusterVersion{Version: core.ClusterVersion})
	return c
}

func (c *Replicated) Replicate(commands ...core.Command) []core.Result {
	c.Helper()
	want := c.ApplyEntry(commands...)
	for i, f := range c.followers {
		f.At = c.At
		if got := f.ApplyEntry(commands...); !reflect.DeepEqual(got, want) {
			c.Fatalf("follower %d has the results %+v, want %+v", i, got, want)
		}
	}
	return want
}

func (c *Replicated) AddRestoredFollower() {
	c.followers = append(c.followers, &Fixture{T: c.T, M: c.Clone(), Index: c.Index})
}

func (c *Replicated) WantEqualStates() {
	c.Helper()
	encode := func(f *Fixture) (rows []byte) {
		f.Check()
		err := f.M.Freeze().Encoded(func(kind core.RowKind, body []byte) error {
			rows = append(append(rows, byte(kind)), body...)
			return nil
		})
		if err != nil {
			c.Fatal(err)
		}
		return rows
	}
	want := encode(c.Fixture)
	for i, f := range c.followers {
		if !bytes.Equal(encode(f), want) {
			c.Fatalf("follower %d has another state at index %d", i, c.Index)
		}
	}
}

func MustParseFilter(tb testing.TB, text string) *filter.Filter {
	tb.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	return f
}

// RandomForest is a cluster with random tokens, some of them dead, and leases.
type RandomForest struct {
	*Replicated
	Rand   *rand.Rand
	Hashes []token.Hash // in the order of creation
	leases []string
}

func (c *RandomForest) oneOf(words ...string) string { return words[c.Rand.IntN(len(words))] }

func NewRandomForest(t *testing.T, seed uint64) *RandomForest {
	c := &RandomForest{Replicated: NewReplicated(t), Rand: rand.New(rand.NewPCG(seed, 0))}
	c.Hashes = []token.Hash{c.Root}
	secrets := c.EnableLeaseMount("db/")
	c.followers[0].EnableLeaseMount("db/")
	c.Replicate(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `meta.owner == "b" and role == "a"`}})
	c.Replicate(&core.PutLock{Lock: core.Lock{Name: "m", Filter: `meta.owner == "b" and role == "a" and ancestor == "root"`}})
	steps := c.Rand.IntN(400)
	for i := range steps {
		c.At = c.At.Add(time.Duration(c.Rand.IntN(2)) * time.Second)
		target := c.Hashes[c.Rand.IntN(len(c.Hashes))]
		switch n := c.Rand.IntN(100); {
		case i == steps/2 && n < 50: // dead tokens stay in memory from now on
			c.Replicate(&core.EnableAudit{Device: audit.Device{Path: "a/", Type: "file"}}, &core.PurgeDead{})
		case n < 4:
			c.Replicate(&core.RevokeToken{Target: core.Target{Token: target}})
		case n < 10:
			c.Replicate(&core.RevokeOrphan{Target: core.Target{Token: target}})
		case n < 11:
			c.Replicate(&core.RevokePrefix{Prefix: "auth/b"})
		case n < 20:
			step, draft := c.Draft(secrets, target, fmt.Sprint(i), "")
			c.Replicate(&leases.IssueLease{Step: step, Draft: draft})
			c.leases = append(c.leases, draft.ID)
		case n < 30:
			c.Replicate(&core.RecordUses{Uses: []core.Use{{Token: target, At: forest.SecondsOf(c.At)}}})
		default:
			c.CreateRandomToken(i, target)
		}
	}
	return c
}

func (c *RandomForest) CreateRandomToken(i int, parent token.Hash) {
	if _, alive := c.M.Lookup(parent, c.At); !alive || c.Rand.IntN(5) == 0 {
		parent = token.Hash{}
	}
	c.Hashes = append(c.Hashes, NthHash(i))
	c.Replicate(c.CreateCommand(parent, func(r *token.Record) {
		r.Hash, r.Accessor = NthHash(i), token.Accessor(fmt.Sprint(i, c.oneOf("", "a", strings.Repeat("b", 30))))
		r.DisplayName, r.Role, r.Path = c.oneOf("", "a", "ab", "b"), c.oneOf("", "a"), "auth/"+c.oneOf("a", "b", "c")
		r.Policies, r.BoundCIDRs = strings.Fields(c.oneOf("", "a", "a b", "ab")), strings.Fields(c.oneOf("", "10.0.0.0/8"))
		r.Meta, r.Login.Entity = map[string]string{c.oneOf("a", "owner"): c.oneOf("a", "b"), "z": "a"}, c.oneOf("", "a")
		r.TTL, r.Renewable = time.Duration(1+c.Rand.IntN(400))*time.Second, c.Rand.IntN(2) == 0
		r.NumUses = uint32(max(0, c.Rand.IntN(12)-8))
		for k := range c.Rand.IntN(2) * c.Rand.IntN(40) { // long lists have an index
			r.Meta[fmt.Sprint(c.oneOf("A", "n", "y"), k)], r.Policies = "a", append(r.Policies, fmt.Sprintf("c%02d", k))
		}
	}))
}

// LiveTokens describes the live tokens by single lookups, oldest first.
func (c *RandomForest) LiveTokens() (live []*filter.Token) {
	for _, h := range c.Hashes {
		rec, alive := c.M.Lookup(h, c.At)
		if !alive {
			continue
		}
		status := c.M.Tokens.Status(h, c.At)
		t := &filter.Token{Record: &rec, LastUsed: status.LastUsed, Locked: status.Locked(), TrackedSince: c.M.Tokens.TrackedSince()}
		for above := rec; !above.Orphan(); {
			above = MustLookup(c.Fixture, above.Parent)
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
	Text  string
	Holds func(t *filter.Token) bool
}

func (c *RandomForest) RandomFilter(depth int) naiveFilter {
	if depth == 0 {
		return c.randomCondition()
	}
	a, b := c.RandomFilter(depth-1), c.RandomFilter(c.Rand.IntN(depth))
	return []naiveFilter{
		{"not " + a.Text, func(t *filter.Token) bool { return !a.Holds(t) }},
		{"(" + a.Text + " and " + b.Text + ")", func(t *filter.Token) bool { return a.Holds(t) && b.Holds(t) }},
		{"(" + a.Text + " or " + b.Text + ")", func(t *filter.Token) bool { return a.Holds(t) || b.Holds(t) }},
	}[c.Rand.IntN(3)]
}

func (c *RandomForest) randomCondition() naiveFilter {
	word, d, accessor := c.oneOf("a", "b"), time.Duration(c.Rand.IntN(150))*time.Second, token.Accessor("root")
	if ref := c.M.Tokens.Forest.Find(c.Hashes[c.Rand.IntN(1+len(c.Hashes)/3)]); ref != 0 {
		accessor = c.M.Tokens.Forest.Record(ref).Accessor // may be dead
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
		{`created <= "DURATION"`, func(t *filter.Token) bool { return c.At.Sub(t.Record.Created) <= d }},
		{`expires < "DURATION"`, func(t *filter.Token) bool { return realEnd(t) != 0 && realEnd(t).Sub(c.At) < d }},
		{`ttl >= "DURATION"`, func(t *filter.Token) bool { return realEnd(t) == 0 || realEnd(t).Sub(c.At) >= d }},
		{`num_uses < 3`, func(t *filter.Token) bool { return t.Record.UseLimited() && t.Record.UsesLeft < 3 }},
		{`last_used > "DURATION"`, func(t *filter.Token) bool { return c.At.Sub(cmp.Or(t.LastUsed, t.Record.Created)) > d }},
		{`last_used is empty`, func(t *filter.Token) bool { return t.LastUsed == 0 }},
		{`locked == true`, func(t *filter.Token) bool { return t.Record.Meta["owner"] == "b" && t.Record.Role == "a" }},
	}
	f := all[c.Rand.IntN(len(all))]
	f.Text = strings.NewReplacer("WORD", word, "DURATION", d.String(), "ACCESSOR", string(accessor)).Replace(f.Text)
	return f
}

// WantList reads all pages of a list in a random order, each page from another replica.
func (c *RandomForest) WantList(f *filter.Filter, matches, live []*filter.Token) {
	fields := []filter.Field{filter.Created, filter.Expires, filter.LastUsed, filter.DisplayName, filter.Path, filter.Accessor}
	column := c.Rand.IntN(len(fields))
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
		locks := core.LockNames(c.M.Tokens.Status(t.Record.Hash, c.At).Locks)
		listed := core.ListedToken{Record: *t.Record, Parent: cmp.Or(t.Ancestors...), Children: children[t.Record.Hash], LastUsed: t.LastUsed, Locks: locks}
		if realEnd(t) != t.Record.Deadline {
			listed.EarlierEnd = realEnd(t)
		}
		want = append(want, listed)
	}
	slices.SortStableFunc(want, func(a, b core.ListedToken) int { return strings.Compare(key(a), key(b)) })
	q := forest.Query{Filter: f, Sort: fields[column], Descending: c.Rand.IntN(2) == 0, Limit: 1 + c.Rand.IntN(30)}
	if q.Descending {
		slices.Reverse(want)
	}
	for i := 0; i == 0 || q.After != nil; i++ {
		page, err := search.New(c.followers[i%len(c.followers)].M.Freeze(), c.At).List(q)
		if err != nil || page.Count != len(want) || i > len(want) {
			c.Fatalf("%s: page %d counts %d, error %v, want %d", f, i, page.Count, err, len(want))
		}
		got, q.After = append(got, page.Tokens...), page.Next
	}
	if !reflect.DeepEqual(got, want) {
		c.Fatalf("%+v: got %+v, want %+v", q, got, want)
	}
}

func (c *RandomForest) liveLeases() (n uint64) {
	for _, id := range c.leases {
		if _, alive := leases.Of(c.M).Get(id, c.At); alive {
			n++
		}
	}
	return n
}

// WantRevocation revokes by a filter, and compares the effect with the dry run and with matches.
func (c *RandomForest) WantRevocation(f *filter.Filter, matches, live []*filter.Token) {
	preview, err := search.New(c.M.Freeze(), c.At).Preview(search.RevocationTargets{Filter: f}, token.Hash{})
	if err != nil {
		c.Fatal(err)
	}
	leases := c.liveLeases()
	revoke := &search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String(), Expect: &preview.Tokens}
	rs := c.Replicate(&search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String(), Expect: new(preview.Tokens + 1)}, revoke, &search.RevokeByFilter{Dialect: f.Dialect(), Filter: f.String()})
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
		c.WantAlive(!dead[t.Record.Hash], t.Record.Hash)
	}
	leases -= c.liveLeases()
	if preview.Matched != uint64(len(matches)) || preview.Tokens != uint64(len(dead)) || preview.Leases["db/"] != leases ||
		!maps.Equal(preview.ByPath, byPath) || !maps.Equal(preview.ByPolicy, byPolicy) {
		c.Fatalf("%s: report %+v, want %d matches, %d tokens, %d leases, %v and %v", f, preview, len(matches), len(dead), leases, byPath, byPolicy)
	}
}
