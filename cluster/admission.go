package cluster

import (
	"context"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/join"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/fsm"
)

// admission gets a node into a cluster: it creates one or joins one, and admits other nodes.
type admission struct {
	founder    *join.Founder
	joiner     *join.Joiner
	enrollment *enroll.Server
	unsealKeys *keys.UnsealKeys
	restores   *backup.Service
	raft       *localraft.Handle
	reads      *readindex.Service
	barrier    func(context.Context) error
}

// Init creates a cluster with this node as its only member. It fails with Invalid if the node is
// already in a cluster, or if a node that it is configured to join has a cluster or is creating one.
func (a *admission) Init(ctx context.Context, c fsm.Initialize) error { return a.founder.Init(ctx, c) }

// InitSealed is Init for a node with the seal "shamir". It returns the unseal keys, which encrypt
// the credentials from their first write on. If it returns both keys and an error, the cluster
// exists, but may not have recorded the keys in its state.
func (a *admission) InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error) {
	return a.founder.InitSealed(ctx, c, shares, threshold)
}

// Join makes this node a member of the cluster behind api, the API address of any member. If token
// is empty, the node uses its configured secret, its seal, or credentials that it already holds.
// nonVoter makes it a permanent non-voter.
//
// The error is fsm.ErrAwaitsUnsealKeys if SubmitUnsealKey can complete the join.
//
// The error is Invalid if the node has no secret, if a member refuses it, or if it is already in a
// cluster. In the last case nothing is sent or changed. Any answer from an address that has not
// proved its membership results in Unavailable.
func (a *admission) Join(ctx context.Context, api, token string, nonVoter bool) error {
	return a.joiner.Join(ctx, api, token, nonVoter)
}

// RetryJoin repeats Join in the background until the node is in a cluster, or until the next call.
// It keeps the values of ctx, but not its deadline.
func (a *admission) RetryJoin(ctx context.Context, api, token string, nonVoter bool) {
	a.joiner.RetryJoin(ctx, api, token, nonVoter)
}

// SubmitUnsealKey gives one unseal key to a node that has found a cluster through Config.Join or
// Join. The last required key makes the node join. The keys stay in memory, and are never sent. A
// wrong key is Invalid and does not affect the others. A member ignores the key, unless it waits
// for the unseal keys of an uploaded or restored snapshot, or for the new ones of an unfinished rekey.
// It passes the keys of an uploaded snapshot to the member that has received the upload.
func (a *admission) SubmitUnsealKey(ctx context.Context, key string) error {
	if a.raft.Get() != nil {
		return a.submitToMember(ctx, key)
	}
	err := a.joiner.SubmitUnsealKey(ctx, key)
	if a.raft.Get() == nil {
		return err
	}
	a.barrier(ctx) // the node has joined, even if it does not catch up in time
	return nil
}

// submitToMember offers a key to the pending restore first. Any other key may be one of the cluster, of an earlier
// restore or of a rekey.
func (a *admission) submitToMember(ctx context.Context, key string) error {
	if err := a.unsealKeys.CheckTakesKeys(); err != nil {
		return err
	}
	err := a.restores.SubmitUnsealKey(ctx, key, a.unsealKeys)
	if err != backup.ErrOtherKey {
		return err
	}
	if st := a.unsealKeys.Status(); st.Restored || st.RekeyUnfinished || a.unsealKeys.IsPresentKey(key) {
		return a.unsealKeys.Submit(ctx, key)
	}
	return err
}

// FindPendingRestore makes sure that AdmissionStatus and SubmitUnsealKey know a snapshot that waits for its keys at
// another member. The error names the members that have not answered.
func (a *admission) FindPendingRestore(ctx context.Context) error {
	if a.raft.Get() == nil {
		return nil
	}
	return a.restores.FindPending(ctx)
}

// ResetUnsealKeys discards the keys that SubmitUnsealKey has collected.
func (a *admission) ResetUnsealKeys() {
	a.joiner.ResetUnsealKeys()
	a.unsealKeys.Reset()
	a.restores.ResetUnsealKeys()
}

// AdmissionStatus describes the unseal keys of this node's cluster. On a node without a cluster, it
// describes the progress of a join with unseal keys.
func (a *admission) AdmissionStatus() fsm.AdmissionStatus {
	var st fsm.AdmissionStatus
	if a.raft.Get() == nil {
		st = a.joiner.UnsealStatus()
	} else {
		st = a.unsealKeys.Status()
		a.restores.DescribePending(&st)
		if st.Threshold == 0 && a.reads.StateAge() == fsm.UnknownAge { // a new member has not received the state yet
			offered := a.joiner.UnsealStatus()
			st.Shares, st.Threshold = offered.Shares, offered.Threshold
		}
	}
	st.WrongKeys = a.joiner.WrongKeys() + a.unsealKeys.WrongKeys()
	st.Admitted = a.enrollment.Admitted()
	return st
}

// MintJoinToken generates a join token and its hash. The token is valid only after a PutJoinToken
// command with that hash is applied.
func (a *admission) MintJoinToken() (text string, h fsm.JoinHash, err error) {
	return a.enrollment.MintJoinToken()
}
