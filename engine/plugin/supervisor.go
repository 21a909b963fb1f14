package plugin

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/status"
)

// briefPause is the longest pause after a crash through which calls wait instead of failing.
const briefPause = time.Second

// supervisor keeps one process of a plugin running, from the first call until stop.
type supervisor struct {
	runner *Runner
	binary Binary
	kind   Kind
	mount  string
	setup  func(p *process) error // prepares a new process for calls
	log    hclog.Logger
	output *outputLog

	ctx    context.Context // ends at stop
	cancel context.CancelFunc
	loop   sync.WaitGroup

	slots                   chan struct{} // of running calls
	starts, calls, failures atomic.Uint64

	mu       sync.Mutex
	started  bool
	draining bool
	inFlight int           // running and waiting calls
	drained  chan struct{} // closed when inFlight is 0 while draining
	current  *process
	err      *Error        // why there is no process; nil while one is about to start
	changed  chan struct{} // closed and replaced when current or err changes
}

func (r *Runner) newSupervisor(b Binary, kind Kind, mount string, setup func(*process) error) *supervisor {
	log := r.cfg.Logger.With("plugin", b.label())
	if mount != "" {
		log = log.With("mount", mount)
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &supervisor{
		runner: r, binary: b, kind: kind, mount: mount, setup: setup, log: log, output: newOutputLog(log),
		ctx: ctx, cancel: cancel, slots: make(chan struct{}, r.limits.running),
		drained: make(chan struct{}), changed: make(chan struct{}),
	}
}

// supervise starts one process after another.
func (s *supervisor) supervise() {
	defer s.runner.remove(s)
	limits := &s.runner.limits
	var pause time.Duration
	var logged string
	for {
		p := newProcess(s.binary, limits)
		served, failure := s.runProcess(p)
		if served >= limits.healthyRun {
			pause = 0
		}
		if served > 0 && pause <= briefPause {
			s.publish(nil, nil)
		} else {
			s.publish(nil, failure)
		}
		p.release()
		if text := failure.Error(); s.ctx.Err() == nil && s.kind != "" && (served > 0 || text != logged) {
			s.log.Error("a plugin is not running: starting it again until it does", "error", text)
			logged = text
		}
		if !sleep(s.ctx, pause) || s.ctx.Err() != nil {
			return
		}
		pause = min(max(2*pause, limits.minPause), limits.maxPause)
	}
}

// runProcess returns when p has failed or was stopped, with the time for which it took calls.
func (s *supervisor) runProcess(p *process) (time.Duration, *Error) {
	s.starts.Add(1)
	defer context.AfterFunc(s.ctx, func() { p.kill(s.binary.errorf(Closed, "")) })()
	timeout := time.AfterFunc(p.limits.start, func() {
		p.kill(s.binary.errorf(StartFailed, "it was not ready after %s", p.limits.start))
	})
	err := p.start(s.runner, s.output)
	if err == nil {
		err = s.setup(p)
	}
	if timeout.Stop(); err != nil {
		failure := *s.failStart(p, err)
		failure.atStart = failure.Reason != Closed
		return 0, &failure
	}
	began := time.Now()
	s.log.Debug("started a plugin", "pid", p.command.cmd.Process.Pid)
	s.publish(p, nil)
	p.watch()
	return max(time.Since(began), 1), p.failure()
}

// failStart ends a process whose start has failed, and returns the most telling reason.
func (s *supervisor) failStart(p *process, err error) *Error {
	e, known := errors.AsType[*Error](err)
	if !known {
		p.classify(p.ctx, err) // waits for the exit status after a crash
		e = s.binary.errorf(StartFailed, "%s", status.Convert(err).Message())
	}
	p.kill(e)
	if known && p.failure().Reason == Crashed {
		return e
	}
	return p.failure()
}

func (s *supervisor) publish(p *process, err *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current, s.err = p, err
	close(s.changed)
	s.changed = make(chan struct{})
}

// awaitProcess returns the running process. It waits for the first start and for a prompt restart, and
// otherwise fails at once.
func (s *supervisor) awaitProcess(ctx context.Context) (*process, *Error) {
	var timeout <-chan time.Time
	for {
		p, changed, err := s.startOnce()
		switch {
		case err != nil:
			return nil, err
		case p != nil && p.ctx.Err() == nil && p.suspect.Load():
			return nil, s.binary.errorf(Frozen, "it does not answer its health check")
		case p != nil && p.ctx.Err() == nil:
			return p, nil
		case timeout == nil:
			timeout = time.After(s.runner.limits.startWait)
		}
		select {
		case <-changed:
		case <-s.ctx.Done():
		case <-timeout:
			return nil, s.binary.errorf(TimedOut, "it is still starting")
		case <-ctx.Done():
			return nil, s.binary.errorf(TimedOut, "it is still starting")
		}
	}
}

// startOnce begins the supervision if necessary, and returns its state.
func (s *supervisor) startOnce() (*process, <-chan struct{}, *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.runner.cfg.Directory == "" { // no restart could help
		return nil, nil, s.binary.errorf(NoDirectory, noDirectoryText)
	}
	if s.ctx.Err() != nil || !s.started && !s.runner.add(s) {
		return nil, nil, s.binary.errorf(Closed, "")
	}
	if !s.started {
		s.started = true
		s.loop.Go(s.supervise)
	}
	return s.current, s.changed, s.err
}

// call runs one remote call within the limits. It returns an *Error, or the error of rpc if that is the
// plugin's answer. An *Error of rpc is passed on.
func (s *supervisor) call(ctx context.Context, rpc func(context.Context, *process) error) error {
	s.calls.Add(1)
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.runner.limits.call)
		defer cancel()
	}
	p, failure := s.admit(ctx)
	if failure == nil {
		defer s.leave(true)
		err := rpc(ctx, p)
		if failure, _ = errors.AsType[*Error](err); failure == nil {
			failure = p.classify(ctx, err)
		}
		if failure == nil {
			return err
		}
	}
	s.failures.Add(1)
	return failure
}

