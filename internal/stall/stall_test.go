package stall

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type socket struct{ closed atomic.Bool }

func (s *socket) Close() error {
	s.closed.Store(true)
	return nil
}

// slowClient takes a time on the clock of synctest for each read and write. A read moves at most step bytes.
type slowClient struct {
	*httptest.ResponseRecorder
	step  int
	pause time.Duration
	reset atomic.Bool
}

func (c *slowClient) Read(p []byte) (int, error) {
	<-time.After(c.pause)
	return min(len(p), c.step), nil
}

func (c *slowClient) Write(p []byte) (int, error) {
	if c.reset.Load() {
		return 0, io.ErrClosedPipe
	}
	<-time.After(c.pause)
	return len(p), nil
}

func (c *slowClient) SetWriteDeadline(time.Time) error {
	c.reset.Store(true)
	return nil
}

func TestOnlyAWaitForTheClientLetsAConnectionBeDropped(t *testing.T) {
	read := func(_ http.ResponseWriter, r *http.Request) {
		for i, b := 0, make([]byte, progressBytes); i < 100; i++ {
			r.Body.Read(b)
		}
	}
	write := func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 100*progressBytes)) }
	work := func(http.ResponseWriter, *http.Request) { <-time.After(time.Hour) }
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		step    int // 0 sends no body
		pause   time.Duration
		want    bool
	}{
		"work":                    {handler: work},
		"work before a body":      {handler: work, step: 1},
		"a body that stops":       {read, 1, time.Hour, true},
		"a body that trickles":    {read, 1, RequestPatience / 2, true},
		"a body that flows":       {read, progressBytes, RequestPatience / 2, false},
		"a body of 100 KiB/s":     {read, 2 << 10, 20 * time.Millisecond, false},
		"a body of 10 KiB/s":      {read, 512, 50 * time.Millisecond, true},
		"a response nobody reads": {write, 0, time.Hour, true},
		"a response that flows":   {write, 0, transferPatience / 2, false},
		"a response left unsent":  {handler: func(http.ResponseWriter, *http.Request) {}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var pool Pool
				s, client := new(socket), &slowClient{step: c.step, pause: c.pause}
				conn, r := NewConn(s), httptest.NewRequest("GET", "/", nil)
				if c.step > 0 {
					r = httptest.NewRequest("PUT", "/", client)
				}
				pool.Add(conn, "a", 1)
				done := make(chan struct{})
				go func() {
					defer close(done)
					conn.Serve(c.handler, client, r)
				}()
				for range 100 {
					synctest.Sleep(17 * time.Millisecond)
					pool.Drop(nil)
				}
				if got := s.closed.Load(); got != c.want {
					t.Errorf("got dropped = %v, want %v", got, c.want)
				}
				<-done
			})
		})
	}
}

func TestTheOwnerWithTheMostGivesWayFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool Pool
		names := map[Holder]string{}
		for _, name := range []string{"a1", "b1", "c1", "c2", "b2", "c3"} {
			c := NewConn(new(socket))
			names[c] = name
			pool.Add(c, name[0], 1)
			synctest.Sleep(time.Millisecond)
		}
		if h := pool.Drop(nil); h != nil {
			t.Errorf("%s was dropped within its patience", names[h])
		}
		synctest.Sleep(RequestPatience)
		if h := pool.Drop(byte('d')); h != nil {
			t.Errorf("%s was dropped for the limit of another owner", names[h])
		}
		var got []string
		for h := pool.Drop(nil); h != nil; h = pool.Drop(nil) {
			got = append(got, names[h])
		}
		if want := []string{"c1", "b1", "c2", "a1", "b2", "c3"}; !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}

func TestWorkingHoldersDoNotCountAgainstStalledOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool Pool
		const working, stalled, limit = 10, 5, 3
		for i := range working + stalled {
			c := NewConn(new(socket))
			if i < working {
				c.beginWork()
			}
			pool.Add(c, "a", 1)
		}
		synctest.Sleep(RequestPatience)
		pool.Trim(limit)
		if got := pool.Len() - working; got != limit-1 {
			t.Errorf("got %d stalled holders, want %d", got, limit-1)
		}
	})
}

func TestADroppedConnectionRunsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool Pool
		conn := NewConn(new(socket))
		pool.Add(conn, "a", 1)
		synctest.Sleep(RequestPatience)
		pool.Drop(nil)
		defer func() {
			if got := recover(); got != http.ErrAbortHandler {
				t.Errorf("got %v, want an aborted request", got)
			}
		}()
		conn.Serve(http.NotFoundHandler(), httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	})
}

func TestAStalledStreamIsDroppedWithoutItsWorkingNeighbor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var streams Pool
		s, failure := new(socket), make(chan error)
		conn, working, stalled := NewConn(s), &slowClient{ResponseRecorder: httptest.NewRecorder()},
			&slowClient{ResponseRecorder: httptest.NewRecorder(), step: 1, pause: time.Minute}
		work := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
		read := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, err := io.ReadFull(r.Body, make([]byte, 1))
			failure <- err
		})
		go conn.ServeStream(work, working, httptest.NewRequest("GET", "/", nil), &streams, "a")
		go conn.ServeStream(read, stalled, httptest.NewRequest("PUT", "/", stalled), &streams, "a")
		synctest.Sleep(time.Second)
		streams.Drop(nil)
		streams.Drop(nil)
		if s.closed.Load() || working.reset.Load() || !stalled.reset.Load() {
			t.Errorf("got closed = %v, reset = %v and %v, want only the stalled stream reset",
				s.closed.Load(), working.reset.Load(), stalled.reset.Load())
		}
		if err := <-failure; err != errDropped {
			t.Errorf("got %v for the end of the body, want %v", err, errDropped)
		}
	})
}

// instantClient never keeps the server waiting.
type instantClient struct{ http.ResponseWriter }

func (instantClient) Read([]byte) (int, error)    { return 1, io.EOF }
func (instantClient) Write(p []byte) (int, error) { return len(p), nil }

func smallExchange() func() {
	conn, r, buffer := NewConn(new(socket)), httptest.NewRequest("PUT", "/", instantClient{}), make([]byte, 100)
	var w http.ResponseWriter = instantClient{}
	var h http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body.Read(buffer)
		w.Write(buffer)
	})
	return func() {
		conn.Serve(h, w, r)
		conn.SetIdle()
	}
}

func TestARequestOfHTTP1AllocatesNothing(t *testing.T) {
	if got := testing.AllocsPerRun(100, smallExchange()); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}

func BenchmarkServe(b *testing.B) {
	exchange := smallExchange()
	for b.Loop() {
		exchange()
	}
}
