package searchapi

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/httpapi/apierror"
)

const (
	// summaryInterval is the shortest time between two summaries.
	summaryInterval = 400 * time.Millisecond
	// summaryPausePerStream delays summaries that are not urgent, so that a node writes about 50 of
	// them a second however many streams it has.
	summaryPausePerStream = 20 * time.Millisecond
)

// summaryFeed summarizes the events once for all streams with summary=true. Its goroutine runs only
// while it has subscribers.
type summaryFeed struct {
	buffer *event.Buffer

	mu          sync.Mutex
	subscribers int
	latest      *summaryFrame
	stop        func() // ends the goroutine and waits for it
}

// summaryFrame is the encoded summary of the events after one position and up to another.
type summaryFrame struct {
	after, head event.Position
	data        []byte
	superseded  chan struct{} // closed when the feed has a later frame
}

func (f *summaryFeed) subscribe() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.subscribers++; f.subscribers > 1 {
		return
	}
	head, _ := f.buffer.Head()
	first := &summaryFrame{after: head, head: head, superseded: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f.publishSummaries(ctx, first) })
	f.latest, f.stop = first, func() { cancel(); running.Wait() }
}

func (f *summaryFeed) unsubscribe() {
	f.mu.Lock()
	f.subscribers--
	last, stop := f.subscribers == 0, f.stop
	f.mu.Unlock()
	if last {
		stop()
	}
}

func (f *summaryFeed) current() (latest *summaryFrame, subscribers int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest, f.subscribers
}

// publishSummaries collects events at every tick, because the buffer of a busy node holds only the
// last seconds. It publishes them when they are due.
func (f *summaryFeed) publishSummaries(ctx context.Context, previous *summaryFrame) {
	tick := time.NewTicker(summaryInterval)
	defer tick.Stop()
	pending, position, published := event.NewSummary(), previous.head, time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		head, _ := f.buffer.Head()
		f.buffer.Summarize(pending, position, head)
		position = head
		_, streams := f.current()
		if pending.Urgent() ||
			len(pending.Counts) > 0 && time.Since(published) >= time.Duration(streams)*summaryPausePerStream {
			previous = f.publish(previous, head, f.encode(pending))
			pending, published = event.NewSummary(), time.Now()
		}
	}
}

func (f *summaryFeed) publish(previous *summaryFrame, head event.Position, data []byte) *summaryFrame {
	next := &summaryFrame{after: previous.head, head: head, data: data, superseded: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest == previous { // otherwise a new goroutine has replaced the caller
		f.latest = next
	}
	close(previous.superseded)
	return next
}

func (f *summaryFeed) encode(s *event.Summary) []byte {
	_, streams := f.current()
	data, _ := json.Marshal(struct { // texts and numbers cannot fail
		Type string `json:"type"`
		*event.Summary
		Streams int `json:"streams"`
	}{"summary", s, streams})
	return data
}

// followSummaries sends summaries until an error occurs. The first one covers the events since the
// client's position, and may be empty.
func (st *eventStream) followSummaries(ctx context.Context) error {
	feed := &st.server.summaries
	feed.subscribe()
	defer feed.unsubscribe()
	frame, _ := feed.current()
	head, _ := st.server.buffer.Head()
	err := st.sendSummary(st.summarizeUpTo(head), head)
	for err == nil {
		select {
		case <-ctx.Done():
			return errStreamClosed
		case <-time.After(engine.UntilTick(st.query.heartbeat)):
			err = st.sendSummaryHeartbeat(ctx)
		case <-frame.superseded:
			frame, _ = feed.current()
			err = st.sendFrame(frame)
		}
	}
	return err
}

// sendFrame sends a shared frame. A stream that is new or has fallen behind gets a summary of its
// own instead, so that it counts every event once.
func (st *eventStream) sendFrame(frame *summaryFrame) error {
	switch {
	case frame.after == st.position:
		return st.sendSummary(frame.data, frame.head)
	case frame.head.Index <= st.position.Index:
		return nil
	}
	return st.sendSummary(st.summarizeUpTo(frame.head), frame.head)
}

func (st *eventStream) summarizeUpTo(head event.Position) []byte {
	s := event.NewSummary()
	st.server.buffer.Summarize(s, st.position, head)
	return st.server.summaries.encode(s)
}

func (st *eventStream) sendSummary(data []byte, head event.Position) error {
	if err := st.rq.Gatekeeper().Readmit(&st.server.route); err != nil {
		return err
	}
	st.position = head
	st.writeFrame(head.String(), "summary", data)
	return st.out.Flush()
}

// sendSummaryHeartbeat sends an empty summary, which shows that the node has a quorum.
func (st *eventStream) sendSummaryHeartbeat(ctx context.Context) error {
	if err := st.rq.Node.Barrier(ctx); err != nil {
		return apierror.AsUnavailable(err)
	}
	return st.sendSummary(st.summarizeUpTo(st.position), st.position)
}
