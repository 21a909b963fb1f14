package rpc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/poll"
)

func spawnGoroutine(f func()) bool { go f(); return true }

// muxServer is the server side of a mux connection, driven by the test.
type muxServer struct {
	net.Conn
	r *bufio.Reader
}

func newTestMux(t *testing.T) (*muxClient, muxServer) {
	a, b := net.Pipe()
	p := newMuxClient(a, spawnGoroutine)
	t.Cleanup(func() { p.close(); b.Close() })
	return p, muxServer{b, bufio.NewReader(b)}
}

func (a muxServer) next() (call uint32, kind byte, arg []byte, err error) {
	return readMuxFrame(a.r, make([]byte, muxHeaderSize))
}

func (a muxServer) answer(call uint32, status byte, payload []byte) {
	b := binary.BigEndian.AppendUint32(nil, call)
	b = binary.BigEndian.AppendUint32(append(b, status), uint32(len(payload)))
	a.Write(append(b, payload...))
}

// TestMuxClient: each call gets its own response, even if responses arrive out of order.
func TestMuxClient(t *testing.T) {
	t.Parallel()
	p, other := newTestMux(t)
	const calls = 200
	go func() {
		type asked struct {
			call uint32
			arg  []byte
		}
		var all []asked
		for range calls {
			call, kind, arg, err := other.next()
			if err != nil || kind != CallPropose {
				t.Errorf("call of kind %d, %v", kind, err)
				return
			}
			all = append(all, asked{call, arg})
		}
		slices.Reverse(all)
		for _, a := range all {
			other.answer(a.call, statusOK, append([]byte("re: "), a.arg...))
		}
	}()
	var wait sync.WaitGroup
	for i := range calls {
		wait.Go(func() {
			arg := fmt.Appendf(nil, "call %d", i)
			r, err := p.call(context.Background(), CallPropose, arg)
			if err != nil || r.status != statusOK || string(r.payload) != "re: "+string(arg) {
				t.Errorf("%s: %d %q, %v", arg, r.status, r.payload, err)
			}
		})
	}
	wait.Wait()
}

// TestMuxClientConnectionLost: pending calls fail with an unknown outcome, and later calls with
// NotSentError.
func TestMuxClientConnectionLost(t *testing.T) {
	t.Parallel()
	p, other := newTestMux(t)
	failed := make(chan error, 1)
	go func() {
		_, err := p.call(context.Background(), CallPropose, nil)
		failed <- err
	}()
	if _, _, _, err := other.next(); err != nil {
		t.Fatal(err)
	}
	other.Close()
	var unsent NotSentError
	if err := <-failed; err == nil || errors.As(err, &unsent) || NotApplied(err) {
		t.Errorf("a call under way: %v, want an unknown outcome", err)
	}
	<-p.done
	if _, err := p.call(context.Background(), CallPropose, nil); !errors.As(err, &unsent) || !NotApplied(err) {
		t.Errorf("a call afterwards: %v, want certainly not sent", err)
	}
	if !p.closed() {
		t.Error("the pipe does not say that it is closed")
	}
}

// TestMuxClientCancelsCalls: a cancelled call is forgotten, and its late response is ignored.
func TestMuxClientCancelsCalls(t *testing.T) {
	t.Parallel()
	p, other := newTestMux(t)
	ctx, cancel := context.WithCancel(context.Background())
	left := make(chan error, 1)
	go func() {
		_, err := p.call(ctx, CallTerm, nil)
		left <- err
	}()
	late, _, _, err := other.next()
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := <-left; !errors.Is(err, context.Canceled) {
		t.Errorf("a caller that left: %v", err)
	}
	go func() {
		other.answer(late, statusOK, nil)
		if call, _, _, err := other.next(); err == nil {
			other.answer(call, statusBusy, nil)
		}
	}()
	if r, err := p.call(context.Background(), CallTerm, nil); err != nil || r.status != statusBusy {
		t.Errorf("the next call: %d, %v", r.status, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) != 0 {
		t.Errorf("%d calls are remembered", len(p.pending))
	}
}

// TestFrameWriterBlocksWhenFull: the pending bytes are bounded.
func TestFrameWriterBlocksWhenFull(t *testing.T) {
	t.Parallel()
	r, w := io.Pipe()
	f := newFrameWriter(w)
	payload := make([]byte, maxMuxUnwritten)
	for range 2 {
		if !f.send(1, 1, payload) {
			t.Fatal("refused")
		}
		if len(f.pending) > maxMuxUnwritten {
			break
		}
	}
	blocked := make(chan bool, 1)
	go func() { blocked <- f.send(2, 1, nil) }()
	select {
	case <-blocked:
		t.Error("more than the bound was taken")
	case <-time.After(20 * time.Millisecond): // the sender is blocked
	}
	done := make(chan struct{})
	go f.writeLoop(done)
	go io.Copy(io.Discard, r)
	if ok := <-blocked; !ok {
		t.Error("a writer that waited for room was refused")
	}
	close(done)
	r.Close()
	poll.Until(t, "writeLoop has ended", func() bool { return !f.send(3, 1, nil) })
}

func TestReadMuxFrame(t *testing.T) {
	t.Parallel()
	whole := append([]byte{0, 0, 0, 7, CallTerm, 0, 0, 0, 4}, "body"...)
	call, kind, arg, err := readMuxFrame(bufio.NewReader(bytes.NewReader(whole)), make([]byte, muxHeaderSize))
	if call != 7 || kind != CallTerm || string(arg) != "body" || err != nil {
		t.Errorf("read back %d %d %q, %v", call, kind, arg, err)
	}
	for i := range whole {
		if _, _, _, err := readMuxFrame(bufio.NewReader(bytes.NewReader(whole[:i])), make([]byte, muxHeaderSize)); err == nil {
			t.Errorf("a frame cut after %d bytes was read", i)
		}
	}
	huge := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 7, CallTerm}, maxFrame+1)
	if _, _, _, err := readMuxFrame(bufio.NewReader(bytes.NewReader(huge)), make([]byte, muxHeaderSize)); err == nil {
		t.Error("a frame over the limit was read")
	}
}

