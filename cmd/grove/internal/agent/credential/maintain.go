package credential

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	// longestCheckInterval leaves time to replace a dead credential within 30 seconds.
	longestCheckInterval = 25 * time.Second
	checkTimeout         = 5 * time.Second
	// refusedCheckInterval applies if a policy or a lock forbids the check of a lease.
	refusedCheckInterval = 5 * time.Minute
	// checkSpacing stretches the interval of a large cache, so that its checks add up to a constant rate.
	checkSpacing = 10 * time.Millisecond
	// outagePause holds a worker after a retry has failed, so that an outage causes no flood of retries.
	outagePause = 500 * time.Millisecond
)

// timers is the state of the renewals and checks of an entry.
type timers struct {
	lifeTimer, checkTimer *time.Timer

	renewing, checking bool      // a job is waiting or running
	renewalFailed      bool      // the last renewal met an outage
	suspected          bool      // the server has called the token invalid since the last check
	suspicionChecked   time.Time // the last check that had this reason
}

// followWallClock corrects the timers, which stand still while the machine is suspended.
func (s *Store) followWallClock() {
	for keepalive.Pause(s.ctx, keepalive.ClockInterval) {
		s.mu.Lock()
		for e := range s.entries {
			s.schedule(e)
		}
		s.mu.Unlock()
	}
}

func (s *Store) startTimers(e *Entry) {
	s.schedule(e)
	s.scheduleCheck(e, s.checkInterval(e))
}

func (s *Store) maintains(e *Entry) bool { return s.ctx.Err() == nil && e.ended.Err() == nil }

// schedule takes the step of a lifetime that is due, or sets the timer for it. The caller holds s.mu.
func (s *Store) schedule(e *Entry) {
	if s.applyClock(e); !s.maintains(e) || e.renewing || e.Life.End.IsZero() {
		return
	}
	if step := e.nextStep(); step > 0 || !e.Life.Renewable {
		e.lifeTimer.Reset(step)
		return
	}
	key := queueKey{e.Key.Source, renewalJob, e.mount()}
	if e.renewalFailed {
		key.kind = retryJob
	}
	e.renewing = true
	s.enqueue(key, job{e.Life.End, func() {
		ctx, cancel := s.contextOf(e)
		defer cancel()
		s.renewIfDue(ctx, e)
		s.mu.Lock()
		failedAgain := key.kind == retryJob && e.renewalFailed && s.maintains(e)
		e.renewing = false
		s.schedule(e)
		s.mu.Unlock()
		if failedAgain {
			keepalive.Pause(s.ctx, outagePause)
		}
	}})
}

