package redis

import (
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

// MissingRights implements database.RightsChecker. It revokes a user that does not exist, at the server and its peers.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	var state info
	_ = s.withConn(ctx, func(c conn) (err error) { // an error leaves the rights unknown
		if state, err = c.info("server", "replication"); err == nil {
			missing = c.missingRights(state)
		}
		return err
	})
	if len(missing) > 0 {
		return missing
	}
	ctx, cancel := remote.AllReplicas.Start(ctx)
	defer cancel()
	for _, addr := range state.peers() {
		if err := s.withPeer(ctx, addr, conn.tryRevocation); isRefusal(err) {
			return []string{fmt.Sprintf("Grove's account cannot revoke users at %s, as it must after a failover: %v", addr, err)}
		}
	}
	return nil
}

// isRefusal is false for a server that does not answer, which says nothing about the account.
func isRefusal(err error) bool {
	refusal, ok := errors.AsType[*fsm.Error](err)
	return ok && refusal.Code == fsm.Invalid
}

func (c conn) missingRights(state info) (missing []string) {
	switch state.mode() {
	case sentinelMode:
		return []string{"Grove's account is at a Sentinel, whose users cannot log in at Redis: " +
			"use an address that leads to the primary"}
	case clusterMode:
		return []string{"Grove's account is at a Redis Cluster, whose nodes each have their own users: " +
			"write one connection for each node, with the node's own address and verify_connection=false"}
	}
	if state.instance() == "" {
		missing = append(missing, "Grove's account cannot find a user after a failover or a restart: it needs +info")
	}
	if err := c.tryRevocation(); isRefusal(err) {
		missing = append(missing, fmt.Sprintf("Grove's account cannot revoke users: %v", err))
	}
	return missing
}

// tryRevocation shows more than ACL DRYRUN would, which knows nothing of a file that is read-only.
func (c conn) tryRevocation() error {
	_, _, err := c.deleteUser(unusedName(), new(saver))
	return err
}
