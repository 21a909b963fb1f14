package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const freeSpaceTimeout = time.Second

// detailSource gathers the details of this node for a diagnosis.
type detailSource struct {
	server    atomic.Pointer[func() diagnosis.Details]                      // nil while the server starts
	capture   atomic.Pointer[func(context.Context, []byte) ([]byte, error)] // likewise; see HandleCaptures
	calls     detach.Detacher
	freeSpace func(dir string) (int64, error)
}

// SetServerDetails sets the source of the facts about this node's listeners and audit devices.
func (n *Node) SetServerDetails(source func() diagnosis.Details) { n.details.server.Store(&source) }

// MemberFacts asks this node and all members at once, until ctx ends. It needs no quorum.
func (n *Node) MemberFacts(ctx context.Context) []diagnosis.Node {
	st := n.Status()
	if p := st.Fault; p.Cause == fsm.CauseDuplicate { // it calls no member, so all would seem to be down
		return []diagnosis.Node{{ID: st.NodeID, Release: st.Release, Cause: string(p.Cause), Reason: p.Reason}}
	}
	servers := st.Servers
	if st.IsRemoved() { // no member would report that
		servers = append(servers, fsm.Server{ID: st.NodeID})
	}
	facts := make([]diagnosis.Node, len(servers))
	infos := make([]nodeinfo.Info, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { facts[i], infos[i] = n.fetchFacts(ctx, s) })
	}
	calls.Wait()
	// A node that was unreachable during its removal still has a configuration with itself.
	removed := slices.ContainsFunc(infos, func(in nodeinfo.Info) bool {
		return in.Leads() && !slices.Contains(in.Servers, st.NodeID)
	})
	for i := range facts {
		switch f := &facts[i]; {
		case f.ID != st.NodeID:
		case removed:
			f.Voter, f.Cause, f.Reason = false, string(fsm.CauseRemoved), "the leader does not list this node as a member"
		case f.Cause == "": // the report has the last examination, which may predate a fault
			f.Cause, f.Reason = string(st.Fault.Cause), st.Fault.Reason
		}
	}
	return facts
}

func (n *Node) fetchFacts(ctx context.Context, s fsm.Server) (diagnosis.Node, nodeinfo.Info) {
	asked := time.Now()
	in, err := n.peers.info.Fetch(ctx, s.ID, s.Address)
	if err != nil {
		return diagnosis.Node{ID: s.ID, Voter: s.Voter, Zone: s.Zone, Silent: true}, nodeinfo.Info{}
	}
	facts := diagnosis.Node{
		ID: s.ID, Voter: s.Voter, Release: in.Member.Version, ClockSkew: n.clocks.SkewOf(token.Instant(in.Clock), asked),
		Cause: string(in.Problem.Cause), Reason: in.Problem.Reason, DiskFull: in.DiskFull,
		Zone: in.Member.Zone,
	}
	member := raftServerOf(s)
	var details diagnosis.Details
	if out, err := n.callMember(ctx, member, rpc.CallDetails, nil); err == nil && json.Unmarshal(out, &details) == nil {
		facts.Details = &details
	}
	if _, err := n.peers.info.Fetch(ctx, s.ID, s.Address); err == nil { // the first call may have included a handshake
		facts.RoundTrip = n.peers.info.RoundTrip(s.Address)
	}
	return facts, in
}

func (n *Node) serveDetails(ctx context.Context, _ []byte) ([]byte, error) {
	server := n.details.server.Load()
	if from := rpc.CallerOf(ctx); server == nil || from != "" && !n.raft.HasServer(from) {
		return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
	}
	d, seal, archive := (*server)(), n.sealMigration.Status(), n.LocalArchiveStatus()
	d.Time, d.Seal, d.SealPending, d.SealFailure = n.RealNow(), seal.Stored, seal.Pending, seal.Failure
	if s := n.peers.tls.Current(); s != nil {
		authority := s.Bundle.Issuing().Certificate
		d.AuthorityStart, d.AuthorityEnd = authority.NotBefore, authority.NotAfter
	}
	d.ForeignClusters = n.foreign.foreignClusters()
	d.LookupWarning = n.lookupWarning()
	others, _ := n.raft.OtherVoters()
	d.SoleVoter = len(others) == 0
	if unreadable := n.foreign.unreadable.Load(); unreadable != nil {
		d.UnreadableJoinAddresses = *unreadable
	}
	if archive.Node != "" {
		d.RunsArchive, d.ArchiveLag, d.ArchiveError = true, archive.Lag, archive.Error
	}
	if archive.Site != nil {
		d.SiteLacks = slices.Concat(archive.Site.Lacks.AuditDevices, archive.Site.Lacks.SnapshotSchedules)
	}
	d.FormerSeals = cmp.Or(seal.Former, strings.Join(n.cfg.Seal.LeftServices(), ", "))
	n.View(func(m *fsm.Machine) {
		d.StateBytes, d.SealOtherKey = m.MemoryUsed(), seal.HasOtherKeyThan(m.Keyring().Wrapped)
	})
	var err error
	d.DiskFree, err = detach.Call(ctx, n.details.calls.At("the data directory"), freeSpaceTimeout,
		func(context.Context) (int64, error) { return n.details.freeSpace(n.cfg.DataDir) })
	if err != nil {
		d.DiskError = err.Error()
	}
	return json.Marshal(d)
}
