package forest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// beforeMidnight is a time shortly before the filter value "today" changes its meaning.
var beforeMidnight = token.InstantOf(time.Date(2030, 1, 1, 23, 59, 30, 0, time.UTC))

func mustParseFilter(t *testing.T, text string) *filter.Filter {
	t.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return f
}

// changingForest makes random changes to a forest.
type changingForest struct {
	*Forest
	t      *testing.T
	random *rand.Rand
	now    token.Instant
}

func (c *changingForest) oneOf(words ...string) string { return words[c.random.IntN(len(words))] }

func (c *changingForest) seconds(most int) time.Duration {
	return time.Duration(c.random.IntN(most)) * time.Second
}

// pick returns a live token, or 0. It prefers old tokens, which have the large trees.
func (c *changingForest) pick() Ref {
	r := c.Find(hashOf(c.random.IntN(1 + c.random.IntN(int(c.Created())+1))))
	if !c.Alive(r, c.now) {
		return 0
	}
	return r
}

func (c *changingForest) insert(parent Ref) {
	rec := plainRecord(int(c.Created()), c.oneOf("a/1", "a/2", "a/3", "b"), c.now.Add(time.Second+c.seconds(400)))
	rec.Created, rec.Policies, rec.Role = c.now, strings.Fields(c.oneOf("", "a", "a b", fmt.Sprint("p", c.Created()))), c.oneOf("a", "b", "c")
	rec.NumUses = c.random.Uint32N(5)
	rec.UsesLeft = rec.NumUses
	mustInsert(c.t, c.Forest, rec, parent)
}

// change makes one change of any kind.
func (c *changingForest) change() {
	r := c.pick()
	switch n := c.random.IntN(400); {
	case r == 0 || n < 200:
		c.insert(r)
	case n < 210:
		c.Revoke(r)
	case n < 230:
		c.RevokeOrphan(r)
	case n < 260:
		c.Renew(r, c.now.Add(time.Second+c.seconds(400)), c.now, c.seconds(3))
	case n < 290:
		c.Token(r).Charge()
	case n < 320:
		c.Token(r).RecordUse(c.now)
	case n < 350:
		c.now = c.now.Add(c.seconds(3))
	case n < 360:
		c.Expire(c.now, 3)
	case n < 380:
		c.Reclaim(c.random.IntN(10))
	case n < 388:
		c.SetRevocations().Add(c.fullScan(mustParseFilter(c.t, fmt.Sprintf("accessor == %q", c.Record(r).Accessor)), Environment{Now: c.now}))
	case n < 394:
		c.SetRevocations().Apply(1)
	case n < 399:
		c.ApplyPrefixRevocations(1)
	default:
		c.RevokeBelowWithin(c.oneOf("a", "b"), c.random.IntN(2))
	}
}

func (c *changingForest) randomFilter(depth int) string {
	if depth > 0 {
		return c.oneOf("", "not ") + "(" + c.randomFilter(depth-1) + c.oneOf(" and ", " or ") + c.randomFilter(c.random.IntN(depth)) + ")"
	}
	return strings.NewReplacer("DURATION", c.seconds(100).String(), "ACCESSOR", string(accessorOf(c.random.IntN(5)))).Replace(c.oneOf(
		`role == "a"`, `"b" in policies`, `path matches "^a/[12]"`, `orphan == true`, `parent == "ACCESSOR"`, `ancestor == "ACCESSOR"`,
		`created > "DURATION"`, `created == "today"`, `expires < "DURATION"`, `last_used > "DURATION"`, `last_used is empty`,
		`num_uses < 3`, `locked == true`))
}

func (c *changingForest) fullScan(f *filter.Filter, env Environment) *Revocation {
	revoked := c.Forest.LiveView(env.Now).NewRevocation(3)
	if err := revoked.AddMatches(f, env); err != nil {
		c.t.Fatal(err)
	}
	revoked.AddDescendants()
	return revoked
}

// describeRevocation returns everything that reaches a result or the state.
func describeRevocation(f *Forest, s *Revocation) map[string]any {
	children := map[Ref]uint64{}
	for r := range s.view.Tokens {
		children[r] = s.view.Children(r)
	}
	return map[string]any{
		"members": s.members.list(), "targets": s.targets.list(), "children": children,
		"order": fmt.Sprint(s.targetsOldestFirst(f.nextSeq)), "summary": s.Summarize(1000),
	}
}

func TestPreselectionSeesPropertiesThatReturnToTheirSlot(t *testing.T) {
	t.Parallel()
	f, env := New(), Environment{Now: 1, TrackedSince: 1}
	r := mustInsert(t, f, plainRecord(0, "p", 0), 0)
	p := NewPreselection(f, mustParseFilter(t, `meta.customer == "acme"`), env, 2, 1)
	if err := p.Scan(func() {}); err != nil {
		t.Fatal(err)
	}
	f.SetCustomer(r, 7, map[string]string{"customer": "acme"})
	f.SetRotated(r, "", "issuer")
	if revoked := p.Update(f, f.LiveView(1), env); revoked == nil || !revoked.Has(r) {
		t.Error("the update has missed the token that matches now")
	}
}

