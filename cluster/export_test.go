package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/internal/join"
	"github.com/tokengrove/grove/cluster/internal/leader"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/test/poll"
)

// Secrets returns the secrets that must appear nowhere outside credentials.json.
func Secrets(dir, joinToken string) ([][]byte, error) {
	c, err := pki.Load(dir)
	if err != nil {
		return nil, err
	}
	t, err := pki.ParseJoinToken(joinToken)
	if err != nil {
		return nil, err
	}
	return [][]byte{c.Key.Seed(), c.Bundle.Issuing().Key.Seed(), t.Key().Seed(), []byte(joinToken)}, nil
}

// Rejoin joins with the data of a former member, which Join would refuse.
func (n *Node) Rejoin(ctx context.Context, api string) error {
	return n.admission.joiner.JoinThrough(ctx, api)
}

// Gossips returns how many nodes gossip knows, this one included.
func (n *Node) Gossips() int { return len(n.peers.Gossip.Addresses()) + 1 }

// GossipPoolSize is like Gossips, but also counts nodes without valid metadata.
func (n *Node) GossipPoolSize() int {
	mu := privateField[sync.Mutex](n.peers.Gossip, "mu")
	mu.Lock()
	defer mu.Unlock()
	if list := *privateField[*memberlist.Memberlist](n.peers.Gossip, "list"); list != nil {
		return list.NumMembers()
	}
	return 0
}

// Signer is the fingerprint of the authority that has signed the node's certificate.
func (n *Node) Signer() string { return n.peers.TLS.Current().SignedBy }

// Authorities returns the number of CAs that the node trusts.
func (n *Node) Authorities() int { return len(n.peers.TLS.Current().Bundle.Authorities) }

// HasSealKey reports whether the node holds the seal key of the last rotation that it has applied.
func (n *Node) HasSealKey() bool {
	var ring *keyring.Ring
	n.View(func(m *fsm.Machine) { ring = m.Keyring() })
	return n.peers.TLS.SealKeys().Following(ring).Generation >= ring.SealKey.Generation
}

// LoseAuthority makes the cluster trust a CA, discards its key, and returns its fingerprint.
func (n *Node) LoseAuthority() (string, error) {
	s := n.peers.TLS.Current()
	a, err := pki.NewAuthority(n.cfg.Rand, s.Name.Cluster, n.cfg.Now())
	if err != nil {
		return "", err
	}
	trust := fsm.Trust{Version: 1, Authorities: [][]byte{s.Bundle.Issuing().Certificate.Raw, a.Certificate.Raw}}
	_, err = n.transferConfig().Proposer.Apply(n.tasks.Context(), &fsm.PutTrust{Trust: trust})
	return a.Fingerprint().String(), err
}

// CallEverything makes the calls that are reserved for members, and returns their errors.
func (n *Node) CallEverything(addr string) []error {
	f := n.peers.TLS.Current().Bundle.Issuing().Fingerprint()
	var errs []error
	for _, kind := range []byte{rpc.CallPropose, rpc.CallReadIndex, rpc.CallRemove, rpc.CallStepDown, rpc.CallRotate, rpc.CallTrust, rpc.CallAuthority} {
		_, err := n.peers.RPC.Call(n.tasks.Context(), anyoneAt(addr), kind, f[:])
		errs = append(errs, err)
	}
	return errs
}

func anyoneAt(addr string) raft.Server { return raft.Server{Address: raft.ServerAddress(addr)} }

// dialPatiently repeats a dial that has failed so late that the server may have given up the handshake, as
// on a busy machine. Such a failure says nothing about the peer.
func dialPatiently(dial func() (net.Conn, error)) (net.Conn, error) {
	for end := time.Now().Add(poll.Patience); ; {
		start := time.Now()
		if conn, err := dial(); err == nil || time.Since(start) < peertls.DialTimeout || start.After(end) {
			return conn, err
		}
	}
}

// DialAll dials a node with each protocol that members use. Without an ID, any member at addr will do.
func (n *Node) DialAll(id, addr string) map[string]error {
	errs := map[string]error{}
	for _, proto := range []string{peertls.ProtoRaft, peertls.ProtoCalls, peertls.ProtoMux} {
		conn, err := dialPatiently(func() (net.Conn, error) {
			return n.peers.Port.Dial(proto, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(addr)}, 5*time.Second)
		})
		if err == nil {
			conn.Close()
		}
		errs[proto] = err
	}
	return errs
}

