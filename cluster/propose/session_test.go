package propose

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

func proposals(n int) []*proposal {
	var ps []*proposal
	for range n {
		ps = append(ps, &proposal{done: make(chan proposalResult, 1)})
	}
	return ps
}

func newTestSession(t *testing.T) *session {
	t.Helper()
	s, err := newSession(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestLowMark(t *testing.T) {
	t.Parallel()
	s := newTestSession(t)
	ps, g := s.prepareBatch(proposals(3), fsm.SessionID{})
	if g.Low != 1 || g.Items[0].Seq != 1 || g.Items[2].Seq != 3 || g.Session != s.id {
		t.Fatalf("first group: %+v", g)
	}
	s.finish(ps[1], proposalResult{})
	if s.lowMark != 1 {
		t.Errorf("low is %d while 1 is unanswered", s.lowMark)
	}
	s.finish(ps[0], proposalResult{})
	if s.lowMark != 3 {
		t.Errorf("low is %d after 1 and 2, want 3", s.lowMark)
	}
	again, g := s.prepareBatch(ps[2:], g.Session)
	if len(again) != 1 || g.Items[0].Seq != 3 || g.Low != 3 {
		t.Errorf("sent again: %+v, want number 3 kept", g)
	}
}

func TestGiveUpOutcomes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		certain []bool // for each failed attempt: it had no effect
		want    fsm.Code
	}{
		{"never sent", nil, fsm.Unavailable},
		{"refused", []bool{true, true}, fsm.Unavailable},
		{"lost once", []bool{true, false, true}, fsm.OutcomeUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newTestSession(t)
			ps := proposals(1)
			var g fsm.Group
			for _, certain := range c.certain {
				ps, g = s.prepareBatch(ps, g.Session)
				s.endAttempt(ps, certain)
			}
			s.fail(ps[0], fsm.Errorf(fsm.Unavailable, "no leader"))
			var e *fsm.Error
			if a := <-ps[0].done; !errors.As(a.err, &e) || e.Code != c.want {
				t.Errorf("outcome %v, want code %d", a.err, c.want)
			}
		})
	}
}

func TestAbandon(t *testing.T) {
	t.Parallel()
	s := newTestSession(t)
	waiting, flying, landed := proposals(1)[0], proposals(1)[0], proposals(1)[0]
	s.prepareBatch([]*proposal{flying}, fsm.SessionID{})
	s.prepareBatch([]*proposal{landed}, fsm.SessionID{})
	s.endAttempt([]*proposal{landed}, true)
	if s.abandon(waiting) {
		t.Error("one that was never sent counts as uncertain")
	}
	if !s.abandon(flying) {
		t.Error("one that is under way counts as certainly not applied")
	}
	if s.abandon(landed) {
		t.Error("one that was refused counts as uncertain")
	}
	if ps, g := s.prepareBatch([]*proposal{waiting, landed}, fsm.SessionID{}); len(ps) != 0 || len(g.Items) != 0 {
		t.Errorf("%d abandoned proposals were sent", len(g.Items))
	}
}

func TestLostSession(t *testing.T) {
	t.Parallel()
	s := newTestSession(t)
	ps, g := s.prepareBatch(proposals(2), fsm.SessionID{})
	s.endAttempt(ps[1:], false)
	if !s.clearNumber(ps[0]) || s.clearNumber(ps[1]) {
		t.Error("only what was never in doubt may be sent under another session")
	}
	if s.lowMark != 3 {
		t.Errorf("low is %d, want 3", s.lowMark)
	}
	if err := s.replaceID(g.Session); err != nil || s.id == g.Session || s.opened {
		t.Errorf("the session was not replaced: %v", err)
	}
	fresh := s.id
	if err := s.replaceID(g.Session); err != nil || s.id != fresh {
		t.Error("the fresh session was replaced too")
	}
}

func TestAProposalFromBeforeALongPauseIsNotSent(t *testing.T) {
	t.Parallel()
	f, ps := &Forwarder{session: newTestSession(t)}, proposals(2)
	old, recent := ps[0], ps[1]
	old.start, recent.start = time.Now().Add(-40*time.Second), time.Now().Add(time.Hour)
	if left := f.failExpired(ps); len(left) != 1 || left[0] != recent {
		t.Fatalf("got %v, want only the recent proposal", left)
	}
	if e, ok := errors.AsType[*fsm.Error]((<-old.done).err); !ok || e.Code != fsm.Unavailable {
		t.Errorf("got %v, want Unavailable", e)
	}
}

func TestALateProposalIsNotSentForAClientThatHasLeft(t *testing.T) {
	t.Parallel()
	gone, leave := context.WithCancel(t.Context())
	leave()
	for name, tc := range map[string]struct {
		ctx          context.Context
		age          time.Duration
		maybeApplied bool
		want         fsm.Code // 0 if it is sent
	}{
		"left":                  {phase.NewTimeline(gone).Withdrawable(), 2 * time.Second, false, fsm.Unavailable},
		"left after an attempt": {phase.NewTimeline(gone).Withdrawable(), 2 * time.Second, true, fsm.OutcomeUnknown},
		"half-closed":           {phase.NewTimeline(gone).Withdrawable(), -time.Hour, false, 0},
		"waiting":               {phase.NewTimeline(t.Context()).Withdrawable(), 2 * time.Second, false, 0},
		"revocation":            {phase.NewTimeline(gone), 2 * time.Second, false, 0},
	} {
		f, ps := &Forwarder{session: newTestSession(t)}, proposals(1)
		p := ps[0]
		p.start, p.maybeApplied, p.withdrawer = time.Now().Add(-tc.age), tc.maybeApplied, phase.Withdrawer(tc.ctx)
		var got fsm.Code
		if len(f.failExpired(ps)) == 0 {
			e, _ := errors.AsType[*fsm.Error]((<-p.done).err)
			got = e.Code
		}
		if got != tc.want {
			t.Errorf("%s: got the code %v, want %v", name, got, tc.want)
		}
	}
}
