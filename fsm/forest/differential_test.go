package forest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// The differential test runs random operations on a forest, on a twin that is occasionally restored
// from its rows, and on a naive model. All three must give the same answers, and forest and twin
// must have the same rows.

// pair is a forest and its twin.
type pair struct {
	testing.TB
	rnd    *rand.Rand
	f      *Forest
	twin   *Forest
	model  model
	made   int
	frozen *Frozen    // an earlier frozen copy
	rows   []TokenRow // its rows at the time of the freeze
}

// both fails unless an operation has the same result on forest and twin.
func both[T comparable](p *pair, what string, op func(*Forest) T) T {
	p.Helper()
	a, b := op(p.f), op(p.twin)
	if a != b {
		p.Fatalf("%s: %v, and %v on the twin", what, a, b)
	}
	return a
}

// pick returns a random living token, nil if there is none.
func (p *pair) pick() *modelToken {
	l := p.model.living()
	if len(l) == 0 {
		return nil
	}
	// The youngest are more likely, so that trees become deep.
	return l[max(p.rnd.IntN(len(l)), p.rnd.IntN(len(l)))]
}

func (p *pair) insert() {
	rec := randomRecord(p.rnd, p.made, p.model.now)
	var parent *modelToken
	if p.rnd.IntN(4) > 0 {
		parent = p.pick()
	}
	err := both(p, "Insert", func(f *Forest) error {
		var r Ref
		if parent != nil {
			r = f.Find(parent.rec.Hash)
		}
		_, err := f.Insert(rec, r)
		return err
	})
	if err != nil {
		p.Fatal(err)
	}
	p.made++
	t := &modelToken{rec: *rec, parent: parent}
	if parent != nil {
		t.rec.Parent = parent.rec.Hash
	}
	p.model.tokens = append(p.model.tokens, t)
}

// insertDuplicate tries to reuse the hash or accessor of a live or dead token.
func (p *pair) insertDuplicate() {
	if len(p.model.tokens) == 0 {
		return
	}
	t := p.model.tokens[p.rnd.IntN(len(p.model.tokens))]
	there := p.f.Find(t.rec.Hash) != 0
	rec := randomRecord(p.rnd, p.made, p.model.now)
	want := ErrDuplicateAccessor
	if p.rnd.IntN(2) == 0 {
		rec.Hash, want = t.rec.Hash, ErrDuplicateHash
	} else {
		rec.Accessor = t.rec.Accessor
	}
	if !there {
		return
	}
	err := both(p, "Insert", func(f *Forest) error { _, err := f.Insert(rec, 0); return err })
	if !errors.Is(err, want) {
		p.Fatalf("Insert of a name in use: %v, want %v", err, want)
	}
	if p.model.alive(t) {
		return
	}
	err = both(p, "Insert", func(f *Forest) error {
		_, err := f.Insert(randomRecord(p.rnd, p.made, p.model.now), f.Find(t.rec.Hash))
		return err
	})
	if !errors.Is(err, ErrDeadParent) {
		p.Fatalf("Insert below a dead token: %v", err)
	}
}

// revoke revokes a random token, which may be dead already.
func (p *pair) revoke() {
	t := p.pick()
	if p.rnd.IntN(4) == 0 && len(p.model.tokens) > 0 {
		t = p.model.tokens[p.rnd.IntN(len(p.model.tokens))]
	}
	if t == nil || p.f.Find(t.rec.Hash) == 0 {
		return
	}
	for _, f := range []*Forest{p.f, p.twin} {
		f.Revoke(f.Find(t.rec.Hash))
	}
	t.killed = true
}

func (p *pair) revokeOrphan() {
	t := p.pick()
	if t == nil {
		return
	}
	for _, f := range []*Forest{p.f, p.twin} {
		f.RevokeOrphan(f.Find(t.rec.Hash))
	}
	p.model.orphan(t)
	// RevokeOrphan has no effect if the token or an ancestor is revoked.
	dead := p.model.tokens[p.rnd.IntN(len(p.model.tokens))]
	if r := p.f.Find(dead.rec.Hash); r != 0 && !p.f.ancestorsAlive(r, 0) {
		p.f.RevokeOrphan(r)
		p.twin.RevokeOrphan(p.twin.Find(dead.rec.Hash))
	}
}