// OldLinks counts the connections that were opened under an older CA bundle.
func (n *Node) OldLinks() (old int) {
	mu := privateField[sync.Mutex](n.peers.Port, "mu")
	mu.Lock()
	defer mu.Unlock()
	for _, c := range reflect.ValueOf(n.peers.Port).Elem().FieldByName("open").MapKeys() {
		if c.Elem().FieldByName("version").Uint() < n.peers.TLS.Current().Bundle.Version {
			old++
		}
	}
	return old
}

// Enroll obtains credentials without joining.
func (n *Node) Enroll(ctx context.Context, api, token string) error {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	cfg := n.joinConfig()
	by, err := cfg.Enroll.FindSecret(token)
	if err != nil {
		return err
	}
	p, err := cfg.Discovery.Locate(ctx, api)
	if err != nil {
		return err
	}
	if by.IsEmpty() {
		offer, err := cfg.Enroll.FetchOffer(p.Leader)
		if err != nil {
			return err
		}
		if by, err = cfg.Enroll.AnswerOffer(ctx, offer); err != nil {
			return err
		}
	}
	return cfg.Enroll.RequestCertificate(ctx, p.Leader, p.ClusterID, by, func() bool { return n.duplicates.WaitsIn(p.ClusterID) })
}

func (n *Node) joinConfig() join.Config { return *privateField[join.Config](n.admission.joiner, "cfg") }

func (n *Node) transferConfig() leader.TransferConfig {
	return *privateField[leader.TransferConfig](n.transfer, "cfg")
}

// StallDisk blocks log writes until release is called. It returns the last index on disk, which can
// be ahead of Raft's.
func (n *Node) StallDisk() (last uint64, release func()) {
	unblock := n.raft.Store().BlockWrites()
	last, err := n.raft.Store().LastIndex()
	if err != nil {
		panic(err)
	}
	return last, sync.OnceFunc(unblock)
}

// DiskLatency returns the speed of the node's disk.
func (n *Node) DiskLatency() raftlog.Latency { return n.raft.Store().Latency(time.Now()) }

// FailWrites makes log writes fail at once, or work again.
func (n *Node) FailWrites(fail bool) {
	privateField[atomic.Bool](n.raft.Store(), "entriesLost").Store(fail)
}

// LastIndex is the last index of the node's log.
func (n *Node) LastIndex() uint64 { return n.raft.LastIndex() }

// RaftLeads reports whether Raft has elected this node: it may not serve as the leader yet.
func (n *Node) RaftLeads() bool { return n.raft.Get().State() == raft.Leader }

// Committed is the last index that the node knows to be committed.
func (n *Node) Committed() uint64 { return n.raft.CommitIndex() }

// IneligibleReason returns why the node must not lead.
func (n *Node) IneligibleReason() string { return n.guards.IneligibleReason() }

// Log puts an entry into the log as it is.
func (n *Node) Log(entry []byte) { n.raft.Get().Apply(entry, time.Minute) }

// RemoveDeadServer removes a node as the autopilot would.
func (n *Node) RemoveDeadServer(id string) error {
	p := n.memberAdmin.members.Autopilot()
	if p == nil {
		return rpc.ErrNotLeader
	}
	return n.memberAdmin.members.RemoveDeadServer(p, raft.ServerID(id))
}

// Promote gives a node its vote.
func (n *Node) Promote(id string) error {
	s, _ := localraft.FindServer(n.raft.Get(), raft.ServerID(id))
	return n.memberAdmin.members.Promote(n.tasks.Context(), n.raft.Get(), s.ID, s.Address)
}

// RestoreLate hands Raft a snapshot as one that was frozen in the term before.
func (n *Node) RestoreLate(file []byte) error {
	r := n.raft.Get()
	return r.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: int64(len(file))}, backup.TermGuardReader{Reader: bytes.NewReader(file), Raft: n.raft, End: raftlog.Position{Index: r.LastIndex() + 1, Term: r.CurrentTerm() - 1}}, 0)
}

