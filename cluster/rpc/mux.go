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

// A mux connection carries many concurrent calls, with one frame in each direction per call. Frames
// that queue up during a write are sent together in the next one. A request is:
//
//	call u32 | kind u8 | length u32 | argument
//
// A response has a status in place of the kind. Responses can arrive in any order.
const (
	// maxMuxPayload is the largest argument on a mux connection. Larger calls use a yamux stream,
	// so they do not delay other calls.
	maxMuxPayload = 256 << 10
	// maxMuxUnwritten limits the bytes that wait to be written.
	maxMuxUnwritten = 8 << 20
	// maxDirectWrite is the largest frame that a caller writes itself instead of waking writeLoop.
	// It covers terms and read indexes. The socket buffer always has room for these, so a stalled
	// peer blocks no caller. Proposals are larger and benefit from batching.
	maxDirectWrite = muxHeaderSize + 8
	// muxHeaderSize is the size of a frame header.
	muxHeaderSize = 9
)

// errConnectionLost ends a call without a response. The peer may have executed it.
var errConnectionLost = errors.New("the connection was lost")

// frameWriter writes frames from many goroutines to one stream. If no write is in progress, the
// sender writes a small frame itself, which saves a goroutine switch. writeLoop writes all other
// frames in batches. Senders block while too many bytes are pending.
type frameWriter struct {
	w       io.Writer
	mu      sync.Mutex
	drained sync.Cond // signaled when pending is emptied or the stream fails
	pending []byte
	spare   []byte // the previous buffer, for reuse
	writing bool
	failed  bool
	wake    chan struct{}
}

func newFrameWriter(w io.Writer) *frameWriter {
	f := &frameWriter{w: w, wake: make(chan struct{}, 1)}
	f.drained.L = &f.mu
	return f
}

// send writes or queues one frame. It returns false if the stream has already failed.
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
	case !first || f.writing: // the next write includes the frame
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

// flush writes the pending frames. The caller holds f.mu, which is released during the write.
func (f *frameWriter) flush() {
	out := f.pending
	f.pending = f.spare[:0]
	f.spare = nil
	f.writing = true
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

// wakeWriter wakes writeLoop.
func (f *frameWriter) wakeWriter() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// writeLoop writes pending frames until the stream fails or done is closed.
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
		runtime.Gosched() // let runnable senders add their frames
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

// muxClient is the client side of a mux connection.
type muxClient struct {
	stream io.ReadWriteCloser
	writer *frameWriter
	done   chan struct{} // closed when the connection has failed

	mu       sync.Mutex
	lastCall uint32
	pending  map[uint32]chan reply // nil after the connection has failed
}

// newMuxClient starts a client on stream. spawn runs its goroutines.
func newMuxClient(stream io.ReadWriteCloser, spawn func(func()) bool) *muxClient {
	p := &muxClient{
		stream: stream, writer: newFrameWriter(stream), done: make(chan struct{}), pending: map[uint32]chan reply{},
	}
	write := func() {
		p.writer.writeLoop(p.done)
		p.close()
	}
	if !spawn(write) || !spawn(p.readLoop) {
		p.close()
	}
	return p
}

// close fails all pending calls with an unknown outcome.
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

// call sends a request and waits for the response, until ctx ends or RequestTimeout passes.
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
	case r := <-c: // the response arrived just before the connection closed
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