func (p *pair) revokePrefix() {
	prefix := []string{"auth/ci/", "auth/ci", "auth/ci/login/", "auth/ci/login/user-1", "sys/", "nothing", "auth/token/create"}[p.rnd.IntN(7)]
	settled := !p.f.Pending() && !p.f.PrefixRevocationPending() && !p.f.deadlines.anyDue(p.model.now)
	got := both(p, "RevokePrefix", func(f *Forest) uint64 { return f.RevokePrefix(prefix) })
	want := p.model.kill(func(t *modelToken) bool { return strings.HasPrefix(t.rec.Path, prefix) })
	if settled && got != uint64(want) {
		p.Fatalf("RevokePrefix(%q) = %d, want %d", prefix, got, want)
	}
}

// revokeInSteps starts a prefix revocation that needs several steps, or advances a pending one.
func (p *pair) revokeInSteps() {
	if p.f.PrefixRevocationPending() && p.rnd.IntN(4) > 0 {
		both(p, "ApplyPrefixRevocations", func(f *Forest) uint64 { return f.ApplyPrefixRevocations(1) })
		return
	}
	path := []string{"auth/ci", "auth/ci/login", "auth", "sys", "nothing"}[p.rnd.IntN(5)]
	both(p, "RevokeBelowWithin", func(f *Forest) uint64 { return f.RevokeBelowWithin(path, 1) })
	p.model.kill(func(t *modelToken) bool { return strings.HasPrefix(t.rec.Path+"/", path+"/") })
}

func (p *pair) renew() {
	t := p.pick()
	if t == nil {
		return
	}
	t.rec.Deadline = p.model.now.Add(time.Duration(1 + p.rnd.IntN(300)))
	if p.rnd.IntN(8) == 0 {
		t.rec.Deadline = 0
	}
	t.rec.Renewed, t.rec.LeaseTTL = p.model.now, time.Duration(p.rnd.IntN(3))
	for _, f := range []*Forest{p.f, p.twin} {
		f.Renew(f.Find(t.rec.Hash), t.rec.Deadline, t.rec.Renewed, t.rec.LeaseTTL)
	}
}

func (p *pair) charge() {
	t := p.pick()
	if t == nil || t.rec.UsesLeft == 0 {
		return
	}
	t.rec.UsesLeft--
	left := both(p, "Charge", func(f *Forest) uint32 { return f.Token(f.Find(t.rec.Hash)).Charge() })
	if r := p.f.Find(t.rec.Hash); left != t.rec.UsesLeft || p.f.Token(r).UsesLeft() != left || !p.f.Token(r).UseLimited() {
		p.Fatalf("Charge left %d uses, want %d", left, t.rec.UsesLeft)
	}
}

func (p *pair) expire() {
	limit := p.rnd.IntN(20)
	var due []*modelToken
	settled := !p.f.Pending()
	for _, t := range p.model.tokens {
		if t.rec.Expired(p.model.now) && p.f.Find(t.rec.Hash) != 0 {
			due = append(due, t)
		}
	}
	slices.SortFunc(due, byDeadline)
	if settled {
		next := token.Instant(0)
		for _, t := range p.model.tokens {
			if d := t.rec.Deadline; d != 0 && p.f.Find(t.rec.Hash) != 0 && (next == 0 || d < next) {
				next = d
			}
		}
		if got := p.f.NextDeadline(); got != next {
			p.Fatalf("NextDeadline = %d, want %d", got, next)
		}
	}
	n := both(p, "Expire", func(f *Forest) int { return f.Expire(p.model.now, limit) })
	if settled && n != min(limit, len(due)) {
		p.Fatalf("Expire of %d, at most %d: %d", len(due), limit, n)
	}
	for i, t := range due {
		if marked := p.f.nodes.get(p.f.Find(t.rec.Hash)).state != Active; settled && marked != (i < n) {
			p.Fatalf("Expire took %d of %d; number %d: %v", n, len(due), i, marked)
		}
	}
}

func (p *pair) reclaim() {
	limit := p.rnd.IntN(6)
	if p.rnd.IntN(8) == 0 {
		limit = p.f.Len()
	}
	both(p, "Reclaim", func(f *Forest) int {
		before, all := f.Len(), f.Len()
		done := p.reclaimAsPreviewed(f, limit)
		if done != before-f.Len() || (limit >= all && f.Pending()) {
			p.Fatalf("Reclaim(%d) = %d, and %d of %d tokens are left, pending: %v", limit, done, f.Len(), before, f.Pending())
		}
		return done
	})
	p.model.forget(p, p.f)
}