// DemoteEmpty takes the votes of nodes at once, as if they had returned without their data.
func (n *Node) DemoteEmpty(ids ...raft.ServerID) (err error) {
	n.memberAdmin.members.ChangeLock().Lock()
	defer n.memberAdmin.members.ChangeLock().Unlock()
	for _, id := range ids {
		err = errors.Join(err, n.memberAdmin.members.DemoteVoter(n.tasks.Context(), n.raft.Get(), id))
	}
	return err
}

// AwaitChange waits for the end of the change of the members that is in progress.
func (n *Node) AwaitChange() { n.DuringChange(func() {}) }

// DuringChange runs f as a change of the members.
func (n *Node) DuringChange(f func()) {
	n.memberAdmin.members.ChangeLock().Lock()
	defer n.memberAdmin.members.ChangeLock().Unlock()
	f()
}

// DemoteAndPromote takes the vote of a node and gives it back: two changes of the configuration.
func (n *Node) DemoteAndPromote(id string) error {
	n.memberAdmin.members.ChangeLock().Lock()
	defer n.memberAdmin.members.ChangeLock().Unlock()
	s, _ := localraft.FindServer(n.raft.Get(), raft.ServerID(id))
	if err := n.memberAdmin.members.DemoteVoter(n.tasks.Context(), n.raft.Get(), s.ID); err != nil {
		return err
	}
	return n.raft.WaitForFuture(n.raft.Get().AddVoter(s.ID, s.Address, 0, membership.ChangeTimeout))
}

// RewriteConfiguration logs the present configuration again.
func (n *Node) RewriteConfiguration() error {
	return n.raft.WaitForFuture(n.raft.Get().AddVoter(raft.ServerID(n.ID()), raft.ServerAddress(n.Addr()), 0, 0))
}

// AutopilotAge returns how long the autopilot has been running, or 0.
func (n *Node) AutopilotAge() time.Duration {
	p := n.memberAdmin.members.Autopilot()
	if p == nil {
		return 0
	}
	return time.Since(*privateField[time.Time](p, "started"))
}

// Diverge flips a bit in the hash of the newest token on this replica only, and returns the
// original hash.
func (n *Node) Diverge() (gone token.Hash, err error) {
	mu, machine := privateField[sync.RWMutex](n.replica, "mu"), privateField[*fsm.Machine](n.replica, "machine")
	mu.Lock()
	defer mu.Unlock()
	f := (*machine).Freeze()
	count, seen := 0, 0
	if err := f.Encoded(func(k fsm.RowKind, _ []byte) error {
		if k == fsm.RowToken {
			count++
		}
		return nil
	}); err != nil {
		return gone, err
	}
	to := fsm.NewRestorer()
	err = f.Encoded(func(k fsm.RowKind, body []byte) error {
		if k == fsm.RowToken {
			if seen++; seen == count {
				var row forest.TokenRow
				if err := fsm.DecodeTokenRow(string(body), &row); err != nil {
					return err
				}
				gone = row.Record.Hash
				other := gone
				other[5] ^= 1
				body = bytes.Replace(body, gone[:], other[:], 1)
			}
		}
		return to.Add(k, bytes.Clone(body))
	})
	if err != nil {
		return gone, err
	}
	*machine, err = to.Finish()
	return gone, err
}

// Running reports whether Raft runs.
func (n *Node) Running() bool { return n.raft.Get() != nil }

// Vote returns the error with which the store would withhold a vote. It stores none, because that
// would race with a vote of Raft.
func (n *Node) Vote() error { return privateField[raftlog.Hooks](n.raft.Store(), "hooks").CheckVote() }

// VoteAt returns nil if a node with the join index admitted may campaign or vote.
func (n *Node) VoteAt(admitted uint64) error {
	joinIndex := privateField[atomic.Uint64](n.joinConfig().LogGuard, "joinIndex")
	before := joinIndex.Swap(admitted)
	defer joinIndex.Store(before)
	if n.guards.CheckCampaign() == nil {
		return nil
	}
	return n.Vote()
}

// Incarnation returns the incarnation of the data directory.
func (n *Node) Incarnation() string { return n.identity.Incarnation() }

// KnownIndex returns the last index that an incarnation reported to this leader.
func (n *Node) KnownIndex(incarnation string) uint64 {
	return n.memberAdmin.members.Reports().Positions()[incarnation].Index
}

