package join

import (
	"context"
	"encoding/hex"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

// maxCandidates bounds the clusters that a waiting node remembers.
const maxCandidates = 8

// candidate is a cluster that this node has found and has not joined yet. Nothing about it is
// authenticated. The mutex of candidateList protects its fields.
type candidate struct {
	cluster string
	request joinRequest // the latest one that found the cluster
	offer   enroll.Offer
	shares  []shamir.Share // all are listed in the offer
	nonce   string         // names the attempt while there are shares

	failure  error // of this node's latest attempt to fetch and answer the offer
	failedAt time.Time
}

// lists reports whether the offer has the share's fingerprint at the share's position.
func (c *candidate) lists(s shamir.Share) bool {
	i := int(s.Index()) - 1
	if c.offer.Threshold <= 0 || i < 0 || i >= len(c.offer.Fingerprints) {
		return false
	}
	return c.offer.Fingerprints[i] == s.Fingerprint()
}

// candidateList holds the clusters that a node has found, and the unseal keys for each. It has only
// one entry for join requests to the API, so that unauthenticated callers cannot displace a cluster
// that retry_join has found.
type candidateList struct {
	mu    sync.Mutex
	all   []*candidate
	found chan struct{} // closed when the first candidate is added
}

func newCandidateList() *candidateList { return &candidateList{found: make(chan struct{})} }

// add returns the entry of a cluster that req has found.
func (l *candidateList) add(req joinRequest, cluster string) *candidate {
	l.mu.Lock()
	defer l.mu.Unlock()
	req.token, req.secret, req.takeUpKeys = "", nil, nil
	select {
	case <-l.found:
	default:
		close(l.found)
	}
	for _, c := range l.all {
		if c.cluster == cluster && c.request.byOperator() == req.byOperator() {
			c.request = req
			return c
		}
	}
	if req.byOperator() {
		l.all = slices.DeleteFunc(l.all, func(c *candidate) bool { return c.request.byOperator() })
	}
	c := &candidate{cluster: cluster, request: req}
	oldestKept := max(0, len(l.all)-maxCandidates+1)
	l.all = append(l.all[oldestKept:], c)
	return c
}

// waitForFirst returns when a cluster has been found, or after the timeout.
func (l *candidateList) waitForFirst(ctx context.Context, timeout time.Duration) {
	select {
	case <-l.found:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
}

// requests returns the request that leads to each candidate.
func (l *candidateList) requests() map[*candidate]joinRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	requests := map[*candidate]joinRequest{}
	for _, c := range l.all {
		requests[c] = c.request
	}
	return requests
}

// setOffer replaces the offer of c, and drops the shares that it no longer lists.
func (l *candidateList) setOffer(c *candidate, offer enroll.Offer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.offer = offer
	c.shares = slices.DeleteFunc(c.shares, func(s shamir.Share) bool { return !c.lists(s) })
}

func (l *candidateList) offerOf(c *candidate) enroll.Offer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return c.offer
}

// recentFailure returns the error of the latest attempt to answer the offer of c, if retry_join has
// found c and enroll.OfferInterval has not passed yet. Otherwise it returns nil, and another
// attempt is due.
func (l *candidateList) recentFailure(c *candidate) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.request.byOperator() || time.Since(c.failedAt) >= enroll.OfferInterval {
		return nil
	}
	return c.failure
}

func (l *candidateList) recordFailure(c *candidate, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.failure, c.failedAt = err, time.Now()
}

// find returns a candidate that lists the share, or nil. It prefers the candidates of retry_join,
// because anybody can serve a copy of an offer, and name that server in a join request to the API.
func (l *candidateList) find(s shamir.Share) (found *candidate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.all {
		if c.lists(s) && (found == nil || found.request.byOperator()) {
			found = c
		}
	}
	return found
}

// addShare stores a share, unless c already has it. If c then has enough shares, it returns them
// with the join request that has found c, which the caller repeats.
func (l *candidateList) addShare(c *candidate, s shamir.Share, random io.Reader) (joinRequest, []shamir.Share, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !c.lists(s) {
		return joinRequest{}, nil, fsm.Errorf(fsm.Invalid, "invalid key: the unseal keys of the cluster were replaced")
	}
	if len(c.shares) == 0 {
		nonce, err := enroll.RandomBytes(random)
		if err != nil {
			return joinRequest{}, nil, err
		}
		c.nonce = hex.EncodeToString(nonce[:16])
	}
	if !slices.Contains(c.shares, s) {
		c.shares = append(c.shares, s)
	}
	if len(c.shares) < c.offer.Threshold {
		return joinRequest{}, nil, nil
	}
	return c.request, slices.Clone(c.shares), nil
}

// dropShares erases the shares of all candidates.
func (l *candidateList) dropShares() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.all {
		clear(c.shares)
		c.shares = nil
	}
}

// status describes the candidate with unseal keys that has made most progress.
func (l *candidateList) status() (st fsm.AdmissionStatus) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.all {
		hasUnsealKeys := c.offer.Threshold != 0
		isAhead := !st.Waiting || len(c.shares) > st.Progress
		if !hasUnsealKeys || !isAhead {
			continue
		}
		st = fsm.AdmissionStatus{
			Waiting: true, Shares: len(c.offer.Fingerprints), Threshold: c.offer.Threshold, Progress: len(c.shares),
		}
		if st.Progress > 0 {
			st.Nonce = c.nonce
		}
	}
	return st
}
