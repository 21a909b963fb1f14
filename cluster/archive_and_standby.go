package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// archiveAdmin operates the archive of the log, and the standby that reads it. The leader does that
// work, so most methods either call the leader or serve such a call.
type archiveAdmin struct {
	archiver *archiver.Service
	leader   *leadership.Tracker
	peers    *peernet.Network
	applied  indexWaiter
}

// indexWaiter waits until the local replica has applied an index.
type indexWaiter interface {
	WaitIndex(ctx context.Context, index uint64) error
}

// CheckServing returns an error if this node must not serve clients, because its cluster is not known to be
// the primary. See archiver.Service.CheckServing.
func (a *archiveAdmin) CheckServing(ctx context.Context) error { return a.archiver.CheckServing(ctx) }

// AdmitRequest is CheckServing for a request that needs a leader.
func (a *archiveAdmin) AdmitRequest(ctx context.Context) error { return a.archiver.AdmitRequest(ctx) }

// NoteUnloggedToken reports a new batch token or JWT. See archiver.Service.LogAfterUnloggedTokens.
func (a *archiveAdmin) NoteUnloggedToken() { a.archiver.NoteUnloggedToken() }

// OpenArchive opens an archive with the given keys and those of this cluster. The caller closes it.
func (a *archiveAdmin) OpenArchive(ctx context.Context, access fsm.ArchiveAccess) (*archive.Archive, error) {
	return a.archiver.Open(ctx, access)
}

// PrepareArchive creates or checks the archive that a PutArchive is about to enable.
func (a *archiveAdmin) PrepareArchive(
	ctx context.Context, access fsm.ArchiveAccess, takeOver bool,
) (fsm.ArchiveSetup, error) {
	return a.archiver.Prepare(ctx, access, takeOver)
}

// UnlockArchive returns the keys with which this cluster can read an archive as a standby, in the
// form of fsm.ArchiveConfig.SealKeys.
func (a *archiveAdmin) UnlockArchive(ctx context.Context, access fsm.ArchiveAccess) ([]byte, error) {
	return a.archiver.Unlock(ctx, access)
}

// ArchiveTimelines returns the restorable moments of an archive.
func (a *archiveAdmin) ArchiveTimelines(ctx context.Context, access fsm.ArchiveAccess) ([]fsm.ArchiveTimeline, error) {
	opened, err := a.OpenArchive(ctx, access)
	if err != nil {
		return nil, archiver.Refusal(err)
	}
	defer opened.Close()
	timelines, err := opened.Timelines(ctx)
	return timelines, archiver.Refusal(err)
}

// The arguments of rpc.CallFlushArchive.
const (
	flushOnly       = ""
	flushAndAbandon = "abandon"
)

// FlushArchive returns when the archive has every write that was acknowledged before the call.
func (a *archiveAdmin) FlushArchive(ctx context.Context) error { return a.flushArchive(ctx, flushOnly) }

// VerifyArchive is FlushArchive, but the leader also rereads every object that a restore to the end
// of the archive needs.
func (a *archiveAdmin) VerifyArchive(ctx context.Context) error {
	_, err := a.leader.Call(ctx, rpc.CallVerifyArchive, nil)
	return err
}

func (a *archiveAdmin) serveVerifyArchive(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, a.archiver.Flush(ctx, true)
}

// CatchUpStandby returns when a standby has read the archive to its end. See archiver.Service.CatchUp.
func (a *archiveAdmin) CatchUpStandby(ctx context.Context, root token.Hash) error {
	_, err := a.leader.Call(ctx, rpc.CallCatchUpStandby, root[:])
	return err
}

func (a *archiveAdmin) serveCatchUpStandby(ctx context.Context, arg []byte) ([]byte, error) {
	var root token.Hash
	copy(root[:], arg)
	return nil, a.archiver.CatchUp(ctx, root)
}

// AbandonArchive marks the archive that a PutArchive is about to disable or move. See archiver.Service.Abandon.
func (a *archiveAdmin) AbandonArchive(ctx context.Context) error {
	return a.flushArchive(ctx, flushAndAbandon)
}

func (a *archiveAdmin) flushArchive(ctx context.Context, how string) error {
	_, err := a.leader.Call(ctx, rpc.CallFlushArchive, []byte(how))
	return err
}

func (a *archiveAdmin) serveFlushArchive(ctx context.Context, how []byte) ([]byte, error) {
	if string(how) == flushAndAbandon {
		return nil, a.archiver.Abandon(ctx)
	}
	return nil, a.archiver.Flush(ctx, false)
}

// LocalArchiveStatus returns the archive's status as this node sees it. See
// archiver.Service.Status.
func (a *archiveAdmin) LocalArchiveStatus() fsm.ArchiveStatus { return a.archiver.Status() }

// ArchiveStatus returns the archive's status as the leader sees it.
func (a *archiveAdmin) ArchiveStatus(ctx context.Context) (fsm.ArchiveStatus, error) {
	return queryLeader[fsm.ArchiveStatus](ctx, a.leader, rpc.CallArchiveStatus, nil)
}

func (a *archiveAdmin) serveArchiveStatus(ctx context.Context, _ []byte) ([]byte, error) {
	st := a.archiver.Status()
	if st.Node == "" {
		return nil, rpc.ErrNotLeader
	}
	if st.Site != nil {
		st.Site.Copies = a.archiver.Copies(ctx)
	}
	return json.Marshal(st)
}

func (a *archiveAdmin) serveStandbyCopy(ctx context.Context, arg []byte) ([]byte, error) {
	if a.peers.CalledByNonMember(ctx) {
		return nil, rpc.RefusedError("node " + rpc.CallerOf(ctx) + " is not a member of the cluster")
	}
	return a.archiver.ServeCopy(ctx, arg)
}

// PromoteStandby makes this cluster the primary of its archive. If the error has the code
// fsm.Invalid, the cluster is still a standby.
func (a *archiveAdmin) PromoteStandby(ctx context.Context, ask fsm.PromotionRequest) (fsm.Promotion, error) {
	arg, err := json.Marshal(ask)
	if err != nil {
		return fsm.Promotion{}, err
	}
	p, err := queryLeader[fsm.Promotion](ctx, a.leader, rpc.CallPromoteStandby, arg)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.OutcomeUnknown {
		return p, fsm.Errorf(e.Code, "%v; whether the cluster was promoted is unknown, and the primary may be stopped. "+
			"Promote again if `grove operator standby status` still shows a standby", err)
	}
	if err == nil && a.applied.WaitIndex(ctx, p.Restore.Applied) != nil {
		p.Warnings = append(p.Warnings, "this node has not received the promoted state yet")
	}
	return p, err
}

func (a *archiveAdmin) servePromoteStandby(ctx context.Context, arg []byte) ([]byte, error) {
	var ask fsm.PromotionRequest
	if err := json.Unmarshal(arg, &ask); err != nil {
		return nil, rpc.RefusedError("malformed promotion")
	}
	// A promotion that has begun goes on without its client, so that one site serves in the end.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.TimeoutOf(rpc.CallPromoteStandby))
	defer cancel()
	p, err := a.archiver.Promote(ctx, ask)
	if err != nil {
		return nil, err
	}
	p.Restore.Effects = nil // they describe changes to the standby's own state
	return json.Marshal(p)
}
