package load

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// A watched token is neither renewed nor revoked, so the answers show when the cluster lets it end.
const (
	// watchedTTL is short enough that the leader still quiesces within maxIdleTime.
	watchedTTL = 12 * time.Second
	// watchInterval is the time between two requests with one token.
	watchInterval = time.Second
	// A client creates a token every watchRounds intervals, and watches the last maxWatched.
	watchRounds, maxWatched = 5, 4
)

// watchDeadlines creates tokens and presents them to a node until well after their deadlines, until ctx ends.
func (c *client) watchDeadlines(ctx context.Context, node int) {
	var watched []*poolToken
	for round := 0; ctx.Err() == nil; round++ {
		if round%watchRounds == 0 {
			s := &poolToken{tree: &tree{private: true, path: "auth/token/create", ttl: watchedTTL}}
			if c.create(s, request{method: "POST", path: s.tree.path, token: c.cfg.Root}, c.home) {
				watched = append(watched[max(0, len(watched)+1-maxWatched):], s)
			}
		}
		for _, s := range watched {
			if c.rand.IntN(3) == 0 {
				c.useStale(s, node)
			} else {
				c.use(s, node)
			}
		}
		task.Sleep(ctx, watchInterval)
	}
}
