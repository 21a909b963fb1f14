package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestGrowingAnswersStayWithinTheBudgetAndAllFinish(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const step, steps = 1 << 20, 50
		b := newAnswerBudget()
		var calls sync.WaitGroup
		var held atomic.Int64
		for range 100 {
			calls.Go(func() {
				ctx, end := context.WithCancel(t.Context())
				defer end()
				m := b.open(ctx)
				for range steps {
					m.Grow(step)
					if got := held.Add(step); got > teamAnswerMemory+steps*step+100*smallAnswer {
						t.Errorf("the calls hold %d bytes", got)
					}
					time.Sleep(time.Millisecond)
				}
				held.Add(-steps * step)
			})
		}
		calls.Wait()
	})
}

func TestLargeBodyWaitsForTheMemoryOfItsTeam(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.serve(t, "10.1.1.1:80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if io.WriteString(w, "small"); r.URL.Path == "/large" {
			w.Write(make([]byte, 1<<20))
		}
	}))
	get := func(o *Outside, path string, timeout time.Duration) error {
		rs, err := o.NewDirectClient("", DialOptions{Timeout: timeout}).Get("http://db.test" + path)
		if err == nil {
			defer rs.Body.Close()
			_, err = io.ReadAll(rs.Body)
		}
		return err
	}
	team, other := n.For(red, tableAllowing(), members), n.For(blue, tableAllowing(), members)
	ctx, end := context.WithCancel(t.Context())
	n.For(dev, tableAllowing(), members).NewAnswerMemory(ctx).Grow(2 * teamAnswerMemory)
	if err := get(team, "/large", 200*time.Millisecond); !IsTimeout(err) {
		t.Errorf("got %v, want a wait until the deadline", err)
	}
	small, ofOther := get(team, "/", time.Minute), get(other, "/large", time.Minute)
	end()
	if later := get(team, "/large", time.Minute); errors.Join(small, ofOther, later) != nil {
		t.Errorf("got %v for a small body, %v for another team, and %v with free memory", small, ofOther, later)
	}
}

func TestAnswersOfDatabasesShareTheMemoryOfTheirTeam(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.DialFunc = func(context.Context, *net.Dialer, string, string) (net.Conn, error) { return endlessConn{}, nil }
	dial := n.For(red, tableAllowing(), members).Dialer(DialOptions{CountAnswers: true})
	read := func(size int64) (net.Conn, error) {
		conn, _ := dial(t.Context(), "tcp", "db.test:1")
		_, err := io.CopyN(io.Discard, conn, size)
		return conn, err
	}
	var last net.Conn
	for range teamAnswerMemory/MaxAnswer + 1 {
		last, _ = read(MaxAnswer)
	}
	_, large := read(MaxAnswer)
	_, small := read(smallAnswer)
	BeginAnswer(last)
	_, afterRequest := read(MaxAnswer)
	if large != errTeamAnswers || small != nil || afterRequest != errTeamAnswers {
		t.Errorf("got %v for a large answer, %v for a small one, and %v after the next request", large, small, afterRequest)
	}
	if _, err := io.CopyN(io.Discard, last, MaxAnswer); err != nil {
		t.Errorf("got %v for a second answer of the same size", err)
	}
	last.Write([]byte("the reply of TLS to a key update"))
	if _, err := io.CopyN(io.Discard, last, MaxAnswer); err == nil {
		t.Error("a write without a request has begun a new answer")
	}
	last.Close()
	if _, err := read(MaxAnswer); err != nil {
		t.Errorf("got %v after a close", err)
	}
}

func TestTeamHasAsManyCallsAsRoot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		team, start := newFakeNode().For(red, tableAllowing(), members), time.Now()
		var calls sync.WaitGroup
		for range MaxCalls {
			calls.Go(func() { team.Call(t.Context(), Target{Key: "a"}, func() error { time.Sleep(time.Second); return nil }) })
		}
		if calls.Wait(); time.Since(start) != time.Second {
			t.Errorf("the calls took %v, want 1s", time.Since(start))
		}
	})
}
