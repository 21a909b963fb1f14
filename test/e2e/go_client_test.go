package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/client"
)

func TestTheGoClientPassesAPausedNodeAndPaysOnce(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader, paused := c.AwaitLeader(), c.Nodes[0]
	if paused == leader {
		paused = c.Nodes[1]
	}
	limited := c.Create(leader, c.Root, map[string]any{"num_uses": 10})
	// A new client begins at the paused node, and with this timeout only a hedge gets an answer.
	newClient := func(token string) *client.Client {
		grove, err := client.New(client.Config{Addresses: []string{paused.URL, leader.URL}, Token: token, Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(grove.Close)
		return grove
	}
	paused.Signal(syscall.SIGSTOP)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	allowed, checkErr := newClient("").Allowed(ctx, limited, "read", "app/a")
	_, writeErr := newClient(limited).Write(ctx, "cubbyhole/a", map[string]int{"n": 1}, "the-idempotency-key")
	_, readErr := newClient(c.Root).Read(ctx, "auth/token/lookup-self")
	paused.Signal(syscall.SIGCONT)
	if err := errors.Join(checkErr, writeErr, readErr); err != nil || !allowed {
		t.Fatalf("got the decision %t and the error %v, want true and none", allowed, err)
	}
	c.AwaitStatus(200, paused, "POST", "auth/token/create", c.Root, nil)
	rs, err := newClient(c.Root).Write(ctx, "auth/token/lookup", map[string]string{"token": limited}, "")
	var token struct {
		Uses int `json:"num_uses"`
	}
	if err != nil || json.Unmarshal(rs.Data, &token) != nil || token.Uses != 8 {
		t.Errorf("got %d uses left and the error %v, want 8", token.Uses, err)
	}
}
