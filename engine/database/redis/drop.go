package redis

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
)

// maxPeers keeps a server that a team runs from leading a search through endless addresses.
const maxPeers = 64

// search is the state of one revocation, which may visit several servers.
type search struct {
	name  string
	home  database.Home
	saver *saver

	atHome     bool     // the home lacks the user now, also in its files
	deleted    bool     // a server has had the user
	anonymous  bool     // a server does not say who it is
	sharded    bool     // a server belongs to a Redis Cluster
	replicated bool     // a server has peers, or has taken over from another one
	instances  []string // of the servers that were reached, except for the home
	replicas   int      // the sum of those that these servers list
	servers    int      // how many must exist according to the lists
	peers      []string // the addresses that the servers name
	peerErr    error    // of the last peer that Grove cannot log in at
}

// Drop implements database.Database.
func (s *server) Drop(ctx context.Context, name string, _ []string) error {
	return s.DropFrom(ctx, name, database.Home{})
}

// DropFrom implements database.LocalUsers. A restart gives the home another instance. Grove then knows it only as
// the one server of its address, both now and at the creation. A server that has the user proves nothing, because
// operators copy the files of users.
func (s *server) DropFrom(ctx context.Context, name string, home database.Home) error {
	result, err := s.searchUser(ctx, name, home)
	if err != nil {
		return err
	}
	isAwaited := home.Servers > 0
	staysAlone := home.Servers == 1 && !result.replicated
	switch {
	case result.atHome, result.anonymous && result.deleted:
		return nil
	case result.anonymous:
		return engine.Invalid("user %q was not found, but a former primary may have it: "+
			"grant +info to Grove's account", name)
	case result.sharded && isAwaited:
		return fmt.Errorf("%w (the address leads to another node of a Redis Cluster)", database.ErrHomeMissing)
	case !isAwaited, staysAlone:
		return nil
	case result.peerErr != nil:
		return fmt.Errorf("%w (%v)", database.ErrHomeMissing, result.peerErr)
	}
	return database.ErrHomeMissing
}

// Instances implements database.LocalUsers.
func (s *server) Instances(ctx context.Context) ([]string, error) {
	result, err := s.searchUser(ctx, unusedName(), database.Home{})
	if err != nil {
		return nil, err
	}
	if gap := result.gap(); gap != "" {
		return nil, engine.Invalid("Grove must reach every replica, because one may be the restarted server, but %s; "+
			"repair that, or remove the users there with ACL DELUSER and ACL SAVE, and force their revocations", gap)
	}
	return result.instances, nil
}

// gap says why the search may have missed a server, or is empty.
func (r *search) gap() string {
	switch {
	case r.peerErr != nil:
		return r.peerErr.Error()
	case r.anonymous:
		return "its account lacks +info at one server"
	case len(r.instances) < r.servers:
		return "two addresses in INFO replication lead to one server, so replica-announce-ip or -port is wrong"
	}
	return ""
}

// unusedName returns the name of a user that no server has.
func unusedName() string { return "grove-check-" + rand.Text() }

// searchUser deletes a user at the connection's address, and then at the peers, until it has reached the home.
func (s *server) searchUser(ctx context.Context, name string, home database.Home) (*search, error) {
	result := &search{name: name, home: home, saver: &s.saver}
	reuses := s.recent.IdleCount() > 0
	err := withConnFrom(ctx, s.recent, result.visit)
	if err != nil && reuses { // the server may have closed the connection
		err = s.withConn(ctx, result.visit)
	}
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(result.peers) && !result.atHome; i++ { // visit adds peers
		addr, reached := result.peers[i], false
		err := s.withPeer(ctx, addr, func(c conn) error {
			reached = true
			return result.visit(c)
		})
		if err == nil {
			continue
		}
		result.peerErr = fmt.Errorf("at %s, %w", addr, err)
		if reached { // a file there may still have the user
			return nil, result.peerErr
		}
	}
	return result, nil
}

// visit deletes the user at one server.
func (r *search) visit(c conn) error {
	deleted, state, err := c.deleteUser(r.name, r.saver)
	r.deleted = r.deleted || deleted
	switch {
	case err != nil:
		return err
	case state.instance() == "":
		r.anonymous = true
		return nil
	case state.instance() == r.home.Instance:
		r.atHome = true
		return nil
	}
	replication, err := c.info("replication")
	if err != nil {
		return err
	}
	if !slices.Contains(r.instances, state.instance()) {
		r.instances = append(r.instances, state.instance())
		r.replicas += len(replication.replicas())
	}
	r.servers = max(r.servers, 1+r.replicas, 1+len(replication.peers()))
	r.sharded = r.sharded || state.mode() == clusterMode
	r.replicated = r.replicated || replication.wasPromoted() || len(replication.peers()) > 0
	for _, addr := range replication.peers() {
		if len(r.peers) < maxPeers && !slices.Contains(r.peers, addr) {
			r.peers = append(r.peers, addr)
		}
	}
	return nil
}

// deleteUser removes a user from the server's memory and from its file. It saves even if the memory lacks the user,
// because an earlier attempt may have failed in between.
func (c conn) deleteUser(name string, s *saver) (deleted bool, state info, err error) {
	if state, err = c.info("server"); err != nil {
		return false, state, err
	}
	count, err := c.acl("DELUSER", name)
	if err != nil {
		return false, state, err
	}
	return count == int64(1), state, s.save(c, state)
}