// TakeSnapshot makes the node take a snapshot of its state, and cut its log before it.
func (n *Node) TakeSnapshot() error { return n.raft.WaitForFuture(n.raft.Get().Snapshot()) }

// privateField returns a pointer to an unexported field of a struct in another package. Tests use
// it to inject faults and to inspect state, so that the packages need no hooks for tests.
func privateField[T any](structPointer any, path ...string) *T {
	v := reflect.ValueOf(structPointer).Elem()
	for _, name := range path {
		v = v.FieldByName(name)
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface().(*T)
}

// InitAtOnce is Init without the wait for the first election timeout.
func (n *Node) InitAtOnce(ctx context.Context, c fsm.Initialize) error {
	if err := n.identity.CheckDataDir(); err != nil {
		return err
	}
	if _, err := n.runner.Bootstrap(c.ClusterID); err != nil {
		return err
	}
	n.SkipTimeout()
	return n.Init(ctx, c)
}

// SkipTimeout makes a node without a leader campaign now. Raft checks the last contact with a
// leader as soon as its timeout is lowered.
func (n *Node) SkipTimeout() { n.raft.TriggerHeartbeats() }

// ElectionTimeout returns Raft's current election timeout.
func (n *Node) ElectionTimeout() time.Duration {
	return n.raft.Get().ReloadableConfig().ElectionTimeout
}

// TransferThrough transfers the leadership. link stands for the network, and may call deliver to pass
// the request to campaign to the successor.
func (n *Node) TransferThrough(ctx context.Context, link func(deliver func()) error) error {
	cfg := n.transferConfig()
	askToCampaign := cfg.AskToCampaign
	cfg.AskToCampaign = func(_ context.Context, s raft.Server) error {
		return link(func() { askToCampaign(ctx, s) })
	}
	return leader.NewTransfer(cfg).ToBest(ctx)
}

// AskToTakeOver sends the request of a slow leader of term to another node.
func (n *Node) AskToTakeOver(ctx context.Context, id string, term uint64) error {
	servers := n.raft.Servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	return n.transferConfig().AskToTakeOver(ctx, servers[i], term)
}

// HandOverTo transfers the leadership as a slow leader does.
func (n *Node) HandOverTo(ctx context.Context, id string) error {
	return n.transfer.To(ctx, raft.ServerID(id))
}

// RaftKnowsLeader reports whether Raft itself leads or follows a leader.
func (n *Node) RaftKnowsLeader() bool {
	_, id := n.raft.Get().LeaderWithID()
	return id != ""
}

// FallBehind makes the replica lag for ever.
func (n *Node) FallBehind() { n.replica.NoteCommitted(1 << 40) }

// AnswerSurvey returns the node's report to a leader that may be slow.
func (n *Node) AnswerSurvey(ctx context.Context) ([]byte, error) {
	return n.peers.RPC.CallLocal(ctx, rpc.CallSurvey, nil)
}

// StallSnapshots blocks the first write of a restore until release is called.
func (n *Node) StallSnapshots() (release func()) {
	field := reflect.ValueOf(n.replica).Elem().FieldByName("restore").FieldByName("uncommitted")
	u, released := (*snapshotstore.Uncommitted)(field.UnsafePointer()), make(chan struct{})
	watch := u.Watch
	u.Watch = func(write func() error) error { return watch(func() error { <-released; return write() }) }
	return sync.OnceFunc(func() { close(released) })
}

// BackupsThrough returns a service for the replays of n, which reaches the cluster through node.
func BackupsThrough(n *Node, node backup.Node) *backup.Service {
	return backup.New(backup.Config{Logger: n.cfg.Logger, Node: node, Replica: n.replica, HoldsSealKey: n.keys.Seal.Holds})
}

// BackupsWithMemoryFor returns a backup service whose memory is full after it has measured its heap that often.
func BackupsWithMemoryFor(n *Node, measurements int) *backup.Service {
	const bytes = 1 << 40
	heap := func(bool) int64 {
		if measurements--; measurements < -1 { // the first one precedes the work
			return bytes
		}
		return 0
	}
	return backup.New(backup.Config{
		Logger: n.cfg.Logger, Node: n, Replica: n.replica, Raft: n.raft, Now: n.Now, HoldsSealKey: n.keys.Seal.Holds,
		Memory: memory.NewAccount(memory.Config{Bytes: bytes, Heap: heap}),
	})
}

// StallFreeSpace blocks the queries of the disk's free space until release is called. No diagnosis may be running.
func (n *Node) StallFreeSpace() (release func()) {
	query, released := n.diagnostics.freeSpace, make(chan struct{})
	n.diagnostics.freeSpace = func(dir string) (int64, error) { <-released; return query(dir) }
	return sync.OnceFunc(func() { close(released) })
}

// ReportFreeSpace makes the node report the value of free as the room on its disk. No diagnosis may be running.
func (n *Node) ReportFreeSpace(free *atomic.Int64) {
	n.diagnostics.freeSpace = func(string) (int64, error) { return free.Load(), nil }
	n.SetServerDetails(func() diagnosis.Details { return diagnosis.Details{} })
}

// HoldTransferLock makes the node look as if it were transferring its leadership, until release is called.
func (n *Node) HoldTransferLock() (release func()) {
	n.transfer.RestoreLock().Lock()
	return n.transfer.RestoreLock().Unlock
}

// AgeArchive moves the time at which this leader's archive was last complete into the past. Shifting the clock
// cannot do that, because the lag is measured with the monotonic one.
func (n *Node) AgeArchive(by time.Duration) {
	field := reflect.ValueOf(n.archiveAdmin.archiver).Elem().FieldByName("term")
	term := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).MethodByName("Load").Call(nil)[0].Interface()
	mu, caughtUp := privateField[sync.Mutex](term, "mu"), privateField[time.Time](term, "caughtUp")
	mu.Lock()
	defer mu.Unlock()
	*caughtUp = caughtUp.Add(-by)
}