func TestUpdatedPreselectionEqualsAFullScan(t *testing.T) {
	t.Parallel()
	seeds, updated := 5000, 0
	if testing.Short() {
		seeds = 300
	}
	for seed := range seeds {
		c := &changingForest{Forest: New(), t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), now: beforeMidnight}
		for range c.random.IntN(700) {
			c.change()
		}
		f := mustParseFilter(t, c.randomFilter(c.random.IntN(3)))
		lock := mustParseFilter(t, c.oneOf(`num_uses < 2`, `last_used < "9s"`, `expires < "1m"`))
		// The clock of the preselecting replica may be ahead of the log.
		env := Environment{Now: c.now.Add(c.seconds(3)), TrackedSince: beforeMidnight, Locks: []*Lock{{Filter: lock}}}
		p := NewPreselection(c.Forest, f, env, env.Now.Add(30*time.Second), 3)
		for range c.random.IntN(200) {
			c.change()
		}
		if err := p.Scan(func() {}); err != nil {
			t.Fatal(err)
		}
		env.Now = c.now
		revoked := p.Update(c.Forest, c.Forest.LiveView(c.now), env)
		if revoked == nil {
			continue
		}
		updated++
		got := describeRevocation(c.Forest, revoked)
		for name, want := range describeRevocation(c.Forest, c.fullScan(f, env)) {
			if !reflect.DeepEqual(got[name], want) {
				t.Fatalf("seed %d, %s: got the %s %v, want %v", seed, f, name, got[name], want)
			}
		}
	}
	if updated < seeds/2 {
		t.Errorf("%d of %d preselections were updated, want most", updated, seeds)
	}
}

func TestPreselectionLeavesHardCasesToAFullScan(t *testing.T) {
	t.Parallel()
	const children = 2000
	for _, tc := range []struct {
		name, filter string
		change       func(f *Forest, root Ref, env *Environment)
		wantUpdate   bool
	}{
		{"nothing happens", `role == "a"`, func(*Forest, Ref, *Environment) {}, true},
		{"the parent of many is renewed", `role == "a"`, func(f *Forest, root Ref, env *Environment) {
			f.Renew(root, env.Now.Add(time.Hour), env.Now, time.Hour)
		}, true},
		{"the parent of many is revoked", `role == "a"`, func(f *Forest, root Ref, _ *Environment) { f.Revoke(root) }, false},
		{"a path is revoked", `role == "a"`, func(f *Forest, _ Ref, _ *Environment) { f.RevokeBelow("p") }, false},
		{"a path waits to be marked", `role == "a"`, func(f *Forest, _ Ref, _ *Environment) { f.RevokeBelowWithin("p", 0) }, false},
		{"too early", `role == "a"`, func(_ *Forest, _ Ref, env *Environment) { env.Now-- }, false},
		{"too late", `role == "a"`, func(_ *Forest, _ Ref, env *Environment) { env.Now = env.Now.Add(time.Minute + 1) }, false},
		{"tracking restarts", `role == "a"`, func(_ *Forest, _ Ref, env *Environment) { env.TrackedSince++ }, false},
		{"a lock ends that the filter ignores", `role == "a"`, func(_ *Forest, _ Ref, env *Environment) { env.Locks = nil }, true},
		{"a lock ends that the filter reads", `locked == true`, func(_ *Forest, _ Ref, env *Environment) { env.Locks = nil }, false},
	} {
		f := New()
		root := mustInsert(t, f, plainRecord(children, "root", 0), 0)
		for n := range children {
			mustInsert(t, f, plainRecord(n, "p/1", 0), root)
		}
		env := Environment{Now: beforeMidnight, TrackedSince: 1, Locks: []*Lock{{Filter: mustParseFilter(t, `path == "p/1"`)}}}
		p := NewPreselection(f, mustParseFilter(t, tc.filter), env, env.Now.Add(time.Minute), 1)
		if err := p.Scan(func() {}); err != nil {
			t.Fatal(err)
		}
		if p.Update(New(), New().LiveView(env.Now), env) != nil {
			t.Errorf("%s: updated in another forest", tc.name)
		}
		tc.change(f, root, &env)
		if got := p.Update(f, f.LiveView(env.Now), env) != nil; got != tc.wantUpdate {
			t.Errorf("%s: updated: %t, want %t", tc.name, got, tc.wantUpdate)
		}
	}
}

// TestPreselectionDoesNotHideTheCost: a replica without a preselection would refuse the revocation,
// so a replica with one must not apply it.
func TestPreselectionDoesNotHideTheCost(t *testing.T) {
	t.Parallel()
	// The pattern is charged for the whole text, but fails at its first byte.
	f, env := New(), Environment{Now: 1, TrackedSince: 1}
	pattern, err := filter.Original.Parse(`role matches "^b{400}"`)
	if err != nil {
		t.Fatal(err)
	}
	insertHalfTheLimit := func() {
		rec := plainRecord(f.Len(), "p", 0)
		rec.Role = strings.Repeat(fmt.Sprint(f.Len()), maxScanCost/400*6/10)
		mustInsert(t, f, rec, 0)
	}
	insertHalfTheLimit()
	p := NewPreselection(f, pattern, env, 2, 1)
	if err := p.Scan(func() {}); err != nil {
		t.Fatal(err)
	}
	insertHalfTheLimit()
	if p.Update(f, f.LiveView(1), env) != nil {
		t.Error("the preselection was updated, want a full scan")
	}
	if err := NewPreselection(f, pattern, env, 2, 1).Scan(func() {}); !errors.Is(err, ErrTooExpensive) {
		t.Errorf("a new scan has the error %v, want %v", err, ErrTooExpensive)
	}
}