// admit takes a slot, and returns the process to call.
func (s *supervisor) admit(ctx context.Context) (*process, *Error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	select {
	case s.slots <- struct{}{}:
	case <-ctx.Done():
		s.leave(false)
		return nil, s.binary.errorf(TimedOut, "the request was not sent")
	}
	p, err := s.awaitProcess(ctx)
	if err == nil && ctx.Err() != nil {
		err = s.binary.errorf(TimedOut, "the request was not sent")
	}
	if err != nil {
		s.leave(true)
	}
	return p, err
}

func (s *supervisor) enter() *Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.draining:
		return s.binary.errorf(Closed, "")
	case s.inFlight >= s.runner.limits.running+s.runner.limits.waiting:
		return s.binary.errorf(Busy, "%d requests already wait for it", s.inFlight)
	}
	s.inFlight++
	return nil
}

func (s *supervisor) leave(hasSlot bool) {
	if hasSlot {
		<-s.slots
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight--; s.inFlight == 0 && s.draining {
		close(s.drained)
	}
}

// drain refuses new calls and waits for the others. It returns the process if that is then running and idle.
func (s *supervisor) drain(ctx context.Context) *process {
	s.mu.Lock()
	if !s.draining && s.inFlight == 0 {
		close(s.drained)
	}
	s.draining = true
	s.mu.Unlock()
	select {
	case <-s.drained:
	case <-ctx.Done():
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// stop kills the process and waits until it is released.
func (s *supervisor) stop() {
	s.mu.Lock()
	s.cancel() // under the lock, so that startOnce cannot begin afterwards
	s.mu.Unlock()
	s.loop.Wait()
}

func (s *supervisor) status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := Status{
		Kind: s.kind, Name: s.binary.Name, Version: s.binary.Version, Mount: s.mount,
		Starts: s.starts.Load(), Calls: s.calls.Load(), Failures: s.failures.Load(), InFlight: s.inFlight,
	}
	if s.current != nil {
		st.Running, st.PID = true, s.current.command.cmd.Process.Pid
	}
	if s.err != nil {
		st.Err = s.err
	}
	return st
}