// StallSchedules blocks the calls to the folders of automatic snapshots until release is called.
func (n *Node) StallSchedules() (release func()) {
	mu := privateField[sync.Mutex](n.backup, "calls", "mu")
	mu.Lock()
	return mu.Unlock
}

// CheckJoinAddresses asks the retry_join addresses for other clusters now, and returns how many it found.
func (n *Node) CheckJoinAddresses() int {
	round := privateField[sync.Mutex](n.foreign, "roundMu")
	round.Lock()
	defer round.Unlock()
	n.foreign.CheckAddresses(n.tasks.Context())
	return len(n.foreign.Clusters())
}

// ClearService is a key service that encrypts nothing.
type ClearService = clearService

// RenewsListing reports whether a round renews the outdated record that another cluster lists this node.
// It leaves a current record either way, so that the caller can try again.
func (n *Node) RenewsListing() bool {
	round := privateField[sync.Mutex](n.foreign, "roundMu")
	round.Lock()
	defer round.Unlock()
	field := reflect.ValueOf(n.foreign).Elem().FieldByName("listing")
	listing := reflect.NewAt(field.Type(), field.Addr().UnsafePointer())
	before := listing.MethodByName("Load").Call(nil)[0].Elem()
	confirmAt := func(at time.Time) (existed bool) {
		l := reflect.New(before.Type())
		l.Elem().Set(before)
		*privateField[time.Time](l.Interface(), "confirmed") = at
		return !listing.MethodByName("Swap").Call([]reflect.Value{l})[0].IsNil()
	}
	confirmAt(time.Time{})
	n.foreign.CheckAddresses(n.tasks.Context())
	return confirmAt(time.Now())
}

// AskAcrossRotation asks a member with a later authority about this node, and reports whether it has answered.
func (n *Node) AskAcrossRotation(addr string) bool {
	n.member.AskAcrossRotation(n.tasks.Context(), addr)
	return privateField[atomic.Bool](n.member, "askedAcrossRotation").Load()
}

// IsSuperseded reports whether the node has decided to set its data aside.
func (n *Node) IsSuperseded() bool { return n.guards.IsSuperseded() }

// AddNamedMember adds a non-voter that never answers, and looks its name up.
func (n *Node) AddNamedMember(id, addr string) error {
	err := n.raft.WaitForFuture(n.raft.Get().AddNonvoter(raft.ServerID(id), raft.ServerAddress(addr), 0, 0))
	n.peers.Names.Refresh(n.peers.MemberHosts())
	return err
}
