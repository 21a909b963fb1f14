package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

// Behind a load balancer, an upload and its unseal keys reach different nodes. The holder of a pending restore
// therefore announces each change of it to the other members, which pass the keys of that snapshot on to the
// holder. A member that has missed the announcement asks for it when it gets a key. Of several uploads, the
// newest one counts.

// noticeTimeout bounds the wait for a member, so that a hung one does not hold up every key.
const noticeTimeout = 2 * time.Second

// pendingNotice describes a pending restore to the other members. The JSON names are on the wire.
type pendingNotice struct {
	Holder       string                 `json:"holder"` // a node ID
	Expires      time.Time              `json:"expires"`
	StoreEpoch   uint64                 `json:"store_epoch"`
	Fingerprints []fsm.ShareFingerprint `json:"fingerprints"` // of all sets of keys that open the snapshot
	Shares       int                    `json:"shares"`
	Threshold    int                    `json:"threshold"`
	Progress     int                    `json:"progress"`
	Nonce        string                 `json:"nonce"`
}

// remoteRestore is this node's knowledge of a restore that waits at another member.
type remoteRestore struct {
	mu     sync.Mutex
	notice *pendingNotice // the newest upload, or nil

	searching sync.Mutex // guards the next two
	searched  time.Time  // when the last search began
	searchErr error
}

// record takes the notice of a member, which is nil if no restore waits there.
func (r *remoteRestore) record(member string, n *pendingNotice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notice == nil || r.notice.Holder == member || (n != nil && n.Expires.After(r.notice.Expires)) {
		r.notice = n
	}
}

// remoteNotice returns the notice of another member's restore, or nil if there is none or it is void.
func (svc *Service) remoteNotice() *pendingNotice {
	svc.remote.mu.Lock()
	defer svc.remote.mu.Unlock()
	n := svc.remote.notice
	if n == nil || svc.isVoid(n.StoreEpoch, n.Expires) || !svc.cfg.Raft.HasServer(n.Holder) {
		return nil
	}
	return n
}

// ownNotice returns the notice of the restore that waits at this node, or nil.
func (svc *Service) ownNotice() *pendingNotice {
	b, h := svc.pendingBackup()
	if b == nil {
		return nil
	}
	var st fsm.AdmissionStatus
	svc.pending.keys.Describe(&st, b.UnsealKeys()...)
	n := &pendingNotice{
		Holder: svc.cfg.Raft.ID(), Expires: h.Expires, StoreEpoch: h.StoreEpoch,
		Shares: st.Shares, Threshold: st.Threshold, Progress: st.Progress, Nonce: st.Nonce,
	}
	for _, set := range b.UnsealKeys() {
		n.Fingerprints = append(n.Fingerprints, set.Fingerprints...)
	}
	return n
}

// exchangeNotices sends this node's notice to the other members, and records theirs. The error names those that
// have not answered.
func (svc *Service) exchangeNotices(ctx context.Context) error {
	own, err := json.Marshal(svc.ownNotice())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	servers := svc.cfg.Raft.Servers()
	failures := make([]error, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		if string(s.ID) != svc.cfg.Raft.ID() {
			calls.Go(func() { failures[i] = svc.exchangeNotice(ctx, s, own) })
		}
	}
	calls.Wait()
	return errors.Join(failures...)
}

func (svc *Service) exchangeNotice(ctx context.Context, member raft.Server, own []byte) error {
	var theirs *pendingNotice
	out, err := svc.cfg.RPC.Call(ctx, member, rpc.CallPendingNotice, own)
	if err != nil || json.Unmarshal(out, &theirs) != nil {
		return fmt.Errorf("node %s does not answer", member.ID)
	}
	svc.remote.record(string(member.ID), theirs)
	return nil
}

// ServePendingNotice serves rpc.CallPendingNotice.
func (svc *Service) ServePendingNotice(ctx context.Context, arg []byte) ([]byte, error) {
	var theirs *pendingNotice
	caller := rpc.CallerOf(ctx)
	if !svc.cfg.Raft.HasServer(caller) || json.Unmarshal(arg, &theirs) != nil {
		return nil, rpc.RefusedError("the notice is malformed, or not that of a member")
	}
	svc.remote.record(caller, theirs)
	return json.Marshal(svc.ownNotice())
}

// FindPending asks the other members for a restore that waits for keys, so that DescribePending and
// SubmitUnsealKey know it. The error names the members that have not answered.
func (svc *Service) FindPending(ctx context.Context) error {
	var version uint32
	svc.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	if version < encryptedBackupVersion {
		return nil
	}
	// Clients need no token for this, so one search runs at a time, and the waiting requests share the next one.
	asked := time.Now()
	r := &svc.remote
	r.searching.Lock()
	defer r.searching.Unlock()
	if !r.searched.After(asked) {
		r.searched = time.Now()
		r.searchErr = svc.exchangeNotices(context.WithoutCancel(ctx))
	}
	return r.searchErr
}

// relayKey passes a key of the snapshot to the holder. Other keys never leave this node.
func (svc *Service) relayKey(ctx context.Context, n *pendingNotice, key string) error {
	if share, err := shamir.Parse(key); err != nil || !slices.Contains(n.Fingerprints, share.Fingerprint()) {
		return ErrOtherKey
	}
	err := svc.callHolder(ctx, n, []byte(key))
	if refused, ok := errors.AsType[rpc.RefusedError](err); ok {
		return fsm.Errorf(fsm.Invalid, "node %s has the uploaded snapshot, and answers: %s", n.Holder, refused)
	}
	if rpc.NotApplied(err) {
		return fsm.Errorf(fsm.Invalid, "the key has changed nothing, because node %s has the uploaded snapshot and "+
			"does not answer. Start and unseal that node, or restore the snapshot again", n.Holder)
	}
	if err != nil {
		return err
	}
	return svc.cfg.Node.Barrier(ctx) // after the last key, the response describes the restored cluster
}

// callHolder makes rpc.CallPendingKey. An empty key discards the collected ones.
func (svc *Service) callHolder(ctx context.Context, n *pendingNotice, key []byte) error {
	holder, ok := localraft.FindServer(svc.cfg.Raft.Get(), raft.ServerID(n.Holder))
	if !ok {
		return rpc.NotSentError{Err: errors.New("the node is no member")}
	}
	_, err := svc.cfg.RPC.Call(ctx, holder, rpc.CallPendingKey, key)
	return err
}

// ServePendingKey returns the handler of rpc.CallPendingKey.
func (svc *Service) ServePendingKey(member KeyTaker) rpc.Handler {
	return func(ctx context.Context, key []byte) ([]byte, error) {
		if !svc.cfg.Raft.HasServer(rpc.CallerOf(ctx)) {
			return nil, rpc.RefusedError("only a member passes keys on")
		}
		if len(key) == 0 {
			svc.resetOwnKeys(ctx)
			return nil, nil
		}
		err := member.CheckTakesKeys()
		if err == nil {
			err = svc.submitOwnKey(ctx, string(key), member)
		}
		if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Invalid {
			return nil, rpc.RefusedError(e.Error())
		}
		return nil, err
	}
}
