package join

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// candidateWait is how long an unseal key waits for retry_join to find a cluster, which may
// have been initialized a moment ago.
const candidateWait = 5 * time.Second

// predecessorWait is how long the last unseal key waits for the leader to give up the former member with this
// node's ID. That usually takes three seconds.
const predecessorWait = 20 * time.Second

// findOfferedSecret returns the secret with which this node's seal answers the offer of c. If there
// is none, the error says what the node needs instead.
func (j *Joiner) findOfferedSecret(ctx context.Context, c *candidate, leader string) (*enroll.Secret, error) {
	if err := j.candidates.recentFailure(c); err != nil {
		return nil, err
	}
	secret, err := j.answerOffer(ctx, c, leader)
	j.candidates.recordFailure(c, err)
	return secret, err
}

func (j *Joiner) answerOffer(ctx context.Context, c *candidate, leader string) (*enroll.Secret, error) {
	offer, err := j.cfg.Enroll.FetchOffer(leader)
	if err != nil {
		return nil, err
	}
	j.candidates.setOffer(c, offer)
	return j.cfg.Enroll.AnswerOffer(ctx, offer)
}

// UnsealStatus describes the cluster with unseal keys towards which the node has made most progress.
func (j *Joiner) UnsealStatus() fsm.AdmissionStatus { return j.candidates.status() }

// WrongKeys returns the number of unseal keys that SubmitUnsealKey has refused as wrong.
func (j *Joiner) WrongKeys() uint64 { return j.wrongKeys.Load() }

// ResetUnsealKeys discards the keys that SubmitUnsealKey has collected.
func (j *Joiner) ResetUnsealKeys() { j.candidates.dropShares() }

// SubmitUnsealKey collects one unseal key of a cluster that the node has found. The last required key
// makes the node join.
func (j *Joiner) SubmitUnsealKey(ctx context.Context, key string) error {
	share, err := shamir.Parse(key)
	if err != nil {
		j.wrongKeys.Add(1)
		return fsm.Errorf(fsm.Invalid, "%v", err)
	}
	c, err := j.findCandidateOf(ctx, share)
	if err != nil {
		return err
	}
	req, shares, err := j.candidates.addShare(c, share, j.cfg.Rand)
	if shares == nil {
		return err
	}
	secret, err := shamir.Combine(shares)
	if err != nil {
		return fsm.Errorf(fsm.Invalid, "combining the unseal keys: %v", err)
	}
	req.secret = enroll.UnsealSecret(secret)
	req.takeUpKeys = func() error { return j.wrapForOffer(secret, j.candidates.offerOf(c)) }
	if j.cfg.Seal.WantsUnsealKeys() {
		if err := req.takeUpKeys(); err != nil {
			return err
		}
	}
	if err := j.joinAfterPredecessor(ctx, req); err != nil {
		return err // the shares remain, so submitting any of them again repeats the join
	}
	j.cfg.Logger.Info("joined with unseal keys", "through", req.api)
	return nil
}

// joinAfterPredecessor repeats a join while the leader waits for the former member with this node's ID to stay
// silent. Unlike retry_join, an unseal script makes no second attempt.
func (j *Joiner) joinAfterPredecessor(ctx context.Context, req joinRequest) error {
	waiting, cancel := context.WithTimeout(ctx, predecessorWait)
	defer cancel()
	for {
		err := j.join(ctx, req)
		if !membership.MustWaitForPredecessor(err) {
			return err
		}
		if task.Sleep(waiting, time.Second); waiting.Err() != nil {
			return err
		}
	}
}

// wrapForOffer makes the unseal keys of the offer the seal of this node, so
// that they encrypt its first credentials. secret is the result of combining the keys.
func (j *Joiner) wrapForOffer(secret []byte, offer enroll.Offer) error {
	recipient, err := seal.NewRecipient(secret, offer.Threshold, offer.Fingerprints)
	if err != nil {
		return err
	}
	j.cfg.Identity.Lock() // Init and a concurrent join hold it while they start Raft
	defer j.cfg.Identity.Unlock()
	if j.cfg.Raft.Get() != nil {
		return errAlreadyMember()
	}
	if j.cfg.Identity.CurrentLocked().ClusterID != "" && len(j.cfg.Seal.KeySets()) > 0 {
		// A member without a log keeps the seal of its credentials, because the offer is not
		// authenticated.
		return nil
	}
	return j.cfg.Seal.WrapFor(recipient)
}

// findCandidateOf returns the cluster whose offer lists the share. The offers are fetched again
// before a share is refused, because the keys may be new.
func (j *Joiner) findCandidateOf(ctx context.Context, share shamir.Share) (*candidate, error) {
	if c := j.candidates.find(share); c != nil {
		return c, nil
	}
	if j.cfg.Discovery.Automatic() {
		j.candidates.waitForFirst(ctx, candidateWait)
	}
	known := j.candidates.requests()
	if len(known) == 0 && j.cfg.Discovery.Automatic() { // the key shows that a cluster exists
		return nil, fsm.Errorf(fsm.Invalid, "Vault is not initialized: this node has no data, and has found no cluster "+
			"with a leader through retry_join. Start and unseal the other nodes, and then enter the key again. "+
			"Do not initialize this node: that would create a second, empty cluster")
	}
	if len(known) == 0 {
		return nil, fsm.Errorf(fsm.Invalid, "Vault is not initialized: this node has found no cluster. "+
			"Run `grove operator init` or `grove operator raft join`, or check retry_join")
	}
	var failure error
	for c, req := range known { // order: each is independent
		if err := j.refreshOffer(ctx, c, req); err != nil {
			failure = err
		}
	}
	switch c := j.candidates.find(share); {
	case c != nil:
		return c, nil
	case failure != nil:
		return nil, fsm.Errorf(fsm.Unavailable, "checking the unseal key: %v", failure)
	case !j.candidates.status().Waiting:
		return nil, fsm.Errorf(fsm.Invalid,
			"the cluster has no unseal keys: create some with `grove operator rekey` on a member")
	}
	j.wrongKeys.Add(1)
	return nil, fsm.Errorf(fsm.Invalid, "invalid key: it is not one of the present unseal keys of the cluster")
}

func (j *Joiner) refreshOffer(ctx context.Context, c *candidate, req joinRequest) error {
	p, err := j.cfg.Discovery.Locate(req.withValues(ctx), req.api)
	if err != nil {
		return err
	}
	offer, err := j.cfg.Enroll.FetchOffer(p.Leader)
	if err == nil {
		j.candidates.setOffer(c, offer)
	}
	return err
}
