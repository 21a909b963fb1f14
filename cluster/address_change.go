package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/rpc"
)

// announceAddress tells the leader this node's address if it differs from the one in the Raft
// configuration, as after a restart on another host. It retries until the configuration is correct
// or the leader refuses the node.
func (j *joiner) announceAddress() {
	tick := time.NewTicker(4 * retryJoinInterval)
	defer tick.Stop()
	for {
		servers := j.raft.Servers()
		if slices.ContainsFunc(servers,
			func(s raft.Server) bool { return string(s.ID) == j.raft.ID() && string(s.Address) == j.raft.Addr() }) {
			return
		}
		for _, addr := range j.findLeaders(servers) {
			err := j.announceAddressTo(addr)
			var refused rpc.RefusedError
			if errors.As(err, &refused) {
				j.cfg.Logger.Error("the leader refused this node's address announcement", "reason", err)
				j.leader.SetRemoved(true)
				return
			}
			if err == nil {
				break
			}
			j.cfg.Logger.Debug("failed to announce this node's address", "leader", addr, "error", err)
		}
		select {
		case <-tick.C:
		case <-j.tasks.Done():
			return
		}
	}
}

// checkDirectoryNotCopied refuses a copied data directory while the original node is running. Two
// processes with one identity would vote twice and overwrite each other's address in the
// configuration. It is called before Raft starts.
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
		return nil // the old address is unused or belongs to another node, so this node has moved
	}
	conn.Close()
	return fmt.Errorf("data directory %s is a copy: node %s runs at %s. Empty the directory, "+
		"and give this node a node_id of its own", j.cfg.DataDir, j.raft.ID(), addr)
}

// announceAddressTo sends this node's address to the leader at addr, which may be this node.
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

// findLeaders returns the leader addresses that other nodes report. It asks the servers of the
// configuration, the gossip members and the retry_join addresses.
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
	for _, api := range j.cfg.Join.currentAddresses(j.tasks.Context()) {
		if p, err := j.locateCluster(j.tasks.Context(), api); err == nil && p.ClusterID == j.identity.clusterID() {
			note(p.Leader)
		}
	}
	return found
}
