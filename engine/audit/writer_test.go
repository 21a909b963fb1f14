package audit

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/internal/detach"
)

// sickOutput delays and fails its writes until it is repaired.
type sickOutput struct {
	delay    time.Duration
	err      error
	repaired atomic.Bool
	writes   atomic.Int64
}

func (o *sickOutput) Write(b []byte) (int, error) {
	if o.writes.Add(1); !o.repaired.Load() {
		if <-time.After(o.delay); o.err != nil {
			return 0, o.err
		}
	}
	return len(b), nil
}

func TestASickDeviceDelaysOneRecordAndRecoversByItself(t *testing.T) {
	for name, out := range map[string]*sickOutput{
		"full":      {err: syscall.ENOSPC},
		"slow":      {delay: 3 * time.Second},
		"times out": {delay: 2 * time.Second, err: syscall.ETIMEDOUT},
	} {
		synctest.Test(t, func(t *testing.T) {
			broker := newBroker(t, Config{Stdout: out}, fileAt("f/", "stdout", "write_timeout", "2s"))
			for i := range 20 {
				begin := time.Now()
				if err := broker.Write(sample("request")); err == nil || i > 0 && time.Since(begin) > 0 {
					t.Errorf("%s: got %v after %s, want an error at once", name, err, time.Since(begin))
				}
				if <-time.After(700 * time.Millisecond); broker.Works() {
					t.Errorf("%s: the broker seems to work", name)
				}
			}
			out.repaired.Store(true)
			if <-time.After(10 * time.Second); !broker.Works() {
				t.Errorf("%s: the broker has not noticed the repair", name)
			}
			before := out.writes.Load()
			if <-time.After(time.Minute); out.writes.Load() != before {
				t.Errorf("%s: a working device gets test records", name)
			}
		})
	}
}

func TestARecordThatIsTooLongBreaksNoDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := newBroker(t, Config{Stdout: &sickOutput{err: syscall.EMSGSIZE}}, fileAt("f/", "stdout", "write_timeout", "2s"))
		if err := broker.Write(sample("request")); err == nil || !broker.Works() {
			t.Errorf("got %v and Works %t, want an error and true", err, broker.Works())
		}
	})
}

func TestAStuckDeclaredDeviceIsTestedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, d := &sickOutput{delay: time.Hour}, fileAt("f/", "stdout", "write_timeout", "2s")
		broker := newBroker(t, Config{Stdout: out})
		first := broker.probeDeclared(d)
		<-time.After(time.Second)
		if second := broker.probeDeclared(d); first == nil || !errors.Is(second, errStuck) || broker.Works() {
			t.Errorf("got %v, %v and Works %t, want a time-out, errStuck and false", first, second, broker.Works())
		}
		out.repaired.Store(true)
		if <-time.After(time.Hour); !broker.Works() || broker.probeDeclared(d) != nil {
			t.Error("the repaired device still fails")
		}
	})
}

// hangingSink opens when a channel is closed.
type hangingSink struct {
	stream
	opens <-chan struct{}
}

func (s hangingSink) open() error {
	<-s.opens
	return nil
}

func TestTheFirstCheckOfAFileHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := checkOpens("audit.log", hangingSink{opens: t.Context().Done()}); !errors.Is(err, detach.ErrHanging) {
			t.Errorf("got %v, want %v", err, detach.ErrHanging)
		}
	})
}

func TestTheLastWorkingDeviceIsNeededBesideAFailingOne(t *testing.T) {
	t.Parallel()
	good, full := fileAt("good/", "discard", "write_timeout", "30s"), fileAt("full/", "stdout", "write_timeout", "30s")
	broker := newBroker(t, Config{Stdout: &sickOutput{err: syscall.ENOSPC}}, good, full)
	if err := broker.Write(sample("request")); err != nil {
		t.Fatal(err)
	}
	for path, refused := range map[string]bool{"good/": true, "full/": false, "missing/": false} {
		if err := broker.CheckDisable(path); (err != nil) != refused {
			t.Errorf("disabling %s: got %v, want a refusal: %t", path, err, refused)
		}
	}
	if err := newBroker(t, Config{}, good).CheckDisable("good/"); err != nil {
		t.Errorf("disabling the only device: %v", err)
	}
}

func TestADeviceWhoseQueueLetsRecordsTimeOutDoesNotWork(t *testing.T) {
	for delay, wantWorks := range map[time.Duration]bool{
		900 * time.Millisecond: true, 1200 * time.Millisecond: false, 1900 * time.Millisecond: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			out := &sickOutput{delay: delay}
			broker := newBroker(t, Config{Stdout: out}, fileAt("f/", "stdout", "write_timeout", "2s"))
			for i := range 200 {
				go func() {
					if err := broker.Write(sample("request")); wantWorks && err != nil {
						t.Errorf("writes of %s: got %v, want no error", delay, err)
					}
				}()
				if <-time.After(110 * time.Millisecond); i > 40 && broker.Works() != wantWorks {
					t.Errorf("writes of %s: got Works %t at record %d, want %t", delay, !wantWorks, i, wantWorks)
					break
				}
			}
			out.repaired.Store(true)
			if <-time.After(5 * time.Second); !broker.Works() {
				t.Errorf("writes of %s: the broker has not noticed the repair", delay)
			}
		})
	}
}
