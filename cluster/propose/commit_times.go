package propose

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

// rpc.CallProposeTimed wraps rpc.CallPropose. It tells the leader which commands are traced, and
// the sender how long the commit has taken. Neither the traces nor the times enter the log.
//
//	call    count u16 | count × (length u8 | traceparent) | the argument of CallPropose
//	answer  commit u64 | disk u64, in nanoseconds | the answer of CallPropose
const commitTimesSize = 16

// commitTimes is the leader's part of the time that a batch has taken.
type commitTimes struct {
	leader string
	commit time.Duration
	disk   time.Duration // the part of commit in which the leader's log was being written
}

// SetTracer makes this node add spans to the traced commands that it commits.
func (f *Forwarder) SetTracer(t phase.Tracer) { f.tracer.Store(&t) }

// commit replicates a group on the leader. traces are the traceparents of its traced commands.
func (f *Forwarder) commit(ctx context.Context, g fsm.Group, traces []string) ([]fsm.Result, commitTimes, error) {
	log := f.cfg.Raft.Store()
	start := time.Now()
	writeTimeBefore := log.WriteTime(start)
	rs, err := f.cfg.Proposer.submit(ctx, g)
	end := time.Now()
	times := commitTimes{leader: f.cfg.Raft.ID(), commit: end.Sub(start)}
	writeTime := log.WriteTime(end) - writeTimeBefore
	times.disk = min(max(0, writeTime), times.commit)
	if tracer := f.tracer.Load(); tracer != nil {
		for _, parent := range traces {
			span := (*tracer).Continue(parent, phase.Commit, start)
			span.Child(phase.Disk, start).End(start.Add(times.disk), times.leader)
			span.End(end, times.leader)
		}
	}
	return rs, times, err
}

// callLeader sends a group to a leader on another node, and returns the encoded results.
func (f *Forwarder) callLeader(
	ctx context.Context, t leadership.Target, g fsm.Group, traces []string,
) (results []byte, times commitTimes, err error) {
	size := 2 + len(traces)*traceOverhead + 8 + groupOverhead
	for _, it := range g.Items {
		size += len(it.Body) + itemOverhead
	}
	arg := appendTraces(make([]byte, 0, size), traces)
	plainFrom := len(arg)
	arg = binary.BigEndian.AppendUint64(arg, t.Term)
	arg = fsm.AppendGroup(arg, g)
	return f.timedCalls.call(t, arg, arg[plainFrom:], func(kind byte, arg []byte) ([]byte, error) {
		return f.cfg.RPC.Call(ctx, t.Server, kind, arg)
	})
}

// timedCalls remembers the term of the last leader that refused rpc.CallProposeTimed as an unknown
// call.
type timedCalls struct{ plainTerm atomic.Uint64 }

// call sends a batch to the leader t, as rpc.CallProposeTimed if possible. A leader of an earlier
// release refuses that call without effect, and gets plain calls for the rest of its term. The
// whole time of a plain call counts as the commit.
func (c *timedCalls) call(
	t leadership.Target, timed, plain []byte, send func(kind byte, arg []byte) ([]byte, error),
) (results []byte, times commitTimes, err error) {
	times.leader = string(t.Server.ID)
	if c.plainTerm.Load() != t.Term {
		out, err := send(rpc.CallProposeTimed, timed)
		switch {
		case err != nil && errors.Is(err, rpc.UnknownCall(rpc.CallProposeTimed)):
			c.plainTerm.Store(t.Term)
		case err != nil:
			return nil, times, err
		case len(out) < commitTimesSize:
			return nil, times, errors.New("the leader's answer lacks the times of the commit")
		default:
			times.commit = time.Duration(binary.BigEndian.Uint64(out))
			times.disk = time.Duration(binary.BigEndian.Uint64(out[8:]))
			return out[commitTimesSize:], times, nil
		}
	}
	start := time.Now()
	results, err = send(rpc.CallPropose, plain)
	times.commit = time.Since(start)
	return results, times, err
}

// ServeTimedBatch is the leader's handler for rpc.CallProposeTimed.
func (f *Forwarder) ServeTimedBatch(ctx context.Context, arg []byte) ([]byte, error) {
	traces, plain, ok := cutTraces(arg)
	if !ok {
		return nil, errMalformedBatch
	}
	rs, times, err := f.commitBatch(ctx, plain, traces)
	if err != nil {
		return nil, err
	}
	out := binary.BigEndian.AppendUint64(make([]byte, 0, commitTimesSize), uint64(times.commit))
	out = binary.BigEndian.AppendUint64(out, uint64(times.disk))
	return fsm.AppendResults(out, rs)
}

// traceOverhead is the encoded size of a traceparent.
const traceOverhead = 56

// tracesOf returns the traceparents of the traced proposals.
func tracesOf(batch []*proposal) (traces []string) {
	for _, p := range batch {
		if p.trace != "" {
			traces = append(traces, p.trace)
		}
	}
	return traces
}

func appendTraces(b []byte, traces []string) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(traces)))
	for _, parent := range traces {
		b = append(b, byte(len(parent)))
		b = append(b, parent...)
	}
	return b
}

// cutTraces is the inverse of appendTraces.
func cutTraces(b []byte) (traces []string, rest []byte, ok bool) {
	if len(b) < 2 || binary.BigEndian.Uint16(b) > batchItems {
		return nil, nil, false
	}
	rest = b[2:]
	for range binary.BigEndian.Uint16(b) {
		if len(rest) == 0 || len(rest) <= int(rest[0]) {
			return nil, nil, false
		}
		end := 1 + int(rest[0])
		traces = append(traces, string(rest[1:end]))
		rest = rest[end:]
	}
	return traces, rest, true
}

// account ends the wait for a proposal that began at start, and divides its time among the phases.
func (a proposalResult) account(timeline *phase.Timeline, wait phase.Wait, start time.Time) {
	if a.queued >= phase.Resolution {
		timeline.Record(phase.Queue, start, a.queued)
	}
	if e, ok := errors.AsType[*fsm.Error](a.err); ok && e.Code == fsm.OutcomeUnknown {
		a.times.commit = time.Since(start) // a leader has had the command, and has not answered
	}
	wait.Include(phase.Disk, a.times.leader, a.times.disk)
	wait.Include(phase.Commit, a.times.leader, a.times.commit-a.times.disk)
	wait.For(a.times.leader).End()
}
