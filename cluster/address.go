package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/rpc"
)

// announceAddress tells the leader this node's address when it is not the one in the configuration:
// a member may come back elsewhere. It asks whoever it knows until its own entry is right, or
// the leader says that it is no member.
func (j *joiner) announceAddress() {
	tick := time.NewTicker(4 * retryJoinInterval)
	defer tick.Stop()
	for {
		servers := j.raft.Servers()
		for _, s := range servers {
			if string(s.ID) == j.raft.ID() && string(s.Address) == j.raft.Addr() {
				return
			}
		}
		for _, addr := range j.findLeaders(servers) {
			err := j.announceAddressTo(addr)
			var refused rpc.RefusedError
			if errors.As(err, &refused) {
				j.cfg.Logger.Error("the cluster does not take this node back", "reason", err)
				j.leader.SetRemoved(true)
				return
			}
			if err == nil {
				break
			}
			j.cfg.Logger.Debug("announcing the own address", "leader", addr, "error", err)
		}
		select {
		case <-tick.C:
		case <-j.tasks.Done():
			return
		}
	}
}

// checkDirectoryNotCopied refuses a copied data directory while the node that it was copied from
// runs: two processes with one identity would vote twice, and take the place in the configuration
// from each other. Raft does not run yet.
func (j *joiner) checkDirectoryNotCopied() error {
	addr := j.identity.current.ClusterAddr
	if addr == "" || addr == j.raft.Addr() {
		return nil
	}
	cfg, err := j.peers.tls.ClientConfig(peertls.ProtoCalls, j.raft.ID())
	if err != nil {
		return err
	}
	conn, err := j.peers.port.DialTLS(addr, peertls.DialTimeout, cfg)
	if err != nil {
		return nil // nobody is there, or another node: this one has moved
	}
	conn.Close()
	return fmt.Errorf("data directory %s is a copy: node %s runs at %s. Empty the directory, and give this node a node_id of its own", j.cfg.DataDir, j.raft.ID(), addr)
}

// announceAddressTo presents this node as a returning one to the leader at addr, which may be
// itself.
func (j *joiner) announceAddressTo(addr string) error {
	if addr != j.raft.Addr() {
		_, err := j.requestJoin(j.tasks.Context(), addr, j.identity.clusterID(), true, false)
		return err
	}
	in := j.reporter.localInfo()
	in.Returning, in.Incarnation = true, j.identity.incarnation()
	arg, err := json.Marshal(in)
	if err != nil {
		return err
	}
	_, err = j.members.ServeJoin(j.tasks.Context(), arg)
	return err
}

// findLeaders asks everyone that this node has heard of where the leader is: members in the
// configuration, in gossip, and behind the configured API addresses.
func (j *joiner) findLeaders(servers []raft.Server) []string {
	var found []string
	seen := map[string]bool{"": true}
	note := func(addr string) {
		if !seen[addr] {
			found = append(found, addr)
		}
		seen[addr] = true
	}
	asked := j.peers.gossip.Addresses()
	for _, s := range servers {
		asked = append(asked, string(s.Address))
	}
	note(j.reporter.localInfo().Leader)
	for _, addr := range asked {
		if in, err := j.peers.info.Fetch(j.tasks.Context(), "", addr); err == nil && in.Member.ID != j.raft.ID() {
			note(in.Leader)
		}
	}
	for _, api := range j.cfg.Join.Addresses {
		if p, err := j.locateCluster(j.tasks.Context(), api); err == nil && p.ClusterID == j.identity.clusterID() {
			note(p.Leader)
		}
	}
	return found
}
