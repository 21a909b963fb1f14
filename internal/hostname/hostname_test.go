package hostname

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type answer struct {
	after     time.Duration
	addresses []string
	err       error
}

type fakeResolver struct{ atomic.Pointer[answer] }

func (r *fakeResolver) LookupHost(context.Context, string) ([]string, error) {
	a := r.Load()
	<-time.After(a.after) // the latency of the name server
	return a.addresses, a.err
}

func TestLookupsThroughTheFaultsOfAResolver(t *testing.T) {
	first, moved := []string{"192.0.2.1"}, []string{"192.0.2.2"}
	silent := answer{10 * time.Second, nil, &net.DNSError{IsTimeout: true}}
	synctest.Test(t, func(t *testing.T) {
		resolver := new(fakeResolver)
		c := &Cache{Resolver: resolver}
		for _, step := range []struct {
			name    string
			answer  answer
			want    []string
			took    time.Duration
			warning string
		}{
			{"a slow first answer", answer{5 * time.Second, first, nil}, first, 5 * time.Second, "the lookup of a takes over 2s"},
			{"a slow resolver delays nothing more", answer{0, first, nil}, first, 0, ""},
			{"a move shows at once", answer{time.Millisecond, moved, nil}, moved, time.Millisecond, ""},
			{"silence begins", silent, moved, freshAnswerWait, "the lookup of a fails: no name server answers"},
			{"silence lasts", silent, moved, 0, "the lookup of a fails: no name server answers"},
			{"the resolver returns", answer{0, moved, nil}, moved, 0, ""},
			{"the name is gone", answer{0, nil, &net.DNSError{IsNotFound: true}}, nil, 0, "the lookup of a fails: no such host"},
		} {
			resolver.Store(&step.answer)
			start := time.Now()
			got, err := c.Lookup(t.Context(), "a")
			if took := time.Since(start); !slices.Equal(got, step.want) || (err != nil) != (got == nil) || took != step.took {
				t.Errorf("%s: got %q and %v after %v, want %q after %v", step.name, got, err, took, step.want, step.took)
			}
			time.Sleep(lookupTimeout)
			if got := c.Warning([]string{"a", "192.0.2.3"}); got != step.warning {
				t.Errorf("%s: got the warning %q, want %q", step.name, got, step.warning)
			}
		}
	})
}

func TestALookupOutlastsItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resolver := new(fakeResolver)
		resolver.Store(&answer{5 * time.Second, []string{"192.0.2.1"}, nil})
		c := &Cache{Resolver: resolver}
		for attempt, wantAnswer := range []bool{false, true} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			if _, err := c.Lookup(ctx, "a"); (err == nil) != wantAnswer {
				t.Errorf("attempt %d: got %v, want an answer to be %t", attempt, err, wantAnswer)
			}
			cancel()
		}
	})
}

func TestDialTriesEveryAddressOfAName(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	resolver := new(fakeResolver)
	resolver.Store(&answer{0, []string{"::1", "127.0.0.1"}, nil})
	conn, err := (&Cache{Resolver: resolver}).Dial(t.Context(), "a:"+port, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()

	l.Close()
	resolver.Store(&answer{0, []string{"127.0.0.1"}, nil})
	// The followers of a dead leader recognize it by this error.
	if _, err := (&Cache{Resolver: resolver}).Dial(t.Context(), "a:"+port, time.Minute); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("got %v, want a refused connection", err)
	}
}

func TestADialFollowsAMemberThatMovesMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old, moved = "192.0.2.1", "192.0.2.2"
		resolver := new(fakeResolver)
		resolver.Store(&answer{20 * time.Millisecond, nil, errors.New("server failure")})
		time.AfterFunc(500*time.Millisecond, func() { resolver.Store(&answer{20 * time.Millisecond, []string{moved}, nil}) })
		began := time.Now()
		_, err := (&Cache{Resolver: resolver}).dialAny(t.Context(), "a", []string{old}, func(ctx context.Context, ip string) (net.Conn, error) {
			if ip == moved {
				conn, _ := net.Pipe()
				return conn, nil
			}
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if took := time.Since(began); err != nil || took > time.Second {
			t.Errorf("got %v after %v, want a connection to the new address within a second", err, took)
		}
	})
}
