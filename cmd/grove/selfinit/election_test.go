package selfinit

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

type emptyNode string

func (n emptyNode) Status() fsm.ClusterStatus { return fsm.ClusterStatus{NodeID: string(n)} }
func (emptyNode) View(func(*fsm.Machine))     {}

// network answers for the nodes by their host names, without sockets.
type network map[string]*Initializer

func (n network) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if si := n[r.URL.Host]; si != nil {
		candidate, vote := si.Ballot()
		json.NewEncoder(w).Encode(peerStatus{NodeID: si.node.Status().NodeID, Candidate: candidate, Vote: vote})
	}
	return w.Result(), nil
}

// TestElection runs the rounds of three nodes in random orders. Each letter is a host.
func TestElection(t *testing.T) {
	for name, c := range map[string]struct {
		ids     string
		peers   [3]string
		winners int
	}{
		"one shared list":          {"abc", [3]string{"abc", "abc", "abc"}, 1},
		"lists of the others":      {"cba", [3]string{"bc", "ac", "ab"}, 1},
		"the same node ID":         {"aaa", [3]string{"abc", "abc", "abc"}, 1},
		"all list the last":        {"abc", [3]string{"c", "c", ""}, 1},
		"a node is down":           {"abc", [3]string{"bcd", "acd", "abd"}, 0},
		"one address for each one": {"abc", [3]string{"a", "b", "c"}, 0},
	} {
		for seed := range uint64(10) {
			nodes := network{}
			for i, host := range []string{"a", "b", "c"} {
				si := &Initializer{cfg: Config{HTTP: &http.Client{Transport: nodes}}, nodeAt: map[string]string{}}
				for _, peer := range c.peers[i] {
					si.cfg.Peers = append(si.cfg.Peers, "http://"+string(peer))
				}
				si.Attach(emptyNode(c.ids[i:i+1]), nil, nil)
				nodes[host] = si
			}
			var winners []string
			random := rand.New(rand.NewPCG(seed, 0))
			for range 40 {
				host := string(rune('a' + random.IntN(3)))
				if !slices.Contains(winners, host) && nodes[host].runRound(t.Context()) == nil {
					winners = append(winners, host)
				}
			}
			if len(winners) != c.winners {
				t.Errorf("%s, seed %d: got the founders %q, want %d", name, seed, winners, c.winners)
			}
		}
	}
}
