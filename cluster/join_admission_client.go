package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

const (
	// maxOffer limits an offer, because its sender is not authenticated.
	maxOffer = 64 << 10
	// offerInterval is the least time between two offers that retry_join fetches from one cluster.
	offerInterval = 2 * time.Second
	// sealCallBurst is the number of offers that a node opens at once. After that it opens one in
	// each offerInterval, so that strangers cannot make it flood its key service.
	sealCallBurst = 3
	// candidateWait is how long an unseal key waits for retry_join to find a cluster, which may
	// have been initialized a moment ago.
	candidateWait = 5 * time.Second
)

// fetchOffer reads the offer of the leader at addr.
func (j *joiner) fetchOffer(addr string) (offer admissionOffer, err error) {
	conn, err := j.peers.port.DialTLS(addr, peertls.DialTimeout, peertls.OfferConfig())
	if err != nil {
		return offer, fmt.Errorf(
			"asking how to be admitted, which releases before 0.4.0 do only by a cluster key or a join token: %w", err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(peertls.DialTimeout))
	out, err := rpc.ReadOutcome(io.LimitReader(conn, maxOffer), addr)
	if err == nil {
		err = json.Unmarshal(out, &offer)
	}
	if err == nil && (offer.Threshold < 0 || offer.Threshold > len(offer.Fingerprints) ||
		len(offer.Fingerprints) > fsm.MaxUnsealKeys) {
		err = errors.New("the number of unseal keys is invalid")
	}
	if err != nil {
		return admissionOffer{}, fmt.Errorf("the offer of %s: %v", addr, err) // a stranger's refusal is not final
	}
	return offer, nil
}

// findOfferedSecret returns the secret with which this node's seal answers the offer of c. If there
// is none, the error says what the node needs instead.
func (j *joiner) findOfferedSecret(ctx context.Context, c *candidate, leader string) (*joinSecret, error) {
	if err := j.candidates.recentFailure(c); err != nil {
		return nil, err
	}
	secret, err := j.answerOffer(ctx, c, leader)
	j.candidates.recordFailure(c, err)
	return secret, err
}

func (j *joiner) answerOffer(ctx context.Context, c *candidate, leader string) (*joinSecret, error) {
	offer, err := j.fetchOffer(leader)
	if err != nil {
		return nil, err
	}
	j.candidates.setOffer(c, offer)
	switch {
	case offer.Seal != nil && offer.Seal.Type == j.cfg.Seal.Type():
		if err := j.sealCalls.Wait(ctx); err != nil {
			return nil, err
		}
		secret, err := j.cfg.Seal.Open(ctx, offerPurpose, offer.Seal)
		if err != nil {
			return nil, fmt.Errorf("the seal of this node does not have the key of the leader's seal: %w", err)
		}
		return proofSecret(peertls.ProtoSeal, secret), nil
	case offer.Threshold > 0:
		return nil, fsm.ErrAwaitsUnsealKeys
	case j.cfg.Seal.WantsUnsealKeys():
		return nil, errNoUnsealKeys
	}
	return nil, errNoJoinSecret
}

func proofSecret(proto string, secret []byte) *joinSecret {
	applicant, _ := pki.DeriveProofs(secret)
	return &joinSecret{proto: proto, proof: applicant}
}

// SubmitUnsealKey gives one unseal key to a node that has found a cluster through Config.Join or
// Join. The last required key makes the node join. The keys stay in memory, and are never sent. A
// wrong key is Invalid and does not affect the others. A member ignores the key, unless it waits
// for the unseal keys of a restored snapshot, or for the new ones of an unfinished rekey.
func (n *Node) SubmitUnsealKey(ctx context.Context, key string) error {
	if n.raft.Get() != nil {
		return n.keys.Unseal.Submit(ctx, key)
	}
	err := n.joiner.submitUnsealKey(ctx, key)
	if n.raft.Get() == nil {
		return err
	}
	n.Barrier(ctx) // the node has joined, even if it does not catch up in time
	return nil
}

// ResetUnsealKeys discards the keys that SubmitUnsealKey has collected.
func (n *Node) ResetUnsealKeys() {
	n.joiner.candidates.dropShares()
	n.keys.Unseal.Reset()
}

func (j *joiner) submitUnsealKey(ctx context.Context, key string) error {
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
	if err := j.wrapForOffer(secret, j.candidates.offerOf(c)); err != nil {
		return err
	}
	req.secret = proofSecret(peertls.ProtoUnseal, secret)
	if err := j.join(ctx, req); err != nil {
		return err // the shares remain, so that any of them repeats the attempt
	}
	j.cfg.Logger.Info("joined with unseal keys", "through", req.api)
	return nil
}

// wrapForOffer gives a node with the seal "shamir" the envelope key for its first credentials.
func (j *joiner) wrapForOffer(secret []byte, offer admissionOffer) error {
	if !j.cfg.Seal.WantsUnsealKeys() {
		return nil
	}
	recipient, err := seal.NewRecipient(secret, offer.Threshold, offer.Fingerprints)
	if err != nil {
		return err
	}
	j.identity.mu.Lock() // Init and a concurrent join hold it while they start Raft
	defer j.identity.mu.Unlock()
	if j.raft.Get() != nil {
		return errAlreadyMember()
	}
	if j.identity.current.ClusterID != "" && len(j.cfg.Seal.KeySets()) > 0 {
		return nil // a member without a log keeps its credentials, and the offer may be a stranger's
	}
	return j.cfg.Seal.WrapFor(recipient)
}

// findCandidateOf returns the cluster whose offer lists the share. The offers are fetched again
// before a share is refused, because the keys may be new.
func (j *joiner) findCandidateOf(ctx context.Context, share shamir.Share) (*candidate, error) {
	if c := j.candidates.find(share); c != nil {
		return c, nil
	}
	if j.cfg.Join.automatic() {
		j.candidates.waitForFirst(ctx, candidateWait)
	}
	known := j.candidates.requests()
	if len(known) == 0 && j.cfg.Join.automatic() { // the key shows that a cluster exists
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

func (j *joiner) refreshOffer(ctx context.Context, c *candidate, req joinRequest) error {
	p, err := j.locateCluster(req.withValues(ctx), req.api)
	if err != nil {
		return err
	}
	offer, err := j.fetchOffer(p.Leader)
	if err == nil {
		j.candidates.setOffer(c, offer)
	}
	return err
}
