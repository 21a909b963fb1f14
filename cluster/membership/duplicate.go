package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
)

// duplicateMarker precedes the member's address at the end of a duplicate's refusal. Nodes compare the
// text, so it is part of the wire format.
const duplicateMarker = "Another process has answered under that ID at "

// duplicateError returns the refusal for a process whose node ID already belongs to another
// process, the member s.
func duplicateError(s raft.Server) error {
	return rpc.RefusedError(fmt.Sprintf("node %s is already a member: remove it first (`grove operator raft "+
		"remove-peer`), or give the new node another node_id. %s%s", s.ID, duplicateMarker, s.Address))
}

// DuplicateAddress reports whether err comes from duplicateError, and returns the address of the
// member that already has the ID.
func DuplicateAddress(err error) (addr string, found bool) {
	var refused rpc.RefusedError
	if errors.As(err, &refused) {
		_, addr, found = strings.Cut(string(refused), duplicateMarker)
	}
	return addr, found
}

// checkProcess refuses a join request for the member s if that member is another process. It also
// fails if the request would replace an address that works by one that does not.
func (svc *Service) checkProcess(ctx context.Context, in nodeinfo.Info, s raft.Server) error {
	self := svc.cfg.Info.Local()
	moves := in.Member.ClusterAddr != string(s.Address) // false for the repeat of a request whose response was lost
	if in.OnlyIfVacant && moves {
		return duplicateError(s)
	}
	fromLeader := in.SameProcess(self)
	if in.Member.ID == self.Member.ID && !fromLeader {
		return duplicateError(s)
	}
	there, err := svc.cfg.Info.FetchAt(ctx, string(s.Address))
	if err != nil || there.Member.ID != in.Member.ID {
		return nil // the node has moved
	}
	if !there.SameProcess(in) {
		if fromLeader {
			return nil // a leader keeps its place
		}
		return duplicateError(s)
	}
	if !moves {
		return nil
	}
	// The process answers at its old address, so it gets the new one only if that works too.
	there, err = svc.cfg.Info.FetchAt(ctx, in.Member.ClusterAddr)
	if err == nil && !there.SameProcess(in) {
		err = fmt.Errorf("another process answers there, as node %s", there.Member.ID)
	}
	if err != nil {
		return fmt.Errorf("node %s keeps the address %s, because the leader does not reach it at its cluster_addr %s: %v",
			s.ID, s.Address, in.Member.ClusterAddr, err)
	}
	return nil
}
