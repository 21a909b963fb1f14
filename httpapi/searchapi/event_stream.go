package searchapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// A stream occupies no request slot, so these bound their number: a node has one place for each
	// memoryPerStream of its memory.
	memoryPerStream = 256 << 10
	minStreams      = 1024
	// streamBuffer is the size of a stream's write buffer.
	streamBuffer = 32 << 10

	// A stream pauses after each write, so that a busy node sends many events with one system call.
	// The pause grows with the number of streams.
	minStreamPause = 5 * time.Millisecond
	maxStreamPause = 100 * time.Millisecond
	pausePerStream = time.Millisecond
)

var errStreamClosed = apierror.New(http.StatusServiceUnavailable,
	"this node is closing the stream: resume at any node")

// streamPlaces returns the number of places on a node with that memory.
func streamPlaces(memory int64) int { return max(int(memory/memoryPerStream), minStreams) }

// eventStream sends server-sent events to one client.
type eventStream struct {
	server   *eventServer
	rq       *request.Context
	query    *eventQuery
	share    limit.Share
	weight   int
	position event.Position // all events up to it were sent
	out      *bufio.Writer  // keeps the first error for Flush
}

// openStream refuses a stream that cannot begin, while the response can still have a status.
func (s *eventServer) openStream(rq *request.Context, q *eventQuery) (*wire.Response, error) {
	if rq.Input.WrapTTL > 0 || rq.Idempotency != nil {
		return nil, apierror.BadRequest("a stream cannot be wrapped or have an Idempotency-Key: use follow=false")
	}
	st := &eventStream{server: s, rq: rq, query: q, share: rq.Pacer().Share(), weight: rq.Pacer().Weight()}
	st.share.Sudo = rq.Auth.Decision.Root // every caller has sudo here
	if err := st.enter(); err != nil {
		return nil, err
	}
	s.places.Leave(st.share, st.weight) // a later refusal of the response would not free the place
	st.position, _ = s.buffer.Head()
	if q.after != nil {
		if _, err := s.buffer.Next(*q.after, st.position); err != nil && !q.summary {
			return nil, eventsGone(err)
		}
		st.position = *q.after
	}
	headers := map[string]string{"Content-Type": "text/event-stream", "X-Accel-Buffering": "no"}
	return &wire.Response{Stream: &wire.Stream{Headers: headers, Write: st.write}}, nil
}

// enter takes the places of the stream.
func (st *eventStream) enter() error {
	err := st.server.places.Enter(st.share, st.weight)
	if errors.Is(err, limit.ErrShareFull) {
		return apierror.New(http.StatusTooManyRequests, fmt.Sprintf("this token and those of the same holder have "+
			"their share of the event streams on this node, which is half of its %d places or less: end some, "+
			"or use follow=false", st.server.capacity))
	} else if err != nil {
		return apierror.New(http.StatusServiceUnavailable,
			fmt.Sprintf("this node has %d event streams: use another node, or follow=false", st.server.capacity))
	}
	return nil
}

// write runs the stream and tells the client why it has ended. It returns no error, because a
// client that disconnects is the normal end.
func (st *eventStream) write(w io.Writer) error {
	ctx, cancel := context.WithCancel(st.rq.Input.HTTP.Context())
	defer cancel()
	defer context.AfterFunc(st.server.buffer.Context(), cancel)()
	defer st.rq.Input.OfferConnection(cancel)()
	st.out = bufio.NewWriterSize(w, streamBuffer)
	end := apierror.From(st.run(ctx))
	st.writeControl("", "error", map[string]any{"status": end.Status, "error": end.Error()})
	st.out.Flush()
	return nil
}

// run returns the reason for which the stream ends.
func (st *eventStream) run(ctx context.Context) error {
	if err := st.enter(); err != nil {
		return err
	}
	defer st.server.places.Leave(st.share, st.weight)
	if st.query.summary {
		return st.followSummaries(ctx)
	}
	st.writeReady()
	return st.follow(ctx)
}

func (st *eventStream) writeReady() {
	if st.query.last == 0 {
		st.writeProgress(st.position.String(), "ready")
		return
	}
	st.writeProgress("", "ready") // resuming from an ID would skip the recent events
	st.writeEvents(st.server.recent(st.query, st.position, st.query.last))
}

// follow sends events and heartbeats until an error occurs.
func (st *eventStream) follow(ctx context.Context) error {
	// The heartbeats of all streams are aligned, so they share their read barriers.
	heartbeat := time.NewTimer(engine.UntilTick(st.query.heartbeat))
	defer heartbeat.Stop()
	for barrierPassed := false; ; {
		head, changed := st.server.buffer.Head()
		if err := st.writeUpTo(head); err != nil {
			return err
		}
		if barrierPassed {
			st.writeProgress(head.String(), "heartbeat")
		}
		if err := st.out.Flush(); err != nil {
			return err
		}
		time.Sleep(min(minStreamPause+time.Duration(st.server.places.Taken())*pausePerStream, maxStreamPause))
		select {
		case <-ctx.Done():
			return errStreamClosed
		case <-changed:
			barrierPassed = false
		case <-heartbeat.C:
			if err := st.rq.Node.Barrier(ctx); err != nil {
				return apierror.AsUnavailable(err)
			}
			barrierPassed = true
			heartbeat.Reset(engine.UntilTick(st.query.heartbeat))
		}
	}
}

// writeUpTo writes the events up to head. The authorization sees a state at or after head, so the
// caller receives no event from after the loss of its permission.
func (st *eventStream) writeUpTo(head event.Position) error {
	if err := st.rq.Gatekeeper().Readmit(&st.server.route); err != nil {
		return err
	}
	for st.position != head {
		found, next, err := st.server.following(st.query, st.position, head)
		if err != nil {
			return err
		}
		st.writeEvents(found)
		st.position = next
	}
	return nil
}

func (st *eventStream) writeEvents(ms []*event.Message) {
	for _, m := range ms {
		id, data := m.Encoded()
		st.writeFrame(id, string(m.Event.Type), data)
	}
}

func (st *eventStream) writeProgress(id, typ string) {
	st.writeControl(id, typ, map[string]any{"index": st.position.Index, "time": st.rq.Node.RealNow()})
}

// writeControl writes a message about the stream itself.
func (st *eventStream) writeControl(id, typ string, fields map[string]any) {
	fields["type"] = typ
	data, _ := json.Marshal(fields) // texts, numbers and the current time cannot fail
	st.writeFrame(id, typ, data)
}

// writeFrame writes one server-sent event. data has no line break.
func (st *eventStream) writeFrame(id, typ string, data []byte) {
	b := st.out.AvailableBuffer()
	if id != "" {
		b = append(append(append(b, "id: "...), id...), '\n')
	}
	st.out.Write(append(append(append(b, "event: "...), typ...), "\ndata: "...))
	st.out.Write(data)
	st.out.WriteString("\n\n")
}
