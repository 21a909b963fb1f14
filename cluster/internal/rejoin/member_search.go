package rejoin

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/pki"
)

// memberSearch is one attempt to find the other members, which may have new addresses. It treats every
// address as a hint: the certificate of the node that answers says which member it is.
type memberSearch struct {
	cfg    *Config
	member *Member
	calls  sync.WaitGroup

	mu      sync.Mutex
	visited map[string]bool
	reports map[string]nodeinfo.Info // by ID
	// named holds the addresses that the nodes behind retry_join have given for their leader. foreign
	// holds the addresses at which a node has presented a certificate of an unknown CA.
	named, foreign []string
}

func (m *Member) newMemberSearch() *memberSearch {
	return &memberSearch{
		cfg: &m.cfg, member: m, visited: map[string]bool{"": true}, reports: map[string]nodeinfo.Info{},
	}
}

// SearchMembers follows all hints to the members once. It implements guard.SuccessorSearch.
func (m *Member) SearchMembers(ctx context.Context) { m.newMemberSearch().followHints(ctx) }

// findMembers returns the reports of the other members that answer, by ID, and whether a member of
// the Raft configuration is missing. It records new addresses of the members for later connections.
func (m *Member) findMembers(ctx context.Context) (reports map[string]nodeinfo.Info, incomplete bool) {
	s := m.newMemberSearch()
	for _, member := range s.missing() {
		s.calls.Go(func() {
			s.record(m.cfg.Peers.Info.Fetch(ctx, string(member.ID), string(member.Address)))
		})
	}
	s.calls.Wait()
	if _, hasLeader, _ := m.cfg.Leader.Current(); !hasLeader || len(s.missing()) > 0 {
		s.followHints(ctx)
	}
	return s.reports, len(s.missing()) > 0
}

// followHints visits the addresses from the other members, the configuration, gossip and retry_join.
func (s *memberSearch) followHints(ctx context.Context) {
	hints := s.cfg.Peers.Gossip.Addresses()
	for _, in := range s.reports { // order: each is visited
		s.visited[in.Member.ClusterAddr] = true
		hints = append(hints, addressesIn(in)...)
	}
	for _, member := range s.missing() {
		hints = append(hints, string(member.Address))
	}
	// Another member may have taken over this node's former address.
	configured := s.cfg.Raft.ConfiguredAddress(raft.ServerID(s.cfg.Raft.ID()))
	hints = append(hints, s.cfg.Duplicates.FormerAddr(), string(configured))
	s.visit(ctx, hints...)
	for _, api := range s.cfg.Discovery.Addresses(ctx) {
		s.calls.Go(func() {
			// The error is ignored, because Locate also fails for a node without a leader. Such a node
			// may not have applied its cluster's ID yet.
			p, _ := s.cfg.Discovery.Locate(ctx, api)
			if p.Initialized && (p.ClusterID == "" || p.ClusterID == s.cfg.Identity.ClusterID()) {
				s.visit(ctx, p.Address, p.Leader)
				s.note(&s.named, p.Leader)
			}
		})
	}
	s.calls.Wait()
	// If the leader of this cluster has a CA that this node does not know, the cluster has rotated
	// its CA.
	isForeign := func(addr string) bool { return slices.Contains(s.foreign, addr) }
	if i := slices.IndexFunc(s.named, isForeign); i >= 0 {
		s.member.AskAcrossRotation(ctx, s.named[i])
	}
}

// note adds an address to one of the lists of s.
func (s *memberSearch) note(list *[]string, addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, addr)
}

// visit asks for the report at each address, and goes on to the addresses in that report.
func (s *memberSearch) visit(ctx context.Context, addrs ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range addrs {
		if s.visited[addr] || addr == s.cfg.Raft.Addr() {
			continue
		}
		s.visited[addr] = true
		s.calls.Go(func() {
			in, err := s.cfg.Peers.Info.FetchAt(ctx, addr)
			if errors.Is(err, pki.ErrForeignPeer) {
				s.note(&s.foreign, addr)
			}
			if !s.record(in, err) {
				return
			}
			s.cfg.Peers.Port.SetAddress(raft.ServerID(in.Member.ID), raft.ServerAddress(addr))
			s.visit(ctx, addressesIn(in)...)
		})
	}
}

// record notes the result of a call, and reports whether it is the answer of another member.
func (s *memberSearch) record(in nodeinfo.Info, err error) bool {
	if err != nil || in.Member.ID == s.cfg.Raft.ID() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports[in.Member.ID] = in
	return true
}

// missing returns the other members that have not answered. No call may be running.
func (s *memberSearch) missing() (servers []raft.Server) {
	for _, member := range s.cfg.Raft.Servers() {
		if _, found := s.reports[string(member.ID)]; !found && string(member.ID) != s.cfg.Raft.ID() {
			servers = append(servers, member)
		}
	}
	return servers
}

// addressesIn returns the addresses at which a report's node expects members.
func addressesIn(in nodeinfo.Info) []string {
	addrs := []string{in.Leader}
	for id, addr := range in.Addresses { // order: each is visited
		addrs = append(addrs, string(addr), string(in.Reported[id]))
	}
	return addrs
}
