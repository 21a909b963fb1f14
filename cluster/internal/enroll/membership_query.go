package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// A member of one cluster can ask the leader of another cluster whether that cluster lists it as a
// member. The query takes the place of the certificate request on an enrollment connection, on
// which the leader can prove the cluster key or the seal. A joining node learns in the same way
// whether the cluster has a seal. Anybody may ask, because the query changes nothing, and its answer
// names no member. The JSON names are a wire format.

// tagMembershipQuery is the tag of the frame with a membershipQuery.
const tagMembershipQuery byte = 9

// membershipQuery names a node and its cluster address.
type membershipQuery struct {
	ID          string `json:"id"`
	Address     string `json:"address"`
	Incarnation string `json:"birth,omitempty"`
}

// MembershipAnswer is the leader's answer to a membershipQuery.
type MembershipAnswer struct {
	Cluster string        `json:"cluster"`
	Age     time.Duration `json:"age"` // see ClusterAge
	Listed  bool          `json:"listed"`
	// Replaced means that another data directory has succeeded the one that asks.
	Replaced bool `json:"replaced,omitempty"`
	// MayReturn means that the cleanup of dead servers has removed the directory that asks.
	MayReturn bool `json:"may_return,omitempty"`
	// Term is the leader's term. Each recovery with peers.json adds repair.RecoveryTermIncrement to
	// it, so it shows how many recoveries the leader's cluster has had.
	Term uint64 `json:"term,omitempty"`
	// HasSeal means that a member has a seal. Earlier releases do not send it.
	HasSeal bool `json:"has_seal,omitempty"`
}

// ErrNothingToProve is the error of QueryMembership on a node that shares no secret with other clusters.
var ErrNothingToProve = errors.New("this node has neither a cluster key nor a key service")

// QueryMembership asks the leader at addr whether it lists this node. It fails unless the leader proves
// this node's cluster key or seal.
func (c *Client) QueryMembership(ctx context.Context, addr string) (answer MembershipAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	err = ErrNothingToProve
	if c.cfg.Peers.TLS.HasClusterKey() {
		answer, err = c.QueryMembershipBy(ctx, addr, &Secret{clusterKey: true})
	}
	if err == nil || !c.hasKeyService() {
		return answer, err
	}
	offer, err := c.FetchOffer(addr)
	if err != nil {
		return answer, err
	}
	by, err := c.AnswerOffer(ctx, offer)
	if err != nil {
		return answer, err
	}
	return c.QueryMembershipBy(ctx, addr, by)
}

func (c *Client) hasKeyService() bool {
	return c.cfg.Seal.Type() != "" && !c.cfg.Seal.WantsUnsealKeys()
}

// QueryMembershipUnproved is QueryMembership on a connection on which neither side proves anything.
func (c *Client) QueryMembershipUnproved(ctx context.Context, addr string) (MembershipAnswer, error) {
	return c.QueryMembershipBy(ctx, addr, &Secret{anonymous: true})
}

// QueryMembershipBy sends the query on a connection with the given secret.
func (c *Client) QueryMembershipBy(ctx context.Context, addr string, by *Secret) (answer MembershipAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	query, err := json.Marshal(membershipQuery{
		ID: c.cfg.Raft.ID(), Address: c.cfg.Raft.Addr(), Incarnation: c.cfg.Identity.Incarnation(),
	})
	if err != nil {
		return answer, err
	}
	out, err := c.callEnrollment(ctx, addr, by, tagMembershipQuery, query)
	if err == nil {
		err = json.Unmarshal(out, &answer)
	}
	return answer, err
}

// answerMembershipQuery is the leader's side of QueryMembership.
func (s *Server) answerMembershipQuery(ctx context.Context, frame []byte) ([]byte, error) {
	var query membershipQuery
	if err := json.Unmarshal(frame, &query); err != nil {
		return nil, rpc.RefusedError("malformed membership query")
	}
	if _, err := s.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	member, known := localraft.FindServer(s.cfg.Raft.Get(), raft.ServerID(query.ID))
	answer := MembershipAnswer{Listed: known && string(member.Address) == query.Address, Term: s.cfg.Raft.CurrentTerm()}
	answer.MayReturn = s.cfg.Members.MayReturn(query.ID, query.Incarnation)
	now := s.cfg.Now()
	s.cfg.Replica.View(func(m *fsm.Machine) {
		answer.Cluster = m.ClusterIdentity().ClusterID
		answer.Age = ClusterAge(m, now)
		answer.HasSeal = s.cfg.Seal.HasKey() || seal.InUse(m)
		answer.Replaced = m.Membership().IncarnationReplaced(query.ID, query.Incarnation)
	})
	return json.Marshal(answer)
}

// ClusterAge returns how long the cluster has existed at the cluster time now. The result is 0 only
// before Init.
func ClusterAge(m *fsm.Machine, now time.Time) time.Duration {
	if founded := foundingTime(m); founded != 0 {
		return max(1, token.InstantOf(now).Sub(founded))
	}
	return 0
}

// foundingTime returns when the cluster made its first data key, which Init does. If a restore has
// replaced its keys, it returns the time of that restore. It returns 0 before Init.
func foundingTime(m *fsm.Machine) token.Instant {
	for _, k := range m.Keyring().Keys {
		if k.Cluster == m.ClusterIdentity().ClusterID {
			return k.Installed
		}
	}
	return m.Maintenance().LastRestore().Restored
}
