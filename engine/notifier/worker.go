package notifier

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// batchSize is the number of concurrent deliveries of a notice, which one log entry records.
	batchSize = 16
	// maxRound ends a round with a large backlog, so that more urgent expiries are found.
	maxRound = time.Minute
	// scanShare is the ratio of the pause after a search to its duration. It keeps a large, idle
	// cluster idle.
	scanShare = 500
	// The longest pauses after a search and after failures, in intervals: one and five minutes.
	maxScanPause = 12
	maxBackoff   = 60
)

var errFull = fmt.Errorf("%d announced deadlines have not passed yet, so further notices wait: "+
	"narrow the filter or shorten before", fsm.MaxSentExpiries)

// worker serves one notice in rounds. While busy is set, its fields belong to the round.
type worker struct {
	cfg    *Config
	sender *webhook.Sender
	busy   atomic.Bool

	notice       fsm.NoticeState
	failures     map[fsm.Expiry]int // failed attempts of the due expiries
	failedRounds int                // consecutive rounds with errors and without a delivery
	nextRound    time.Time
}

// serves reports whether n has the configuration that the worker uses. The version alone would miss
// a notice that was deleted and created again.
func (w *worker) serves(n *fsm.NoticeState) bool {
	own := &w.notice
	return n.Version == own.Version && n.Filter == own.Filter && n.Before == own.Before &&
		n.Certificates == own.Certificates && bytes.Equal(n.Receiver, own.Receiver)
}

func (w *worker) now() token.Instant { return token.InstantOf(w.cfg.Now()) }

// runRound announces the due expiries and schedules the next round.
func (w *worker) runRound(ctx context.Context, name string) {
	n, exists := w.cfg.notices().Get(name)
	if !exists {
		return
	}
	if !w.serves(&n) {
		w.failedRounds = 0
	}
	w.notice = n
	// One interval of slack covers a log whose time is slightly behind the clock.
	passed := n.Certificates.TimeOfDeadlines(engine.CalendarOf(w.cfg.Store), w.now()).Add(-w.cfg.Interval)
	for w.notice.HasPassed(passed) {
		if room := w.notice.Room(); !w.record(ctx, nil, w.notice.LastError) || w.notice.Room() == room {
			break
		}
	}
	begin := time.Now()
	due, err := w.findDue()
	w.nextRound = begin.Add(min(time.Since(begin)*scanShare, maxScanPause*w.cfg.Interval))
	if err == nil && len(due) > 0 {
		err = w.announce(ctx, due)
	}
	if err == nil || w.notice.Sent > n.Sent {
		w.failedRounds = 0
	}
	if err != nil && ctx.Err() == nil {
		w.cfg.Log("failed to send expiry notices", "notice", name, "error", err)
		w.backOff(err)
	}
	// Only a delivery clears an error. A deadline that has passed unannounced must not.
	if text := errorText(err); text != w.notice.LastError && (err != nil || w.notice.Sent > n.Sent) {
		w.record(ctx, nil, text)
	}
}

// backOff delays the next round exponentially, or as the receiver has asked.
func (w *worker) backOff(err error) {
	delay := w.cfg.Interval / 2 << min(w.failedRounds, 10)
	if later := new(engine.RetryLater); errors.As(err, &later) {
		delay = max(delay, later.Wait)
	}
	if retry := time.Now().Add(min(delay, maxBackoff*w.cfg.Interval)); retry.After(w.nextRound) {
		w.nextRound = retry
	}
	w.failedRounds++
}

// findDue returns the due expiries. Those with the fewest failures come first, so that tokens that
// the receiver always refuses cannot block the others.
func (w *worker) findDue() ([]fsm.Expiry, error) {
	due, err := w.dueInState()
	decisions, _ := w.recentDecisions()
	due = append(due, decisions...)
	old := w.failures
	w.failures = map[fsm.Expiry]int{}
	for _, e := range due {
		if old[e] > 0 {
			w.failures[e] = old[e]
		}
	}
	slices.SortStableFunc(due, func(a, b fsm.Expiry) int { return cmp.Compare(w.failures[a], w.failures[b]) })
	return due, err
}

func (w *worker) dueInState() ([]fsm.Expiry, error) {
	var next token.Instant
	w.cfg.Store.View(func(m *fsm.Machine) { next = m.NextExpiry(&w.notice.Notice) })
	if next == 0 || next > w.now().Add(w.notice.Before) {
		return nil, nil
	}
	state, err := w.cfg.Store.Freeze()
	if err != nil {
		return nil, err
	}
	return state.DueExpiries(&w.notice, w.now())
}

// announce delivers and records batches until one fails completely, or the receiver asks for a
// delay. It returns the last error.
func (w *worker) announce(ctx context.Context, due []fsm.Expiry) (failure error) {
	receiver, err := webhook.OpenReceiver(w.cfg.Sealer, w.notice.Name, w.notice.Receiver)
	if err != nil {
		return err
	}
	if room := w.notice.Room(); len(due) > room {
		due, failure = due[:room], errFull
	}
	begin := time.Now()
	for batch := range slices.Chunk(due, batchSize) {
		sent, err := w.deliver(ctx, receiver, w.prepare(batch))
		failure = cmp.Or(err, failure)
		if len(sent) > 0 && !w.record(ctx, sent, errorText(failure)) {
			break
		}
		if len(sent) == 0 && err != nil || errors.As(err, new(*engine.RetryLater)) || time.Since(begin) > maxRound {
			break
		}
	}
	return failure
}

// record replicates the result of deliveries. It keeps trying, because unrecorded deliveries would
// be repeated. It returns false if the leadership has ended or the notice has changed.
func (w *worker) record(ctx context.Context, sent []fsm.Expiry, lastError string) bool {
	for ; ctx.Err() == nil; w.cfg.waitForTick(ctx) {
		r, err := w.cfg.Store.Propose(ctx, &fsm.RecordNotices{Name: w.notice.Name, Sent: sent, Error: lastError})
		if err != nil || w.cfg.Store.WaitIndex(ctx, r.Index) != nil {
			continue
		}
		n, _ := w.cfg.notices().Get(w.notice.Name)
		if r.Code != 0 || !w.serves(&n) {
			return false
		}
		w.notice = n
		return true
	}
	return false
}

// errorText returns the form of err that the state can hold.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), fsm.MaxNoticeError)], "")
}
