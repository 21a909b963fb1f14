package basics

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

func TestLimitedTokenKeepsItsCountThroughAFailover(t *testing.T) {
	t.Parallel()
	c := e2etest.Start(t, 3)
	token := createLimited(c, 5)
	leader := c.AwaitLeader()
	survivors := othersThan(c, leader)
	wantUsesLeft(c, survivors[0], token, 4)
	wantUsesLeft(c, leader, token, 3)

	leader.Kill()
	wantUsesLeft(c, survivors[0], token, 2) // waits for the election
	wantUsesLeft(c, survivors[1], token, 1)

	c.Restart(leader)
	c.AwaitVoters(3)
	wantUsesLeft(c, leader, token, 0)
	wantOnAllNodes(c, http.StatusForbidden, token)
}
