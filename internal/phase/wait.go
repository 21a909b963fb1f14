package phase

import (
	"context"
	"slices"
	"time"
)

// origin lets a wait read only the monotonic clock, at half the cost of time.Now.
var origin = time.Now()

// Wait is a wait in progress. The zero value records nothing.
type Wait struct {
	timeline *Timeline
	kind     Kind
	subject  string
	start    time.Duration // since origin
	before   time.Duration // Timeline.total at the start
	span     Span          // nil unless it is traced
}

// Begin starts a wait of the request that ctx belongs to.
func Begin(ctx context.Context, kind Kind) Wait { return Of(ctx).Begin(kind) }

// Turn is a request's use of a processor. End neither waits nor uses the Timeline.
type Turn interface{ End() }

// EndAtNextWait makes the next wait end a turn. t may be nil.
func (t *Timeline) EndAtNextWait(turn Turn) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.turn = turn
	}
}

// Sleep waits for d, and returns false if ctx has ended first.
func Sleep(ctx context.Context, kind Kind, d time.Duration) bool {
	defer Begin(ctx, kind).End()
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Begin starts a wait. t may be nil.
func (t *Timeline) Begin(kind Kind) Wait {
	if t == nil {
		return Wait{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	w := Wait{timeline: t, kind: kind, start: time.Since(origin), before: t.total}
	if t.turn != nil {
		t.turn.End()
		t.turn = nil
	}
	t.open[kind] = w.start
	if kind == Outside {
		w.subject = t.mount
	}
	if t.span != nil {
		w.span = t.startSpan(kind, time.Now())
	}
	return w
}

// For names the subject of the wait, such as an audit device or a node.
func (w Wait) For(subject string) Wait {
	w.subject = subject
	return w
}

// Include counts a part of the wait for another phase. The node that has measured the part makes its span.
func (w Wait) Include(kind Kind, subject string, took time.Duration) {
	if t := w.timeline; t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.add(kind, subject, took)
	}
}

// TraceParent returns the W3C traceparent under which another node can add spans to the wait, or "".
func (w Wait) TraceParent() string {
	if w.span == nil {
		return ""
	}
	return w.span.TraceParent()
}

// End ends the wait. It must be called exactly once.
func (w Wait) End() {
	t := w.timeline
	if t == nil {
		return
	}
	if w.span != nil {
		w.span.End(time.Now(), w.subject)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[w.kind] = 0
	t.add(w.kind, w.subject, time.Since(origin)-w.start-(t.total-w.before))
}

// Waiting returns the innermost wait in progress, if it has lasted at least that long.
func (t *Timeline) Waiting(atLeast time.Duration) (share Share, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	start := slices.Max(t.open[:])
	kind, took := Kind(slices.Index(t.open[:], start)), time.Since(origin)-start
	if start == 0 || took < atLeast {
		return Share{}, false
	}
	share = Share{Phase: kind.String(), Millis: took.Milliseconds()}
	if kind == Outside {
		share.Subject = t.mount
	}
	return share, true
}
