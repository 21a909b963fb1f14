package selfinit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// The election has no majority, because a node with an empty directory cannot tell a first start
// from a cluster whose other members are down. Each node asks all its retry_join addresses. When all
// answer that they have no cluster, it votes for the candidate with the lowest name. A node is the
// founder when it has its own vote and that of every candidate that it asked. It then answers no
// more questions, so nobody who lists it can be elected afterwards.

const (
	electionInterval = 250 * time.Millisecond
	// confirmations is the number of rounds in a row that the founder must win. The repetition
	// exposes an address behind which a load balancer has several nodes.
	confirmations = 4
)

// peerStatus is the response to GET /v1/sys/grove/cluster.
type peerStatus struct {
	Initialized bool   `json:"initialized"`
	NodeID      string `json:"node_id"`
	Candidate   string `json:"initialize_candidate"` // "" if the node has no initialize block
	Vote        string `json:"initialize_vote"`
}

var errClusterExists = errors.New("a cluster exists")

// Ballot returns the name of this node in the election, and the name that it votes for.
func (si *Initializer) Ballot() (candidate, vote string) {
	if v := si.vote.Load(); v != nil {
		vote = *v
	}
	return si.candidate, vote
}

// awaitElection returns true when this node is the founder, and false when it has found a cluster
// or ctx has ended.
func (si *Initializer) awaitElection(ctx context.Context) bool {
	var reported string
	for won := 0; ctx.Err() == nil; task.Sleep(ctx, electionInterval) {
		err := si.runRound(ctx)
		switch {
		case errors.Is(err, errClusterExists):
			si.cfg.Logger.Info("the initialize blocks are not run on this node", "reason", err)
			return false
		case err == nil:
			if won++; won == confirmations || len(si.cfg.Peers) == 0 {
				return true
			}
			continue
		case err.Error() != reported:
			reported = err.Error()
			si.cfg.Logger.Info("waiting to initialize the cluster", "reason", err)
		}
		won = 0
	}
	return false
}

// runRound updates this node's vote. It returns nil if the node has won, and else the reason why not.
func (si *Initializer) runRound(ctx context.Context) error {
	if si.node.Status().Initialized {
		return errClusterExists
	}
	peers, err := si.askPeers(ctx)
	if err != nil {
		si.vote.Store(nil)
		return err
	}
	vote := si.candidate
	for _, p := range peers {
		if p.Candidate != "" && (vote == "" || p.Candidate < vote) {
			vote = p.Candidate
		}
	}
	si.vote.Store(&vote)
	if vote == "" || vote != si.candidate {
		return errors.New("another node creates it")
	}
	for _, p := range peers {
		if p.Candidate != "" && p.Vote != vote {
			return fmt.Errorf("node %s does not vote for this node yet: every node must list all others in retry_join",
				p.NodeID)
		}
	}
	return nil
}

// askPeers returns the answers of the other nodes. It fails unless every address answers, and always
// for the same node.
func (si *Initializer) askPeers(ctx context.Context) (peers []peerStatus, err error) {
	for _, addr := range si.cfg.Peers {
		if addr == si.cfg.APIAddr {
			continue
		}
		p, askErr := si.askPeer(ctx, addr)
		switch {
		case askErr != nil:
			err = errors.Join(err, askErr)
		case p.Initialized:
			return nil, fmt.Errorf("%w at %s", errClusterExists, addr)
		case si.nodeAt[addr] != "" && si.nodeAt[addr] != p.NodeID:
			si.nodeAt[addr] = "several nodes" // never a node ID again, so the error stays
			err = errors.Join(err,
				fmt.Errorf("several nodes have answered at %s: give retry_join the address of each node, "+
					"and restart this one", addr))
		case p.Candidate == si.candidate && len(si.cfg.Peers) == 1 && si.candidate != "":
			err = fmt.Errorf("%s leads to this node, and may lead to others: "+
				"give retry_join the address of each node, or remove it for a single node", addr)
		default:
			si.nodeAt[addr], peers = p.NodeID, append(peers, p)
		}
	}
	return peers, err
}

func (si *Initializer) askPeer(ctx context.Context, addr string) (p peerStatus, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, addr+"/v1/sys/grove/cluster", nil)
	if err != nil {
		return p, err
	}
	r.Close = true // a load balancer chooses a node for each connection
	client := *si.cfg.HTTP
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	rs, err := client.Do(r)
	if err != nil {
		return p, fmt.Errorf("all nodes in retry_join must answer: %w", err)
	}
	defer rs.Body.Close()
	if err := json.NewDecoder(http.MaxBytesReader(nil, rs.Body, 1<<16)).Decode(&p); err != nil ||
		rs.StatusCode != http.StatusOK || p.NodeID == "" {
		return p, fmt.Errorf("%s answers %s without the status of a node", addr, rs.Status)
	}
	return p, nil
}
