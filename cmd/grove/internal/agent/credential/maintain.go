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
)

// maintain renews and checks an entry until it ends or the store closes.
func (s *Store) maintain(e *Entry) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(e.ended, cancel)()
	nextCheck := time.Now().Add(checkInterval(s.applyClock(e)))
	var suspected, checked time.Time
	for ctx.Err() == nil {
		life := s.applyClock(e)
		step := nextStep(life, e.due.Err() != nil)
		switch {
		case life.Renewable && step <= 0:
			s.renew(ctx, e, life)
		case suspected.After(checked) && time.Since(checked) >= time.Second:
			checked = time.Now()
			s.checkWithin(ctx, e, min(step, checkTimeout), true)
		case keepalive.Until(nextCheck) <= 0:
			nextCheck = time.Now().Add(s.checkWithin(ctx, e, min(step, checkTimeout), false))
		default:
			if step = min(step, keepalive.Until(nextCheck)); suspected.After(checked) {
				step = min(step, time.Second-time.Since(checked))
			}
			select {
			case <-ctx.Done():
			case <-e.wake:
				suspected = time.Now().Add(1)
			case <-time.After(step):
			}
		}
	}
}

// nextStep returns the time until a lifetime needs attention.
func nextStep(life keepalive.Lifetime, isDue bool) time.Duration {
	next := life.End
	switch {
	case next.IsZero():
		return keepalive.ClockInterval
	case life.Renewable:
		next = life.NextRenewal()
	case !isDue:
		next = life.Replacement()
	}
	return min(keepalive.Until(next), keepalive.ClockInterval)
}

// applyClock makes an entry due or ends it if its time has come, and returns its lifetime. Only the
// answer to a renewal ends a renewable entry.
func (s *Store) applyClock(e *Entry) keepalive.Lifetime {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Replaced && e.Key.Source == Login && e.Life.Renewable {
		e.Life.Renewable = s.hasDependents(e)
	}
	switch life := &e.Life; {
	case e.ended.Err() != nil:
		return e.Life
	case e.Replaced && !life.Renewable && life.End.IsZero() && !s.hasDependents(e):
		s.remove(e, errReleased)
	case life.Renewable || life.End.IsZero():
		return e.Life
	case keepalive.Until(life.End) <= 0:
		s.remove(e, keepalive.ErrEnded)
	case e.due.Err() == nil && keepalive.Until(life.Replacement()) <= 0:
		e.markDue(keepalive.ErrExpiring)
	default:
		return e.Life
	}
	s.propagate()
	return e.Life
}

func (s *Store) hasDependents(token *Entry) bool {
	for e := range s.entries {
		if e.hasOwner() && token.IsToken(e.Token) {
			return true
		}
	}
	return false
}

func (s *Store) renew(ctx context.Context, e *Entry, life keepalive.Lifetime) {
	err := life.Renew(ctx, s.clientOf(e), e.Secret)
	switch {
	case ctx.Err() != nil:
		return
	case errors.Is(err, keepalive.ErrEnded):
		s.endByServer(e, err)
		return
	case err != nil:
		s.cfg.Log.Warn("cannot renew a credential", "path", e.Path, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	life.Renewable = life.Renewable && e.Life.Renewable // it may have been retired meanwhile
	e.Life, e.verified, s.unsaved = life, e.verified || err == nil, s.unsaved || err == nil
	if life.IsRefused() {
		e.markDue(keepalive.ErrExpiring)
		s.propagate()
	}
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
		dead = append(dead, s.Select(func(other *Entry) bool { return other.IsToken(e.authority()) })...)
	}
	s.End(reason, dead...)
}

// checkWithin checks an entry unless that is metered, and returns the pause before the next check.
func (s *Store) checkWithin(ctx context.Context, e *Entry, timeout time.Duration, evenIfMetered bool) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, max(timeout, time.Second))
	defer cancel()
	var err error
	if evenIfMetered {
		err = s.check(ctx, e)
	} else {
		err = s.Confirm(ctx, e)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		s.cfg.Log.Debug("cannot check a credential", "path", e.Path, "error", err)
		return checkInterval(e.Life) / 2
	case e.lookupRefused && e.ownToken() == "":
		return refusedCheckInterval + checkInterval(e.Life)
	}
	return checkInterval(e.Life)
}

// checkInterval returns a random pause between two checks. A short TTL shortens it, so that no credential is dead
// for much of its life.
func checkInterval(life keepalive.Lifetime) time.Duration {
	longest := longestCheckInterval
	if life.Granted > 0 {
		longest = min(longest, max(life.Granted/5, 2*time.Second))
	}
	return longest - rand.N(longest*2/5)
}
