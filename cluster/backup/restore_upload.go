package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

const (
	// restoreTimeout bounds a restore after the whole file has arrived.
	restoreTimeout = 10 * time.Minute
	// restoreRetryInterval is how long a node waits before it sends a file again.
	restoreRetryInterval = 500 * time.Millisecond
	// pieceTimeout bounds each read and write of a file transfer between nodes.
	pieceTimeout = 30 * time.Second
	// lastPiece exceeds io.Copy's buffer size. If the last write fails, the leader may have
	// received the whole file nevertheless.
	lastPiece = 64 << 10
)

// restoreHeader is the argument of rpc.CallRestore. The snapshot follows it on the stream.
type restoreHeader struct {
	Size int64 `json:"size"`
	fsm.RestoreOptions
}

// Restore replaces the state of the running cluster with a snapshot. It works on any member. It
// first reads all of body, without a timeout, and the leader verifies the whole file before
// restoring it. After an Invalid or Unavailable error nothing was restored. The same holds for a report
// with AwaitsKeys, until SubmitUnsealKey has enough keys.
func (svc *Service) Restore(ctx context.Context, body io.Reader, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	if svc.cfg.Raft.Get() == nil {
		return fsm.RestoreReport{}, localraft.NoClusterError()
	}
	if !svc.uploadSem.TryAcquire() {
		return fsm.RestoreReport{}, fsm.Errorf(fsm.Unavailable,
			"another snapshot is being restored through this node: try again later")
	}
	defer svc.uploadSem.Release()
	// Unpack here, because leaders of an earlier release cannot read archives.
	content, locked, err := svc.openUpload(ctx, body, o)
	if err != nil {
		return fsm.RestoreReport{}, err
	}
	if locked != nil {
		return svc.awaitKeys(ctx, locked, content, o)
	}
	return svc.restorePlain(ctx, content, o)
}

// restorePlain restores a snapshot that is neither packed nor encrypted.
func (svc *Service) restorePlain(ctx context.Context, content io.Reader, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	file, err := svc.spoolUpload(content)
	if err != nil {
		return fsm.RestoreReport{}, err
	}
	defer file.remove()
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	secrets := svc.openS3Secrets()
	report, err := svc.restoreWithRetry(ctx, file, o)
	if err == nil {
		svc.resealS3Secrets(ctx, secrets)
	}
	return report, err
}

// restoreWithRetry passes the file to the leader, and repeats attempts that have no effect, for the time of an
// ordinary request. The client may have left by then, and would not expect its later writes to be erased.
func (svc *Service) restoreWithRetry(ctx context.Context, file *spool, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	start := time.Now()
	for {
		t, leaderCtx, err := svc.cfg.Leader.Wait(ctx, start)
		if err != nil {
			return fsm.RestoreReport{}, err
		}
		if time.Since(start) > rpc.RequestTimeout {
			return fsm.RestoreReport{}, fsm.Errorf(fsm.Unavailable,
				"nothing was restored, because no leader was ready within %s: try again", rpc.RequestTimeout)
		}
		var c fsm.RestoreReport
		if t.Local {
			c, err = svc.restoreOnLeader(ctx, file, o)
		} else {
			c, err = svc.sendRestore(ctx, t.Server, file, restoreHeader{file.Size(), o})
		}
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return c, svc.waitForRestore(ctx, c.Applied)
		case errors.As(err, &refused):
			return c, fsm.Errorf(fsm.Invalid, "%s", refused)
		case !rpc.NotApplied(err):
			return c, fsm.Errorf(fsm.OutcomeUnknown, "%v; whether the snapshot was restored is unknown. "+
				"If it was, only the tokens of the snapshot work. Repeat the restore to be sure", err)
		}
		if svc.cfg.Leader.WaitForChange(ctx, leaderCtx); errors.Is(err, rpc.ErrBusy) {
			task.Sleep(ctx, restoreRetryInterval)
		}
	}
}

// waitForRestore waits until this node has the restored state. The restore has happened, so a
// failure must not be Unavailable, which invites the client to restore a second time.
func (svc *Service) waitForRestore(ctx context.Context, index uint64) error {
	if err := svc.cfg.Node.WaitIndex(ctx, index); err != nil {
		return fsm.Errorf(fsm.OutcomeUnknown,
			"the snapshot was restored, but this node has not caught up with it: %v", err)
	}
	return nil
}

// spoolUpload copies r to a temporary file in the data directory.
func (svc *Service) spoolUpload(r io.Reader) (*spool, error) {
	var size int64
	file, err := svc.newSpool(func(w io.Writer) (err error) {
		size, err = io.Copy(w, r)
		return err
	})
	var path *os.PathError
	switch {
	case err == nil:
		return file, nil
	case errors.As(err, &path):
		return nil, fsm.Errorf(fsm.Unavailable, "cannot store the snapshot in the data directory, and nothing was "+
			"restored: %v", path.Err)
	case errors.Is(err, snapshot.ErrCorrupt):
		return nil, invalidSnapshot(err)
	}
	return nil, fsm.Errorf(fsm.Invalid, "the snapshot upload was interrupted after %d bytes; nothing was restored: %v",
		size, err)
}

