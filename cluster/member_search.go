package cluster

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
	joiner *joiner
	calls  sync.WaitGroup

	mu      sync.Mutex
	visited map[string]bool
	reports map[string]nodeinfo.Info // by ID
	// named holds the addresses that retry_join has named as members, and foreign those with another authority.
	named, foreign []string
}

func (j *joiner) newMemberSearch() *memberSearch {
	return &memberSearch{
		joiner: j, visited: map[string]bool{"": true}, reports: map[string]nodeinfo.Info{},
	}
}

// findMembers returns the reports of the other members that answer, by ID, and whether one of the
// configuration is missing. From then on the node reaches them where they are.
func (j *joiner) findMembers(ctx context.Context) (reports map[string]nodeinfo.Info, incomplete bool) {
	s := j.newMemberSearch()
	for _, member := range s.missing() {
		s.calls.Go(func() {
			s.record(j.peers.info.Fetch(ctx, string(member.ID), string(member.Address)))
		})
	}
	s.calls.Wait()
	if _, hasLeader, _ := j.leader.Current(); !hasLeader || len(s.missing()) > 0 {
		s.followHints(ctx)
	}
	return s.reports, len(s.missing()) > 0
}

// followHints visits the addresses from the other members, the configuration, gossip and retry_join.
func (s *memberSearch) followHints(ctx context.Context) {
	j, hints := s.joiner, s.joiner.peers.gossip.Addresses()
	for _, in := range s.reports { // order: each is visited
		s.visited[in.Member.ClusterAddr] = true
		hints = append(hints, addressesIn(in)...)
	}
	for _, member := range s.missing() {
		hints = append(hints, string(member.Address))
	}
	// Another member may have taken over this node's former address.
	s.visit(ctx, append(hints, j.duplicates.formerAddr, string(j.raft.ConfiguredAddress(raft.ServerID(j.raft.ID()))))...)
	for _, api := range j.cfg.Join.currentAddresses(ctx) {
		s.calls.Go(func() {
			// A node without a leader causes an error, and may not have applied its cluster's ID yet.
			if p, _ := j.locateCluster(ctx, api); p.Initialized && (p.ClusterID == "" || p.ClusterID == j.identity.clusterID()) {
				s.visit(ctx, p.Address, p.Leader)
				s.note(&s.named, p.Leader)
			}
		})
	}
	s.calls.Wait()
	if i := slices.IndexFunc(s.named, func(addr string) bool { return slices.Contains(s.foreign, addr) }); i >= 0 {
		j.askAcrossRotation(ctx, s.named[i])
	}
}

// note adds an address to one of the lists of s.
func (s *memberSearch) note(list *[]string, addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, addr)
}

// visit asks who is at each address, and goes on to the addresses that this member knows.
func (s *memberSearch) visit(ctx context.Context, addrs ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.joiner
	for _, addr := range addrs {
		if s.visited[addr] || addr == j.raft.Addr() {
			continue
		}
		s.visited[addr] = true
		s.calls.Go(func() {
			in, err := j.peers.info.FetchAt(ctx, addr)
			if errors.Is(err, pki.ErrForeignPeer) {
				s.note(&s.foreign, addr)
			}
			if !s.record(in, err) {
				return
			}
			j.peers.port.SetAddress(raft.ServerID(in.Member.ID), raft.ServerAddress(addr))
			s.visit(ctx, addressesIn(in)...)
		})
	}
}

// record notes the result of a call, and reports whether it is the answer of another member.
func (s *memberSearch) record(in nodeinfo.Info, err error) bool {
	if err != nil || in.Member.ID == s.joiner.raft.ID() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports[in.Member.ID] = in
	return true
}

// missing returns the other members that have not answered. No call may be running.
func (s *memberSearch) missing() (servers []raft.Server) {
	for _, member := range s.joiner.raft.Servers() {
		if _, found := s.reports[string(member.ID)]; !found && string(member.ID) != s.joiner.raft.ID() {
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

// askForLeadingCopy looks for a duplicate at the retry_join addresses of a sole voter, which has no
// member to tell it where a copy has taken its place. Only a copy that leads counts, so that two
// starting processes do not wait for each other.
func (j *joiner) askForLeadingCopy(ctx context.Context) {
	if others, _ := j.raft.OtherVoters(); len(others) > 0 {
		return
	}
	for _, p := range j.queryJoinAddresses(ctx, j.cfg.Join.Addresses, j.askAddress) {
		if p.isMember(j.raft.ID()) && p.Leader == p.Address {
			j.duplicates.ask(ctx, p.Address)
		}
	}
}
