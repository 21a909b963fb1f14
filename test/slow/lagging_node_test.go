package slow

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tokengrove/grove/internal/slowlog"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

func TestLaggingNodeShowsARevokedTokenNothingOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader, followers := c.Lineup()
	lagging := followers[0]
	created, err := call(leader, "POST", "auth/token/create", obj{})
	if err != nil {
		t.Fatal(err)
	}
	revoked := created.Text("auth", "client_token")
	list := func() (grovetest.Response, error) {
		return (&grovetest.Node{URL: lagging.API()}).Call(t.Context(), "GET", "sys/grove/slow-requests?all_nodes=true", revoked, nil)
	}
	poll.Until(t, "the follower knows the token", func() bool { r, _ := list(); return r.Status == 200 })
	defer stallDisk(lagging)()
	c.write(t, "auth/token/revoke", obj{"token": revoked})

	r, err := list()
	var answer struct{ Data slowlog.List }
	if err != nil || json.Unmarshal([]byte(r.Raw), &answer) != nil || len(answer.Data.Nodes) != 3 {
		t.Fatalf("got %s and %v, want three nodes", r.Raw, err)
	}
	for _, n := range answer.Data.Nodes {
		if strings.Contains(n.Error, "it has a quorum") == (n.ID == lagging.Name) {
			t.Errorf("got %+v, want a refusal by each node but %s", n, lagging.Name)
		}
	}
}