// reclaimAsPreviewed reclaims, and fails unless PreviewReclaim predicted the tokens and steps.
func (p *pair) reclaimAsPreviewed(f *Forest, limit int) int {
	dead, steps := f.PreviewReclaim(limit)
	var want, got []string
	for _, d := range dead {
		want = append(want, f.Token(d.Ref).Hash().String())
	}
	f.OnRemove(func(h token.Hash) { got = append(got, h.String()) })
	defer f.OnRemove(nil)
	done := f.Reclaim(steps)
	if !slices.Equal(got, want) || steps > limit || (steps < limit && f.Pending()) {
		p.Fatalf("%d of at most %d steps removed\n%v, want\n%v", steps, limit, got, want)
	}
	return done
}

// setRequest sets a random request ID for the following revocations.
func (p *pair) setRequest() {
	request := []string{"", "r1", "r2"}[p.rnd.IntN(3)]
	p.f.AttributeTo(request)
	p.twin.AttributeTo(request)
}

// freeze verifies the earlier frozen copy and takes a new one. It may restore the twin from it.
func (p *pair) freeze() {
	if p.frozen != nil {
		sameRows(p, "an old frozen copy", rows(p, p.frozen), p.rows)
	}
	p.frozen = p.f.Freeze()
	p.rows = rows(p, p.frozen)
	z := p.twin.Freeze()
	if z.Header() != p.frozen.Header() {
		p.Fatalf("header %v, and %v on the twin", p.frozen.Header(), z.Header())
	}
	if a, b := p.frozen.Requests(), z.Requests(); !slices.Equal(a, b) {
		p.Fatalf("requests %v, and %v on the twin", a, b)
	}
	if a, b := p.frozen.PrefixRevocations(), z.PrefixRevocations(); !slices.Equal(a, b) {
		p.Fatalf("prefix revocations %v, and %v on the twin", a, b)
	}
	sameRows(p, "the twin", rows(p, z), p.rows)
	if p.rnd.IntN(2) == 0 {
		request := p.twin.queue.requests.current
		p.twin = restored(p, p.frozen)
		p.twin.AttributeTo(request)
		sameRows(p, "the restored forest", rows(p, p.twin.Freeze()), p.rows)
	}
}

func TestAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(inputSize(3, 60)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			// Some runs reclaim seldom, and some grow large.
			run(t, seed, 400, int(seed%3), 1)
		})
	}
	t.Run("long", func(t *testing.T) {
		t.Parallel()
		run(t, 1000, inputSize(600, 6000), 1, 50)
	})
}

// run applies random operations and compares the whole state at the given interval.
func run(t *testing.T, seed uint64, steps, reclaims, interval int) {
	p := &pair{TB: t, rnd: rand.New(rand.NewPCG(seed, 1)), f: New(), twin: New(), model: model{now: 1}}
	ops := []func(){p.insert, p.insert, p.insert, p.insert, p.insert, p.insert, p.insertDuplicate, p.revoke, p.revokeOrphan,
		p.renew, p.charge, p.expire, p.freeze, p.setRequest}
	for range reclaims {
		ops = append(ops, p.reclaim, p.reclaim)
	}
	for i := range steps {
		p.model.now += token.Instant(p.rnd.IntN(4))
		op := p.insert
		switch {
		case p.rnd.IntN(100) == 0 && interval == 1 || p.rnd.IntN(1500) == 0:
			op = p.revokePrefix
		case (p.f.PrefixRevocationPending() || p.rnd.IntN(40) == 0) && p.rnd.IntN(3) == 0 && interval == 1:
			op = p.revokeInSteps
		case interval == 1 || p.rnd.IntN(3) == 0:
			op = ops[p.rnd.IntN(len(ops))]
		}
		op()
		if i%interval == 0 {
			p.model.compare(t, p.f)
			check(t, p.f)
			check(t, p.twin)
		}
	}
	p.freeze()
	p.f.ApplyPrefixRevocations(p.f.Len())
	p.f.Expire(p.model.now, p.f.Len())
	p.f.Reclaim(p.f.Len())
	if got, want := p.f.Len(), len(p.model.living()); got != want {
		t.Fatalf("%d tokens are left after all the dead were reclaimed, want %d", got, want)
	}
	p.model.forget(t, p.f)
	p.model.compare(t, p.f)
	check(t, p.f)
}
