package localraft

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
)

// Servers returns the servers of the latest configuration. Raft must be running.
func (h *Handle) Servers() []raft.Server {
	return h.Get().GetConfiguration().Configuration().Servers
}

// FindServer returns the server with an ID in Raft's latest configuration.
func FindServer(r *raft.Raft, id raft.ServerID) (raft.Server, bool) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// HasServer reports whether the Raft configuration has a node.
func (h *Handle) HasServer(id string) bool {
	r := h.Get()
	if r == nil {
		return false
	}
	_, ok := FindServer(r, raft.ServerID(id))
	return ok
}

// CountVoters returns the number of voters in Raft's latest configuration.
func CountVoters(r *raft.Raft) (voters int) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters
}

// OtherVoters returns the other voters, and how many of them are needed for a majority together
// with this node.
func (h *Handle) OtherVoters() (others []raft.Server, need int) {
	total, self := 0, 0
	for _, s := range h.Servers() {
		switch {
		case s.Suffrage != raft.Voter:
			continue
		case string(s.ID) == h.ID():
			self = 1
		default:
			others = append(others, s)
		}
		total++
	}
	return others, total/2 + 1 - self
}

// ConfiguredAddress returns a node's address in the Raft configuration, or "".
func (h *Handle) ConfiguredAddress(id raft.ServerID) raft.ServerAddress {
	r := h.Get()
	if r == nil {
		return ""
	}
	s, _ := FindServer(r, id)
	return s.Address
}

// RequireMember makes a leader refuse callers that are not in its configuration, because a removed
// node's certificate stays valid as long as its CA. A follower's configuration may be stale, so a
// follower calls the handler, which returns rpc.ErrNotLeader.
func (h *Handle) RequireMember(next rpc.Handler) rpc.Handler {
	return func(ctx context.Context, arg []byte) ([]byte, error) {
		if _, err := h.Leading(); err == nil {
			if from := rpc.CallerOf(ctx); from != "" && !h.HasServer(from) {
				return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
			}
		}
		return next(ctx, arg)
	}
}
