package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"
)

// A pipe carries the calls that every request needs (proposals and read indexes) over one
// connection, many at a time, so that a call costs a frame each way and no stream of its own.
// Calls that gather while a write is under way leave with the next one. Frames there:
//
//	call u32 | kind u8 | length u32 | argument
//
// and back, in any order, with a status instead of the kind.
const (
	// maxMuxPayload bounds what one call may put into a pipe: what is larger takes its own stream,
	// so that it holds up nobody else.
	maxMuxPayload = 256 << 10
	// maxMuxUnwritten bounds what waits to be written on one side of a pipe.
	maxMuxUnwritten = 8 << 20
	// maxDirectWrite bounds what a caller writes itself instead of waking the writer: questions for
	// terms and read indexes, and their answers. The buffers of the system always have room for
	// them, so that a peer that has stopped keeps nobody waiting. Proposals are larger, and better
	// leave together.
	maxDirectWrite = muxHeaderSize + 8
	// muxHeaderSize is the size of a frame's head.
	muxHeaderSize = 9
)

// errConnectionLost is why a call gets no answer: it may have happened.
var errConnectionLost = errors.New("the connection was lost")

// frameWriter writes frames from many goroutines to one stream. A small frame that finds nobody
// writing is written by who brings it, which saves a change of goroutine; what comes while a write
// is under way leaves with the next, which run writes. A writer waits while too much is unwritten.
type frameWriter struct {
	w       io.Writer
	mu      sync.Mutex
	drained sync.Cond // of unwritten
	pending []byte
	spare   []byte // the buffer that was written last
	writing bool
	failed  bool
	wake    chan struct{}
}

func newFrameWriter(w io.Writer) *frameWriter {
	f := &frameWriter{w: w, wake: make(chan struct{}, 1)}
	f.drained.L = &f.mu
	return f
}

// send writes or queues one frame, and reports false when the stream had failed before.
func (f *frameWriter) send(call uint32, tag byte, payload []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.pending) > maxMuxUnwritten && !f.failed {
		f.drained.Wait()
	}
	if f.failed {
		return false
	}
	first := len(f.pending) == 0
	f.pending = binary.BigEndian.AppendUint32(f.pending, call)
	f.pending = append(f.pending, tag)
	f.pending = binary.BigEndian.AppendUint32(f.pending, uint32(len(payload)))
	f.pending = append(f.pending, payload...)
	switch {
	case !first || f.writing: // leaves with the next write
	case len(f.pending) <= maxDirectWrite:
		f.flush()
		if f.failed || len(f.pending) > 0 {
			f.wakeWriter()
		}
	default:
		f.wakeWriter()
	}
	return true
}

// flush writes what is pending. f.mu is held, but not while it writes.
func (f *frameWriter) flush() {
	out := f.pending
	f.pending, f.spare, f.writing = f.spare[:0], nil, true
	f.drained.Broadcast()
	f.mu.Unlock()
	_, err := f.w.Write(out)
	f.mu.Lock()
	f.writing = false
	if err != nil {
		f.failed = true
		f.drained.Broadcast()
	}
	if cap(out) <= maxMuxPayload {
		f.spare = out
	}
}

// wakeWriter tells run that there is something to do.
func (f *frameWriter) wakeWriter() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// writeLoop writes what is left for it until the stream fails, or done is closed.
func (f *frameWriter) writeLoop(done <-chan struct{}) {
	for {
		select {
		case <-f.wake:
		case <-done:
			f.mu.Lock()
			f.failed = true
			f.drained.Broadcast()
			f.mu.Unlock()
			return
		}
		runtime.Gosched() // who is about to put may join
		f.mu.Lock()
		for len(f.pending) > 0 && !f.writing && !f.failed {
			f.flush()
		}
		failed := f.failed
		f.mu.Unlock()
		if failed {
			return
		}
	}
}

// readMuxFrame reads one frame. head is scratch space.
func readMuxFrame(r *bufio.Reader, head []byte) (call uint32, tag byte, payload []byte, err error) {
	if _, err = io.ReadFull(r, head); err != nil {
		return 0, 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[5:])
	if size > maxFrame {
		return 0, 0, nil, fmt.Errorf("frame of %d bytes, at most %d", size, maxFrame)
	}
	payload, err = readPayload(r, size)
	return binary.BigEndian.Uint32(head), head[4], payload, err
}

// muxClient is the calling end.
type muxClient struct {
	stream io.ReadWriteCloser
	writer *frameWriter
	done   chan struct{} // closed when the pipe has failed

	mu       sync.Mutex
	lastCall uint32
	pending  map[uint32]chan reply // nil when the pipe has failed
}

// newMuxClient makes the calling end of a stream. spawn runs its goroutines.
func newMuxClient(stream io.ReadWriteCloser, spawn func(func()) bool) *muxClient {
	p := &muxClient{stream: stream, writer: newFrameWriter(stream), done: make(chan struct{}), pending: map[uint32]chan reply{}}
	if !spawn(func() { p.writer.writeLoop(p.done); p.close() }) || !spawn(p.readLoop) {
		p.close()
	}
	return p
}

// close ends all calls that wait; they may have happened.
func (p *muxClient) close() {
	p.mu.Lock()
	failed := p.pending == nil
	p.pending = nil
	p.mu.Unlock()
	if !failed {
		close(p.done)
		p.stream.Close()
	}
}

func (p *muxClient) closed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pending == nil
}

func (p *muxClient) readLoop() {
	defer p.close()
	r := bufio.NewReaderSize(p.stream, 64<<10)
	head := make([]byte, muxHeaderSize)
	for {
		call, status, payload, err := readMuxFrame(r, head)
		if err != nil {
			return
		}
		p.mu.Lock()
		c := p.pending[call]
		delete(p.pending, call)
		p.mu.Unlock()
		if c != nil {
			c <- reply{status, payload}
		}
	}
}

// call calls the other end. It stops waiting with ctx, or after RequestTimeout.
func (p *muxClient) call(ctx context.Context, kind byte, arg []byte) (reply, error) {
	c := make(chan reply, 1)
	p.mu.Lock()
	if p.pending == nil {
		p.mu.Unlock()
		return reply{}, NotSentError{errConnectionLost}
	}
	p.lastCall++
	call := p.lastCall
	p.pending[call] = c
	p.mu.Unlock()
	if !p.writer.send(call, kind, arg) {
		p.cancelCall(call)
		return reply{}, NotSentError{errConnectionLost}
	}
	t := time.NewTimer(RequestTimeout)
	defer t.Stop()
	select {
	case r := <-c:
		return r, nil
	case <-p.done:
	case <-ctx.Done():
		p.cancelCall(call)
		return reply{}, ctx.Err()
	case <-t.C:
		p.cancelCall(call)
		return reply{}, context.DeadlineExceeded
	}
	select {
	case r := <-c: // the answer was the last thing that came
		return r, nil
	default:
		return reply{}, errConnectionLost
	}
}

func (p *muxClient) cancelCall(call uint32) {
	p.mu.Lock()
	delete(p.pending, call)
	p.mu.Unlock()
}
