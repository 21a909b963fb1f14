package wrapping_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func TestWrapIsOneStep(t *testing.T) {
	b := fsmtest.NewFixture(t)
	create := b.CreateCommand(b.Root, nil)
	w := b.Wrap(create)
	r := b.MustApply(w)
	if r.Token == nil || r.Token.Hash != create.Token.Hash {
		t.Errorf("the result is %+v, want that of the command inside", r)
	}
	b.WantAlive(true, create.Token.Hash, w.Hash)
	b.WantWrapped(w.Hash, true)
	b.WantWrapped(create.Token.Hash, false)
	rec, _ := b.M.Lookup(w.Hash, b.At)
	if !rec.Orphan() || rec.NumUses != 1 || rec.TTL != time.Minute || rec.ExplicitMax != time.Minute || rec.Renewable || rec.Path != "auth/ci/login" || !core.IsWrapping(&rec) {
		t.Errorf("the wrapping token is %+v", rec)
	}
	b.At = b.At.Add(time.Minute)
	b.WantWrapped(w.Hash, false)
}

// TestFailedWrapHasNoEffect checks that a refused or stale command leaves no wrapping token, and
// that an invalid Wrap neither applies nor charges its command.
func TestFailedWrapHasNoEffect(t *testing.T) {
	b := fsmtest.NewFixture(t)
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 2 })
	w := b.Wrap(b.CreateCommand(limited, nil))
	if r := b.Apply(w); r.Code != core.Invalid || r.Caller == nil || r.Caller.UsesLeft != 1 {
		t.Errorf("a child of a use-limited token: %+v, want it refused and charged", r)
	}
	b.WantAlive(false, w.Hash)

	stale := b.CreateCommand(b.Root, nil)
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: policy.Default, Text: "new"}})
	w = b.Wrap(stale) // its answer may say that the policy does not exist
	b.WantStale(w)
	b.WantAlive(false, w.Hash, stale.Token.Hash)

	use := &core.UseToken{Caller: b.As(limited)}
	for name, change := range map[string]func(*wrapping.Wrap){
		"too much":     func(w *wrapping.Wrap) { w.Content = make([]byte, wrapping.MaxCubbyholeBytes) },
		"no time":      func(w *wrapping.Wrap) { w.TTL = 0 },
		"for ever":     func(w *wrapping.Wrap) { w.TTL = wrapping.MaxWrapTTL + 1 },
		"no path":      func(w *wrapping.Wrap) { w.Path = "" },
		"no accessor":  func(w *wrapping.Wrap) { w.Accessor = "" },
		"another's ID": func(w *wrapping.Wrap) { w.Hash = b.Root },
	} {
		w := b.Wrap(use)
		change(w)
		if r := b.Apply(w); r.Code != core.Invalid || r.Caller != nil {
			t.Errorf("%s: %+v, want it refused and not charged", name, r)
		}
	}
	if rec, _ := b.M.Lookup(limited, b.At); rec.UsesLeft != 1 {
		t.Errorf("%d uses left, want 1", rec.UsesLeft)
	}
	b.WantCubbyholeCount(0)
}

func TestUnwrapOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	w := b.Wrap(nil)
	b.MustApply(w)
	b.MustApply(&wrapping.Unwrap{Caller: b.As(b.Root), Token: w.Hash})
	b.WantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Caller: b.As(b.Root), Token: w.Hash})
	b.WantAlive(false, w.Hash)
	b.WantAlive(true, b.Root)
	b.WantCubbyholeCount(0)

	// The wrapping token as caller spends its only use, and may repeat the request with its key.
	w = b.Wrap(nil)
	b.MustApply(w)
	r := b.MustApply(b.Once(1, &wrapping.Unwrap{Caller: b.As(w.Hash), Token: w.Hash}))
	b.WantAlive(false, w.Hash)
	b.WantAnswer(w.Hash, 1, r)
	b.WantRefused(core.Forbidden, "denied", &wrapping.Unwrap{Caller: b.As(w.Hash), Token: w.Hash})
	b.At = b.At.Add(time.Minute)
	b.WantNoAnswer(w.Hash, 1)

	// An ordinary token is not revoked.
	h := b.CreateToken(b.Root, nil)
	b.WantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Caller: b.As(b.Root), Token: h})
	b.WantAlive(true, h)
}

// TestUnwrappedIsUsedUp checks that an unwrapped token is audited as used up, with its request, and
// that a refused Wrap leaves no death.
func TestUnwrappedIsUsedUp(t *testing.T) {
	b := fsmtest.NewAuditedFixture(t)
	one, two := b.Wrap(nil), b.Wrap(nil)
	b.MustApply(one)
	b.MustApply(two)
	b.WantRefused(core.NotFound, "", b.Wrap(&core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Accessor: "none"}}))
	b.MustApply(b.ForRequest("r1", &wrapping.Unwrap{Caller: b.As(b.Root), Token: one.Hash}))
	b.MustApply(&wrapping.Unwrap{Caller: b.As(two.Hash), Token: two.Hash})
	if _, got := b.Deaths(9); got != "B used up r1, C used up" {
		t.Errorf("deaths: %s", got)
	}
	b.WantCubbyholeCount(0)
}

// TestForgedWrapping checks that a token cannot forge a wrapped response in its own cubbyhole, even
// with the wrapping policy.
func TestForgedWrapping(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.Policies, r.NumUses = []string{policy.Wrapping}, 2 })
	b.WriteCubbyhole(h, wrapping.WrappedResponseKey, "sealed")
	b.WantAlive(true, h)
	b.WantWrapped(h, false)
}

// TestRewrap checks that unwrapping and wrapping again are one step.
func TestRewrap(t *testing.T) {
	b := fsmtest.NewFixture(t)
	old := b.Wrap(nil)
	b.MustApply(old)
	anew := b.Wrap(&wrapping.Unwrap{Caller: b.As(b.Root), Token: old.Hash})
	b.MustApply(anew)
	b.WantWrapped(old.Hash, false)
	b.WantWrapped(anew.Hash, true)
	late := b.Wrap(&wrapping.Unwrap{Caller: b.As(b.Root), Token: old.Hash})
	b.WantRefused(core.Invalid, wrapping.NotWrapping, late)
	b.WantWrapped(late.Hash, false)
	b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"})
	b.WantWrapped(anew.Hash, false)
}
