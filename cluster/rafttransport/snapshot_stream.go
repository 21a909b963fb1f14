package rafttransport

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// leaderSilence is the time without data and without a heartbeat after which a follower gives up a
	// snapshot. It is twice the interval of a quiesced leader's heartbeats.
	leaderSilence = 2 * time.Second
	// A snapshotStream reads up to piecesAhead pieces of pieceBytes while Raft waits for the disk.
	piecesAhead = 64
	pieceBytes  = 16 << 10
)

var errSnapshotStalled = errors.New("the leader has stopped sending the snapshot")

// snapshotStream is the content of an incoming snapshot. Raft reads the content on its main loop,
// and without a deadline. If the leader's machine vanished meanwhile, the follower would not vote
// until TCP gives up, which takes minutes. A read from a snapshotStream fails instead.
type snapshotStream struct {
	pieces     chan []byte   // closed at the end; Raft detects an early end by the snapshot's size
	silence    time.Duration // leaderSilence, scaled
	heartbeats func() uint64 // the number of the leader's heartbeats so far
	unread     []byte
	err        error
}

// streamSnapshot returns rpc with a snapshotStream. Raft may respond before it has read all
// content. The response is passed on only after the rest has been discarded, because the next
// request follows on the same connection.
func (r *raftReceiver) streamSnapshot(ctx context.Context, rpc raft.RPC) raft.RPC {
	s := &snapshotStream{pieces: make(chan []byte, piecesAhead), silence: r.silence, heartbeats: r.answered.Load}
	response := make(chan raft.RPCResponse, 1)
	go func() { // ends with the connection
		pieces := s.pieces // nil after the end, when only the response is awaited
		for {
			piece := make([]byte, pieceBytes)
			n, err := io.ReadAtLeast(rpc.Reader, piece, 1)
			if err != nil {
				close(pieces)
				pieces = nil
			}
			select {
			case pieces <- piece[:n]:
			case a := <-response:
				io.Copy(io.Discard, rpc.Reader)
				rpc.RespChan <- a // buffered
				return
			case <-ctx.Done():
				return
			}
		}
	}()
	return raft.RPC{Command: rpc.Command, Reader: s, RespChan: response}
}

// Read implements io.Reader. It waits up to raftTimeout for a leader that still sends heartbeats.
func (s *snapshotStream) Read(b []byte) (int, error) {
	start := time.Now()
	for len(s.unread) == 0 && s.err == nil {
		heartbeats := s.heartbeats()
		select {
		case s.unread = <-s.pieces:
			if s.unread == nil {
				s.err = io.EOF
			}
		case <-time.After(s.silence):
			if s.heartbeats() == heartbeats || time.Since(start) >= raftTimeout {
				s.err = errSnapshotStalled
			}
		}
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, s.err
}
