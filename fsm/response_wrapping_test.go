package fsm

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// wrap returns a Wrap around inner, which may be nil.
func (b *fixture) wrap(inner core.Command) *wrapping.Wrap {
	b.Helper()
	b.next++
	c := &wrapping.Wrap{Hash: token.Hash{b.next}, Accessor: token.Accessor(rune('A' + b.next)), Path: "auth/ci/login", TTL: time.Minute, Content: []byte("sealed")}
	if inner != nil {
		if err := c.Around(inner); err != nil {
			b.Fatal(err)
		}
	}
	return c
}

// wantWrapped checks whether h holds a wrapped response.
func (b *fixture) wantWrapped(h token.Hash, want bool) {
	b.Helper()
	if _, content, ok := wrapping.Of(b.m).Wrapped(h, b.at); ok != want || want && string(content) != "sealed" {
		b.Errorf("token %s… wraps %q, %v, want %v", h.String()[:4], content, ok, want)
	}
}

func TestWrapIsOneStep(t *testing.T) {
	b := newFixture(t)
	create := b.createCommand(b.root, nil)
	w := b.wrap(create)
	r := b.mustApply(w)
	if r.Token == nil || r.Token.Hash != create.Token.Hash {
		t.Errorf("the result is %+v, want that of the command inside", r)
	}
	b.wantAlive(true, create.Token.Hash, w.Hash)
	b.wantWrapped(w.Hash, true)
	b.wantWrapped(create.Token.Hash, false)
	rec, _ := b.m.Lookup(w.Hash, b.at)
	if !rec.Orphan() || rec.NumUses != 1 || rec.TTL != time.Minute || rec.ExplicitMax != time.Minute || rec.Renewable || rec.Path != "auth/ci/login" || !core.IsWrapping(&rec) {
		t.Errorf("the wrapping token is %+v", rec)
	}
	b.at = b.at.Add(time.Minute)
	b.wantWrapped(w.Hash, false)
}

// TestFailedWrapHasNoEffect checks that a refused or stale command leaves no wrapping token, and
// that an invalid Wrap neither applies nor charges its command.
func TestFailedWrapHasNoEffect(t *testing.T) {
	b := newFixture(t)
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 2 })
	w := b.wrap(b.createCommand(limited, nil))
	if r := b.apply(w); r.Code != core.Invalid || r.Caller == nil || r.Caller.UsesLeft != 1 {
		t.Errorf("a child of a use-limited token: %+v, want it refused and charged", r)
	}
	b.wantAlive(false, w.Hash)

	stale := b.createCommand(b.root, nil)
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: policy.Default, Text: "new"}})
	w = b.wrap(stale) // its answer may say that the policy does not exist
	b.wantStale(w)
	b.wantAlive(false, w.Hash, stale.Token.Hash)

	use := &core.UseToken{Caller: b.as(limited)}
	for name, change := range map[string]func(*wrapping.Wrap){
		"too much":     func(w *wrapping.Wrap) { w.Content = make([]byte, wrapping.MaxCubbyholeBytes) },
		"no time":      func(w *wrapping.Wrap) { w.TTL = 0 },
		"for ever":     func(w *wrapping.Wrap) { w.TTL = wrapping.MaxWrapTTL + 1 },
		"no path":      func(w *wrapping.Wrap) { w.Path = "" },
		"no accessor":  func(w *wrapping.Wrap) { w.Accessor = "" },
		"another's ID": func(w *wrapping.Wrap) { w.Hash = b.root },
	} {
		w := b.wrap(use)
		change(w)
		if r := b.apply(w); r.Code != core.Invalid || r.Caller != nil {
			t.Errorf("%s: %+v, want it refused and not charged", name, r)
		}
	}
	if rec, _ := b.m.Lookup(limited, b.at); rec.UsesLeft != 1 {
		t.Errorf("%d uses left, want 1", rec.UsesLeft)
	}
	b.wantCubbyholeCount(0)
}

func TestUnwrapOnce(t *testing.T) {
	b := newFixture(t)
	w := b.wrap(nil)
	b.mustApply(w)
	b.mustApply(&wrapping.Unwrap{Caller: b.as(b.root), Token: w.Hash})
	b.wantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Caller: b.as(b.root), Token: w.Hash})
	b.wantAlive(false, w.Hash)
	b.wantAlive(true, b.root)
	b.wantCubbyholeCount(0)

	// The wrapping token as caller spends its only use, and may repeat the request with its key.
	w = b.wrap(nil)
	b.mustApply(w)
	r := b.mustApply(b.once(1, &wrapping.Unwrap{Caller: b.as(w.Hash), Token: w.Hash}))
	b.wantAlive(false, w.Hash)
	b.wantAnswer(w.Hash, 1, r)
	b.wantRefused(core.Forbidden, "denied", &wrapping.Unwrap{Caller: b.as(w.Hash), Token: w.Hash})
	b.at = b.at.Add(time.Minute)
	b.wantNoAnswer(w.Hash, 1)

	// An ordinary token is not revoked.
	h := b.createToken(b.root, nil)
	b.wantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Caller: b.as(b.root), Token: h})
	b.wantAlive(true, h)
}

// TestUnwrappedIsUsedUp checks that an unwrapped token is audited as used up, with its request, and
// that a refused Wrap leaves no death.
func TestUnwrappedIsUsedUp(t *testing.T) {
	b := newAuditedFixture(t)
	one, two := b.wrap(nil), b.wrap(nil)
	b.mustApply(one)
	b.mustApply(two)
	b.wantRefused(core.NotFound, "", b.wrap(&core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Accessor: "none"}}))
	b.mustApply(b.forRequest("r1", &wrapping.Unwrap{Caller: b.as(b.root), Token: one.Hash}))
	b.mustApply(&wrapping.Unwrap{Caller: b.as(two.Hash), Token: two.Hash})
	if _, got := b.deaths(9); got != "B used up r1, C used up" {
		t.Errorf("deaths: %s", got)
	}
	b.wantCubbyholeCount(0)
}

// TestForgedWrapping checks that a token cannot forge a wrapped response in its own cubbyhole, even
// with the wrapping policy.
func TestForgedWrapping(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.Policies, r.NumUses = []string{policy.Wrapping}, 2 })
	b.writeCubbyhole(h, wrapping.WrappedResponseKey, "sealed")
	b.wantAlive(true, h)
	b.wantWrapped(h, false)
}

// TestRewrap checks that unwrapping and wrapping again are one step.
func TestRewrap(t *testing.T) {
	b := newFixture(t)
	old := b.wrap(nil)
	b.mustApply(old)
	anew := b.wrap(&wrapping.Unwrap{Caller: b.as(b.root), Token: old.Hash})
	b.mustApply(anew)
	b.wantWrapped(old.Hash, false)
	b.wantWrapped(anew.Hash, true)
	late := b.wrap(&wrapping.Unwrap{Caller: b.as(b.root), Token: old.Hash})
	b.wantRefused(core.Invalid, wrapping.NotWrapping, late)
	b.wantWrapped(late.Hash, false)
	b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/ci"})
	b.wantWrapped(anew.Hash, false)
}
