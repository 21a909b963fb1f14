package phase

import (
	"context"
	"sync"
	"time"
)

// Resolution is the shortest time of a phase that is worth a report.
const Resolution = time.Millisecond

// maxSpans bounds the spans of a request that waits in a loop.
const maxSpans = 64

// Timeline holds the phases of one request. It is safe for concurrent use, and may outlive the request.
//
// It is also the context of the request's work: it has the values of the client's context, and never ends. A
// request thus needs one allocation for both.
type Timeline struct {
	client context.Context
	span   Span // nil unless the request is traced

	mu       sync.Mutex
	spent    [Count]time.Duration
	total    time.Duration        // the sum of spent
	open     [Count]time.Duration // the start of each wait in progress, since origin; 0 without one
	subjects *[Count]subject
	mount    string
	spans    int
	turn     Turn // may be nil
}

// subject is the party of the longest wait in a phase.
type subject struct {
	name string
	took time.Duration
}

// NewTimeline starts the timeline of a request. client ends when the client leaves.
func NewTimeline(client context.Context) *Timeline { return &Timeline{client: client} }

// timelineKey is the context key of the Timeline.
type timelineKey struct{}

// Of returns the timeline of the request that ctx belongs to, or nil.
func Of(ctx context.Context) *Timeline {
	t, _ := ctx.Value(timelineKey{}).(*Timeline)
	return t
}

// Deadline implements context.Context.
func (*Timeline) Deadline() (deadline time.Time, ok bool) { return time.Time{}, false }

// Done implements context.Context.
func (*Timeline) Done() <-chan struct{} { return nil }

// Err implements context.Context.
func (*Timeline) Err() error { return nil }

// Value implements context.Context.
func (t *Timeline) Value(key any) any {
	if key == (timelineKey{}) {
		return t
	}
	return t.client.Value(key)
}

// ClientContext returns a context with this timeline that ends when the client leaves.
func (t *Timeline) ClientContext() context.Context { return clientContext{t} }

type clientContext struct{ *Timeline }

func (c clientContext) Deadline() (time.Time, bool) { return c.client.Deadline() }
func (c clientContext) Done() <-chan struct{}       { return c.client.Done() }
func (c clientContext) Err() error                  { return c.client.Err() }

// Withdrawable returns a context with this timeline for a write that need not be sent once its client has left.
func (t *Timeline) Withdrawable() context.Context { return withdrawable{t} }

type withdrawable struct{ *Timeline }

// withdrawerKey is the context key of the client that may withdraw a write.
type withdrawerKey struct{}

func (w withdrawable) Value(key any) any {
	if key == (withdrawerKey{}) {
		return w.client
	}
	return w.Timeline.Value(key)
}

// Withdrawer returns a context that ends when the client leaves, or nil unless ctx is from Withdrawable.
func Withdrawer(ctx context.Context) context.Context {
	client, _ := ctx.Value(withdrawerKey{}).(context.Context)
	return client
}

// Trace makes the waits children of a span. It must precede them.
func (t *Timeline) Trace(request Span) { t.span = request }

// SetMount names the mount whose outside system the following waits are for. t may be nil.
func (t *Timeline) SetMount(path string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mount = path
}

// Record adds a wait that is over. t may be nil.
func (t *Timeline) Record(kind Kind, start time.Time, took time.Duration) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(kind, "", took)
	if span := t.startSpan(kind, start); span != nil {
		span.End(start.Add(took), "")
	}
}

// add counts time for a phase. t.mu is held.
func (t *Timeline) add(kind Kind, name string, took time.Duration) {
	if took <= 0 {
		return
	}
	t.spent[kind] += took
	t.total += took
	if name == "" || took < SubjectTime {
		return
	}
	if t.subjects == nil {
		t.subjects = new([Count]subject)
	}
	if took > t.subjects[kind].took {
		t.subjects[kind] = subject{name, took}
	}
}

// SubjectTime is the shortest wait whose subject is kept. It spares ordinary writes an allocation.
const SubjectTime = 20 * time.Millisecond

// startSpan returns nil unless the wait is traced. t.mu is held.
func (t *Timeline) startSpan(kind Kind, start time.Time) Span {
	if t.span == nil || t.spans == maxSpans {
		return nil
	}
	t.spans++
	return t.span.Child(kind, start)
}

// Split returns the time of each phase, for a request that has taken total.
func (t *Timeline) Split(total time.Duration) [Count]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	spent := t.spent
	spent[Work] = max(0, total-t.total)
	return spent
}

// subjectOf returns the subject of the longest wait in a phase, or "".
func (t *Timeline) subjectOf(kind Kind) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.subjects == nil {
		return ""
	}
	return t.subjects[kind].name
}