// sendRestore sends the file to the leader.
func (svc *Service) sendRestore(
	ctx context.Context, leader raft.Server, file *spool, in restoreHeader,
) (fsm.RestoreReport, error) {
	var c fsm.RestoreReport
	head, err := json.Marshal(in)
	if err != nil {
		return c, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return c, err
	}
	st, err := svc.cfg.RPC.OpenStream(ctx, leader)
	if err != nil {
		return c, rpc.NotSentError{Err: err}
	}
	defer st.Close()
	stop := context.AfterFunc(ctx, func() { st.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	out, err := streamFile(ctx, st, string(leader.Address), head, file, in.Size)
	if err != nil {
		return c, err
	}
	return c, json.Unmarshal(out, &c)
}

// streamFile writes the request frame and the file to st, and reads the outcome.
func streamFile(
	ctx context.Context, st net.Conn, addr string, head []byte, file io.Reader, size int64,
) ([]byte, error) {
	st.SetDeadline(time.Now().Add(pieceTimeout))
	if err := rpc.WriteFrame(st, rpc.CallRestore, head); err != nil {
		return nil, rpc.NotSentError{Err: err}
	}
	// A leader can refuse without reading the file, so the outcome is read even after a write
	// error.
	sent, sendErr := io.Copy(stallTimeoutStream{st}, file)
	if ctx.Err() == nil {
		st.SetDeadline(time.Now().Add(restoreTimeout))
	}
	out, err := rpc.ReadOutcome(st, addr)
	if err != nil {
		if sendErr != nil && !rpc.NotApplied(err) && sent < size-lastPiece {
			return nil, rpc.NotSentError{Err: sendErr} // the leader restores only complete files
		}
		return nil, err
	}
	return out, nil
}

// stallTimeoutStream renews the deadline before each read and write.
type stallTimeoutStream struct{ net.Conn }

// Read implements io.Reader.
func (p stallTimeoutStream) Read(b []byte) (int, error) {
	p.SetReadDeadline(time.Now().Add(pieceTimeout))
	return p.Conn.Read(b)
}

// Write implements io.Writer.
func (p stallTimeoutStream) Write(b []byte) (int, error) {
	p.SetWriteDeadline(time.Now().Add(pieceTimeout))
	return p.Conn.Write(b)
}

// ServeRestoreStream is the leader's side of sendRestore. It reads the file from the reader's
// buffer, then from st.
func (svc *Service) ServeRestoreStream(ctx context.Context, st net.Conn, in *bufio.Reader, arg []byte) {
	st.SetDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	take := svc.cfg.Raft.RequireMember(func(ctx context.Context, arg []byte) ([]byte, error) {
		return svc.serveRestore(ctx,
			io.MultiReader(io.LimitReader(in, int64(in.Buffered())), stallTimeoutStream{st}), arg)
	})
	out, err := take(ctx, arg)
	st.SetWriteDeadline(time.Now().Add(pieceTimeout))
	rpc.WriteOutcome(st, out, err)
}

func (svc *Service) serveRestore(ctx context.Context, r io.Reader, arg []byte) ([]byte, error) {
	var in restoreHeader
	if err := json.Unmarshal(arg, &in); err != nil || in.Size < 0 {
		return nil, rpc.RefusedError("malformed restore")
	}
	r = io.LimitReader(r, in.Size)
	defer io.Copy(io.Discard, r) // the sender reads the outcome only after sending everything
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	if !svc.relaySem.TryAcquire() {
		return nil, rpc.ErrBusy
	}
	defer svc.relaySem.Release()
	file, err := svc.spoolRelayed(r, in.Size)
	if err != nil {
		return nil, err
	}
	defer file.remove()
	c, err := svc.restoreOnLeader(ctx, file, in.RestoreOptions)
	if err != nil {
		return nil, err
	}
	return json.Marshal(c)
}

// spoolRelayed stores a file of the given size that another node sends. That node repeats an interrupted
// transfer, but must not wait for room on this disk.
func (svc *Service) spoolRelayed(r io.Reader, size int64) (*spool, error) {
	file, err := svc.spoolUpload(r)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Unavailable {
		return nil, rpc.RefusedError("the leader " + e.Message)
	} else if err != nil {
		return nil, rpc.ErrBusy
	}
	if file.Size() != size {
		file.remove()
		return nil, rpc.ErrBusy
	}
	return file, nil
}