// contextOf returns a context that ends with the entry or the store.
func (s *Store) contextOf(e *Entry) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(e.ended)
	stop := context.AfterFunc(s.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// nextStep returns the time until the lifetime needs attention.
func (e *Entry) nextStep() time.Duration {
	switch {
	case e.Life.End.IsZero():
		return keepalive.ClockInterval
	case e.Life.Renewable:
		return keepalive.Until(e.Life.NextRenewal())
	case e.due.Err() == nil:
		return keepalive.Until(e.Life.Replacement())
	}
	return keepalive.Until(e.Life.End)
}

// applyClock makes an entry due or ends it if its time has come. Only the answer to a renewal ends a
// renewable entry. The caller holds s.mu.
func (s *Store) applyClock(e *Entry) {
	if e.Replaced && e.Key.Source == Login && e.Life.Renewable && !s.hasDependents(e) {
		e.Life.Renewable = false
		s.markUnsaved(e)
	}
	switch life := &e.Life; {
	case e.ended.Err() != nil:
		return
	case e.Replaced && !life.Renewable && life.End.IsZero() && !s.hasDependents(e):
		s.remove(e, errReleased)
	case life.Renewable || life.End.IsZero():
		return
	case keepalive.Until(life.End) <= 0:
		s.remove(e, keepalive.ErrEnded)
	case e.due.Err() == nil && keepalive.Until(life.Replacement()) <= 0:
		e.markDue(keepalive.ErrExpiring)
	default:
		return
	}
	s.propagate()
}

func (s *Store) hasDependents(token *Entry) bool {
	for e := range s.index[label{hasRequester, token.ownToken()}] {
		if e.hasOwner() {
			return true
		}
	}
	return false
}

func (s *Store) renewIfDue(ctx context.Context, e *Entry) {
	s.mu.Lock()
	s.applyClock(e)
	life := e.Life
	s.mu.Unlock()
	if e.ended.Err() != nil || !life.Renewable || keepalive.Until(life.NextRenewal()) > 0 {
		return
	}
	err := life.Renew(ctx, s.clientOf(e), e.Secret)
	switch {
	case ctx.Err() != nil:
		return
	case errors.Is(err, keepalive.ErrEnded):
		s.endByServer(e, err)
		return
	case err != nil && s.mayWarn(e):
		s.cfg.Log.Warn("cannot renew a credential", "path", e.Path, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	life.Renewable = life.Renewable && e.Life.Renewable // it may have been retired meanwhile
	e.Life = life
	e.renewalFailed = err != nil && !keepalive.IsRefusal(err)
	if err == nil {
		e.verified = true
		s.markUnsaved(e)
	}
	if life.IsRefused() {
		e.markDue(keepalive.ErrExpiring)
		s.propagate()
	}
}

// mayWarn lets the cache log one failed renewal a second.
func (s *Store) mayWarn(e *Entry) bool {
	if e.Key.Source != Listener {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.warned) < time.Second {
		return false
	}
	s.warned = time.Now()
	return true
}

// authority returns the token that renews and checks the entry.
func (e *Entry) authority() string {
	if token := e.ownToken(); token != "" {
		return token
	}
	return e.Token
}

// endByServer ends an entry, and also its token if the server has called that invalid.
func (s *Store) endByServer(e *Entry, reason error) {
	s.cfg.Log.Warn("a credential has ended", "path", e.Path, "reason", reason)
	dead := []*Entry{e}
	if keepalive.Says(reason, keepalive.InvalidToken) {
		dead = append(dead, s.WithToken(e.authority())...)
	}
	s.End(reason, dead...)
}

// scheduleCheck sets the time of the next check. A suspected token gets one a second, whatever the pause.
// The caller holds s.mu.
func (s *Store) scheduleCheck(e *Entry, pause time.Duration) {
	if e.suspected {
		pause = time.Second - min(time.Since(e.suspicionChecked), time.Second)
	}
	if s.maintains(e) && !e.checking {
		e.checkTimer.Reset(pause)
	}
}

func (s *Store) enqueueCheck(e *Entry) {
	if s.maintains(e) && !e.checking {
		e.checking = true
		s.enqueue(queueKey{source: e.Key.Source, kind: checkJob}, job{time.Now(), func() { s.runCheck(e) }})
	}
}

// runCheck checks an entry unless that is metered and not suspected, and schedules the next check.
func (s *Store) runCheck(e *Entry) {
	s.mu.Lock()
	check, timeout := s.Confirm, min(max(e.nextStep(), time.Second), checkTimeout)
	if e.suspected {
		check = s.check
		e.suspected, e.suspicionChecked = false, time.Now()
	}
	s.mu.Unlock()
	ctx, release := s.contextOf(e)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := check(ctx, e)
	if err != nil {
		s.cfg.Log.Debug("cannot check a credential", "path", e.Path, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pause := s.checkInterval(e)
	switch {
	case err != nil:
		pause /= 2
	case e.lookupRefused && e.ownToken() == "":
		pause += refusedCheckInterval
	}
	e.checking = false
	s.scheduleCheck(e, pause)
}

// checkInterval returns a random pause between two checks. A short TTL shortens it, so that no credential is dead
// for much of its life. The cache can wait longer, because it also checks an entry before each use.
func (s *Store) checkInterval(e *Entry) time.Duration {
	longest := longestCheckInterval
	if e.Life.Granted > 0 {
		longest = min(longest, max(e.Life.Granted/5, 2*time.Second))
	}
	if e.Key.Source == Listener {
		longest = max(longest, time.Duration(len(s.entries))*checkSpacing)
	}
	return longest - rand.N(longest*2/5)
}
