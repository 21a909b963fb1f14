package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// A member of one cluster can ask the leader of another whether that one lists it. The query replaces
// the certificate request on an enrollment connection, on which the leader can prove the cluster key or
// the seal. Anybody may ask, because the query changes nothing, and its answer names no member. The JSON
// names are on the wire.

// tagMembershipQuery is the tag of the frame with a membershipQuery.
const tagMembershipQuery byte = 9

// membershipQuery names a node and its cluster address.
type membershipQuery struct {
	ID          string `json:"id"`
	Address     string `json:"address"`
	Incarnation string `json:"birth,omitempty"`
}

// membershipAnswer is the leader's answer to a membershipQuery.
type membershipAnswer struct {
	Cluster string        `json:"cluster"`
	Age     time.Duration `json:"age"` // see ageOf
	Listed  bool          `json:"listed"`
	// Replaced means that another data directory has succeeded the one that asks.
	Replaced bool `json:"replaced,omitempty"`
	// MayReturn means that the cleanup of dead servers has removed the directory that asks.
	MayReturn bool `json:"may_return,omitempty"`
	// Term is the leader's term, which shows how many recoveries its history has had.
	Term uint64 `json:"term,omitempty"`
}

// errNothingToProve is the error of queryMembership on a node that shares no secret with other clusters.
var errNothingToProve = errors.New("this node has neither a cluster key nor a key service")

// queryMembership asks the leader at addr whether it lists this node. It fails unless the leader proves
// this node's cluster key or seal.
func (j *joiner) queryMembership(ctx context.Context, addr string) (answer membershipAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	err = errNothingToProve
	if j.peers.tls.HasClusterKey() {
		answer, err = j.queryMembershipBy(ctx, addr, &joinSecret{clusterKey: true})
	}
	if err != nil && j.cfg.Seal.Type() != "" && !j.cfg.Seal.WantsUnsealKeys() {
		var by *joinSecret
		if by, err = j.answerOffer(ctx, new(candidate), addr); err == nil {
			answer, err = j.queryMembershipBy(ctx, addr, by)
		}
	}
	return answer, err
}

// queryMembershipBy sends the query on a connection with the given secret.
func (j *joiner) queryMembershipBy(ctx context.Context, addr string, by *joinSecret) (answer membershipAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	query, err := json.Marshal(membershipQuery{ID: j.raft.ID(), Address: j.raft.Addr(), Incarnation: j.identity.incarnation()})
	if err != nil {
		return answer, err
	}
	out, err := j.callEnrollment(ctx, addr, by, tagMembershipQuery, query)
	if err == nil {
		err = json.Unmarshal(out, &answer)
	}
	return answer, err
}

// answerMembershipQuery is the leader's side of queryMembership.
func (ca *caService) answerMembershipQuery(ctx context.Context, frame []byte) ([]byte, error) {
	var query membershipQuery
	if err := json.Unmarshal(frame, &query); err != nil {
		return nil, rpc.RefusedError("malformed membership query")
	}
	if _, err := ca.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	s, known := localraft.FindServer(ca.raft.Get(), raft.ServerID(query.ID))
	answer := membershipAnswer{Listed: known && string(s.Address) == query.Address, Term: ca.raft.CurrentTerm()}
	answer.MayReturn = ca.members.MayReturn(query.ID, query.Incarnation)
	now := ca.now()
	ca.replica.View(func(m *fsm.Machine) {
		answer.Cluster, answer.Age = m.ClusterIdentity().ClusterID, ageOf(m, now)
		answer.Replaced = m.Membership().IncarnationReplaced(query.ID, query.Incarnation)
	})
	return json.Marshal(answer)
}
