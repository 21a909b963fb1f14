package redis

import (
	"context"
	"fmt"
	"slices"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine/database"
)

const (
	// maxPeers keeps a server that a team runs from leading a search through endless addresses.
	maxPeers = 64
	// lookLifetime is how long revocations share a look at their home. INFO costs more than the deletion.
	lookLifetime = 100 * time.Millisecond
)

// The commands that save and load users, as INFO names them.
const aclSave, aclLoad, configRewrite = "acl|save", "acl|load", "config|rewrite"

// look records that an instance had not saved its users.
type look struct {
	instance string
	at       time.Time
}

// search is the state of one revocation, which may visit several servers.
type search struct {
	name string
	home database.Home

	found     bool            // a server has had the user, or is the home
	unsaved   bool            // that server is the home, and has never saved its users
	denied    bool            // the account may not ask a server who it is
	promoted  bool            // a server has taken over from another one
	instances map[string]bool // the servers that lack the user
	peers     []string        // the addresses that these servers name
	peerErr   error           // of the last peer that has failed
	notice    error
}

// Drop implements database.Database.
func (s *server) Drop(ctx context.Context, name string, _ []string) error {
	return s.DropFrom(ctx, name, database.Home{})
}

// DropFrom implements database.LocalUsers. A restart gives the home another instance, so it counts as
// restarted once as many servers lack the user as there were at the creation.
func (s *server) DropFrom(ctx context.Context, name string, home database.Home) error {
	result, err := s.searchUser(ctx, name, home)
	if err != nil {
		return err
	}
	servers := home.Servers
	if result.promoted && servers == 1 {
		servers = 2 // the replica is younger than the user
	}
	switch {
	case result.found:
		return result.notice
	case result.denied:
		// Earlier releases did not ask for +info. Their accounts must still end the leases that a restart has lost.
		return database.Notice(fmt.Sprintf("user %q was not found, but a former primary may have it: "+
			"grant +info to Grove's account", name))
	case len(result.instances) >= servers:
		return nil
	case result.peerErr != nil:
		return fmt.Errorf("%w (%v)", database.ErrHomeMissing, result.peerErr)
	}
	return database.ErrHomeMissing
}

// searchUser deletes a user at the connection's address, and then at the peers, until it has found the user.
func (s *server) searchUser(ctx context.Context, name string, home database.Home) (*search, error) {
	result := &search{name: name, home: home, instances: map[string]bool{}}
	visit := func(c conn) error { return s.visitAddress(c, result) }
	reuses := s.recent.IdleCount() > 0
	err := withConnFrom(ctx, s.recent, visit)
	if err != nil && reuses { // the server may have closed the connection
		err = s.withConn(ctx, visit)
	}
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(result.peers) && !result.found && ctx.Err() == nil; i++ { // visit adds peers
		if err := s.withPeer(ctx, result.peers[i], result.visit); err != nil {
			result.peerErr = fmt.Errorf("at %s, %w", result.peers[i], err)
		}
	}
	return result, nil
}

// visitAddress is visit for the connection's address. It needs one command if another revocation has just seen
// the home there, without saved users.
func (s *server) visitAddress(c conn, r *search) error {
	if last := s.lastLook.Load(); last != nil && last.instance == r.home.Instance && time.Since(last.at) < lookLifetime {
		deleted, err := c.acl("DELUSER", r.name)
		if r.found = deleted == int64(1); r.found || err != nil {
			return err
		}
	}
	start := time.Now()
	err := r.visit(c)
	if r.unsaved {
		s.lastLook.Store(&look{instance: r.home.Instance, at: start})
	}
	return err
}

// visit deletes the user at one server.
func (r *search) visit(c conn) error {
	answers, err := c.sendWithInfo([]any{"DELUSER", r.name}, []string{"server", "commandstats"})
	if err != nil {
		return err
	}
	deleted, err := client.Int(answers[0], nil)
	if err != nil {
		return engineError(c.ctx, err)
	}
	state := infoOf(answers[1:])
	isKnown := r.home.Instance != "" && state.instance() != ""
	isHome := isKnown && state.instance() == r.home.Instance
	if deleted > 0 || isHome {
		r.unsaved = isHome && !state.hasRun(aclSave) && !state.hasRun(configRewrite)
		mayHaveLoaded := isKnown || state.hasRun(aclLoad) || state.isYoungerThan(r.home.Age)
		err := r.dropSavedUser(c, state, !isHome && mayHaveLoaded)
		r.found = err == nil
		return err
	}
	replication, err := c.info("replication")
	if err != nil {
		return err
	}
	r.denied = r.denied || state.denied
	r.instances[state.instance()] = true
	r.promoted = r.promoted || replication.wasPromoted()
	for _, addr := range replication.peers() {
		if len(r.peers) < maxPeers && !slices.Contains(r.peers, addr) {
			r.peers = append(r.peers, addr)
		}
	}
	return nil
}

// dropSavedUser saves the users again if a file may have the deleted one, which a restart would bring back. A
// Sentinel saves them at every failover. Grove writes no file that nobody else has written: the server has counted
// such a command, or has loaded the user at its start.
func (r *search) dropSavedUser(c conn, state info, loaded bool) (err error) {
	if state.hasRun(aclSave) || loaded {
		if _, err = c.acl("SAVE"); err == nil {
			return nil
		}
	}
	// ACL SAVE fails at a server that keeps its users in the configuration file.
	if state.hasRun(configRewrite) || loaded {
		_, err = c.do("CONFIG", "REWRITE")
	}
	if c.Err() != nil {
		return err
	}
	if err != nil {
		r.notice = database.Notice(fmt.Sprintf("user %q is dropped, but a restart may bring it back, "+
			"because Grove cannot save the users: %v", r.name, err))
	}
	return nil
}
