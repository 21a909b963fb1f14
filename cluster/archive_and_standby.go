package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/plugindir"
)

func (n *Node) newArchiver() *archiver.Service {
	return archiver.New(archiver.Config{
		Logger: n.cfg.Logger, Node: n, Replica: n.replica, Raft: n.raft, Proposer: n.proposer,
		DataDir: n.cfg.Lock, Now: n.Now, RealNow: n.RealNow, PluginDirectory: plugindir.Dir(n.cfg.PluginDirectory),
		Keyring: n.Keys(), SealKeys: n.peers.tls.SealKeys, Seal: n.cfg.Seal, GivenSealKey: n.cfg.SealKey,
		Openers: n.keys.ArchiveOpeners, CallMember: n.callMember,
		Install: func(ctx context.Context, m *fsm.Machine, how backup.Installation) (fsm.RestoreReport, error) {
			return n.backup.Install(ctx, m, how)
		},
		Freshness: func() (time.Duration, time.Time) { return n.reads.StateAge(), n.reads.ResumedAt() },
		Recovered: n.reads.RecoveredAt,
	})
}

// CheckServing returns an error if this node must not serve clients, because its cluster is not known to be
// the primary. See archiver.Service.CheckServing.
func (n *Node) CheckServing(ctx context.Context) error { return n.archiver.CheckServing(ctx) }

// AdmitRequest is CheckServing for a request that needs a leader.
func (n *Node) AdmitRequest(ctx context.Context) error { return n.archiver.AdmitRequest(ctx) }

// NoteUnloggedToken reports a new batch token or JWT. See archiver.Service.LogAfterUnloggedTokens.
func (n *Node) NoteUnloggedToken() { n.archiver.NoteUnloggedToken() }

// OpenArchive opens an archive with the given keys and those of this cluster. The caller closes it.
func (n *Node) OpenArchive(ctx context.Context, access fsm.ArchiveAccess) (*archive.Archive, error) {
	return n.archiver.Open(ctx, access)
}

// PrepareArchive creates or checks the archive that a PutArchive is about to enable.
func (n *Node) PrepareArchive(ctx context.Context, access fsm.ArchiveAccess, takeOver bool) (fsm.ArchiveSetup, error) {
	return n.archiver.Prepare(ctx, access, takeOver)
}

// UnlockArchive returns the fsm.ArchiveConfig.SealKeys of a standby.
func (n *Node) UnlockArchive(ctx context.Context, access fsm.ArchiveAccess) ([]byte, error) {
	return n.archiver.Unlock(ctx, access)
}

// ArchiveTimelines returns the restorable moments of an archive.
func (n *Node) ArchiveTimelines(ctx context.Context, access fsm.ArchiveAccess) ([]fsm.ArchiveTimeline, error) {
	a, err := n.OpenArchive(ctx, access)
	if err != nil {
		return nil, archiver.Refusal(err)
	}
	defer a.Close()
	timelines, err := a.Timelines(ctx)
	return timelines, archiver.Refusal(err)
}

// The arguments of rpc.CallFlushArchive.
const (
	flushOnly       = ""
	flushAndAbandon = "abandon"
)

// FlushArchive returns when the archive has every write that was acknowledged before the call.
func (n *Node) FlushArchive(ctx context.Context) error { return n.flushArchive(ctx, flushOnly) }

// VerifyArchive is FlushArchive, but the leader also reads all objects again that a restore of the end needs.
func (n *Node) VerifyArchive(ctx context.Context) error {
	_, err := n.leader.Call(ctx, rpc.CallVerifyArchive, nil)
	return err
}

func (n *Node) serveVerifyArchive(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, n.archiver.Flush(ctx, true)
}

// CatchUpStandby returns when a standby has read the archive to its end. See archiver.Service.CatchUp.
func (n *Node) CatchUpStandby(ctx context.Context, root token.Hash) error {
	_, err := n.leader.Call(ctx, rpc.CallCatchUpStandby, root[:])
	return err
}

func (n *Node) serveCatchUpStandby(ctx context.Context, arg []byte) ([]byte, error) {
	var root token.Hash
	copy(root[:], arg)
	return nil, n.archiver.CatchUp(ctx, root)
}

// AbandonArchive marks the archive that a PutArchive is about to disable or move. See archiver.Service.Abandon.
func (n *Node) AbandonArchive(ctx context.Context) error { return n.flushArchive(ctx, flushAndAbandon) }

func (n *Node) flushArchive(ctx context.Context, how string) error {
	_, err := n.leader.Call(ctx, rpc.CallFlushArchive, []byte(how))
	return err
}

func (n *Node) serveFlushArchive(ctx context.Context, how []byte) ([]byte, error) {
	if string(how) == flushAndAbandon {
		return nil, n.archiver.Abandon(ctx)
	}
	return nil, n.archiver.Flush(ctx, false)
}

// LocalArchiveStatus returns the progress of this node. See archiver.Service.Status.
func (n *Node) LocalArchiveStatus() fsm.ArchiveStatus { return n.archiver.Status() }

// ArchiveStatus returns the progress of the leader.
func (n *Node) ArchiveStatus(ctx context.Context) (fsm.ArchiveStatus, error) {
	return queryLeader[fsm.ArchiveStatus](ctx, n.leader, rpc.CallArchiveStatus, nil)
}

func (n *Node) serveArchiveStatus(ctx context.Context, _ []byte) ([]byte, error) {
	st := n.archiver.Status()
	if st.Node == "" {
		return nil, rpc.ErrNotLeader
	}
	if st.Site != nil {
		st.Site.Copies = n.archiver.Copies(ctx)
	}
	return json.Marshal(st)
}

func (n *Node) serveStandbyCopy(ctx context.Context, arg []byte) ([]byte, error) {
	if from := rpc.CallerOf(ctx); from != "" && !n.raft.HasServer(from) {
		return nil, rpc.RefusedError("node " + from + " is not a member of the cluster")
	}
	return n.archiver.ServeCopy(ctx, arg)
}

// PromoteStandby makes this cluster the primary of its archive. After fsm.Invalid it is still a standby.
func (n *Node) PromoteStandby(ctx context.Context, ask fsm.PromotionRequest) (fsm.Promotion, error) {
	arg, err := json.Marshal(ask)
	if err != nil {
		return fsm.Promotion{}, err
	}
	p, err := queryLeader[fsm.Promotion](ctx, n.leader, rpc.CallPromoteStandby, arg)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.OutcomeUnknown {
		return p, fsm.Errorf(e.Code, "%v; whether the cluster was promoted is unknown, and the primary may be stopped. "+
			"Promote again if `grove operator standby status` still shows a standby", err)
	}
	if err == nil && n.WaitIndex(ctx, p.Restore.Applied) != nil {
		p.Warnings = append(p.Warnings, "this node has not received the promoted state yet")
	}
	return p, err
}

func (n *Node) servePromoteStandby(ctx context.Context, arg []byte) ([]byte, error) {
	var ask fsm.PromotionRequest
	if err := json.Unmarshal(arg, &ask); err != nil {
		return nil, rpc.RefusedError("malformed promotion")
	}
	// A promotion that has begun goes on without its client, so that one site serves in the end.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.TimeoutOf(rpc.CallPromoteStandby))
	defer cancel()
	p, err := n.archiver.Promote(ctx, ask)
	if err != nil {
		return nil, err
	}
	p.Restore.Effects = nil // they compare with the standby's own state
	return json.Marshal(p)
}