// writeRecorder notes the size of every write.
type writeRecorder struct {
	net.Conn
	sizes []int
}

func (w *writeRecorder) Write(b []byte) (int, error) {
	w.sizes = append(w.sizes, len(b))
	return len(b), nil
}

// TestCoalescingConn: a frame of yamux is one write, with or without a body.
func TestCoalescingConn(t *testing.T) {
	t.Parallel()
	var w writeRecorder
	m := &coalescingConn{Conn: &w}
	head := func(kind byte, length uint32) []byte {
		return binary.BigEndian.AppendUint32([]byte{0, kind, 0, 0, 0, 0, 0, 1}, length)
	}
	for _, b := range [][]byte{head(yamuxTypeData, 5), []byte("hello"), head(1, 4096), head(yamuxTypeData, 0), head(yamuxTypeData, 12), head(yamuxTypeData, 3)} {
		if n, err := m.Write(b); n != len(b) || err != nil {
			t.Errorf("%d, %v", n, err)
		}
	}
	if want := []int{17, 12, 12, 24}; !slices.Equal(w.sizes, want) {
		t.Errorf("writes of %v bytes, want %v", w.sizes, want)
	}
}

// TestFrameWriterWritesDirectly: small frames are written without writeLoop and also concurrently
// with it. A failed stream refuses later frames.
func TestFrameWriterWritesDirectly(t *testing.T) {
	t.Parallel()
	r, w := io.Pipe()
	f := newFrameWriter(w)
	read := make(chan uint32, 1)
	next := func(in *bufio.Reader) {
		call, _, _, err := readMuxFrame(in, make([]byte, muxHeaderSize))
		if err != nil {
			call = 0
		}
		read <- call
	}
	in := bufio.NewReader(r)
	go next(in)
	if !f.send(7, CallTerm, make([]byte, 8)) { // writeLoop is not running
		t.Fatal("refused")
	}
	if call := <-read; call != 7 {
		t.Errorf("call %d arrived, want 7", call)
	}
	done := make(chan struct{})
	defer close(done)
	go f.writeLoop(done)
	var wait sync.WaitGroup
	const calls = 200
	for i := range calls {
		wait.Go(func() { f.send(uint32(i+1), CallTerm, make([]byte, i)) })
	}
	seen := map[uint32]bool{}
	for range calls {
		go next(in)
		seen[<-read] = true
	}
	wait.Wait()
	if len(seen) != calls || seen[0] {
		t.Errorf("%d of %d frames arrived whole", len(seen), calls)
	}
	r.Close()
	// The first frame may have been sent, or wait for the next write.
	poll.Until(t, "the failed stream refuses frames", func() bool { return !f.send(1, CallTerm, nil) })
}

func TestFrames(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	if err := WriteFrame(&b, 7, []byte("body")); err != nil {
		t.Fatal(err)
	}
	whole := b.Bytes()
	tag, p, err := ReadFrame(bufio.NewReader(bytes.NewReader(whole)))
	if tag != 7 || string(p) != "body" || err != nil {
		t.Errorf("read back %d %q, %v", tag, p, err)
	}
	for i := range whole {
		if _, _, err := ReadFrame(bufio.NewReader(bytes.NewReader(whole[:i]))); err == nil {
			t.Errorf("a frame cut after %d bytes was read", i)
		}
	}
	huge := binary.BigEndian.AppendUint32([]byte{1}, maxFrame+1)
	if _, _, err := ReadFrame(bufio.NewReader(bytes.NewReader(huge))); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("a frame over the limit: %v", err)
	}
}
