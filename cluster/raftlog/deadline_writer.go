package raftlog

import "time"

// WriteDeadline is the deadline of a write. After that the disk counts as stalled.
const WriteDeadline = 10 * time.Second

// deadlineWriter runs one write at a time, each with a deadline.
type deadlineWriter struct {
	deadline time.Duration
	writeSem chan struct{} // holds one value during a write
	writes   chan write    // to writeLoop
	closed   chan struct{}
	busy     stopwatch // runs while a write waits or works
}

func newDeadlineWriter() deadlineWriter {
	return deadlineWriter{
		deadline: WriteDeadline, writeSem: make(chan struct{}, 1), writes: make(chan write),
		closed: make(chan struct{}),
	}
}

// write is a pending write and its outcome. Both channels have a buffer of one.
type write struct {
	do, undo func() error
	done     chan error
	timedOut chan bool
}

// writeLoop runs the writes until the store is closed. One goroutine does all of them, because a
// new one would have to grow its stack for each write.
func (w *deadlineWriter) writeLoop() {
	for {
		var x write
		select {
		case x = <-w.writes:
		case <-w.closed:
			return
		}
		err := w.timed(x.do)
		x.done <- err
		if <-x.timedOut && err == nil && w.timed(x.undo) != nil {
			continue // keeps writeSem, so that all further writes fail
		}
		<-w.writeSem
	}
}

func (w *deadlineWriter) timed(f func() error) error {
	w.busy.start()
	defer w.busy.stop()
	return f()
}

// write runs do. Each time that the deadline passes, it returns ErrDiskStalled unless keepWaiting returns
// true. If do succeeds after that error, undo reverts it before the next write. If undo fails, all further
// writes fail.
func (w *deadlineWriter) write(do, undo func() error, keepWaiting func() bool) error {
	w.busy.start()
	t := time.NewTicker(w.deadline)
	defer t.Stop()
	for acquired := false; !acquired; {
		select {
		case w.writeSem <- struct{}{}:
			acquired = true
		case <-t.C:
			if !keepWaiting() {
				return ErrDiskStalled
			}
		}
	}
	x := write{do, undo, make(chan error, 1), make(chan bool, 1)}
	select {
	case w.writes <- x: // does not block for long: writeLoop is idle while writeSem is free
	case <-w.closed:
		<-w.writeSem
		return errClosed
	}
	for {
		select {
		case err := <-x.done:
			x.timedOut <- false
			return err
		case <-t.C:
			if !keepWaiting() {
				x.timedOut <- true
				return ErrDiskStalled
			}
		}
	}
}

// BlockWrites makes all writes wait, as a stalled disk does, until release is called. It is for
// tests.
func (s *Store) BlockWrites() (release func()) {
	s.writer.writeSem <- struct{}{}
	return func() {
		s.writer.busy.stop()
		<-s.writer.writeSem
	}
}
