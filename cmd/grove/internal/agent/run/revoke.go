package run

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const (
	revokePatience = 20 * time.Second // covers an election, and the restart of a node
	attemptTimeout = 5 * time.Second
	retryPause     = 250 * time.Millisecond
)

// close ends the renewals, and revokes the token with all that it owns. A failure is only a warning, because
// the TTL has the same effect later. All holders of a job share one revokePatience.
func (h *holder) close() {
	h.stopRenewals()
	h.renewals.Wait()
	h.endLeases()
	if h.kept {
		return
	}
	if h.job.revokeDeadline.IsZero() {
		h.job.revokeDeadline = time.Now().Add(revokePatience)
	}
	for {
		err := h.revoke()
		if err == nil {
			return
		}
		if errors.Is(err, errTokenReplaced) || time.Now().After(h.job.revokeDeadline) {
			h.job.Warn("cannot revoke %s, so it ends with its TTL: %v", h.name, err)
			return
		}
		time.Sleep(retryPause)
	}
}

// endLeases revokes the leases and waits until their resources are gone, if the policies allow that.
// Otherwise the server removes them in the background after the token's revocation, or after a last
// renewal by one second. The requests run side by side, so that a slow database takes no time from another.
func (h *holder) endLeases() {
	const path = "sys/leases/revoke"
	if len(h.leases) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	mayRevoke, _ := h.may(ctx, path)
	var requests sync.WaitGroup
	for _, id := range h.leases {
		requests.Go(func() {
			if mayRevoke {
				_, _ = h.put(ctx, path, map[string]any{"lease_id": id, "sync": true})
			} else if h.kept {
				_, _ = h.renewLease(ctx, id, time.Second)
			}
		})
	}
	requests.Wait()
}

// revoke makes one attempt to end the token.
func (h *holder) revoke() error {
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	if h.metered { // the start has not checked it
		if err := h.checkIdentity(ctx); err != nil {
			return err
		}
	}
	_, err := h.put(ctx, "auth/token/revoke-self", nil)
	if statusOf(err) == http.StatusForbidden && !hasEnded(err) {
		// The token may not revoke itself. If it may renew itself, that can also shorten it.
		_, err = h.put(ctx, renewPath, map[string]string{"increment": "1s"})
		if isRefusal(err) && !hasEnded(err) {
			h.job.Warn("%s may not revoke itself, so it ends with its TTL: give it the policy default", h.name)
			return nil
		}
	}
	if hasEnded(err) {
		return nil
	}
	return err
}

func hasEnded(err error) bool {
	return statusOf(err) == http.StatusForbidden && strings.Contains(err.Error(), "invalid token")
}

// discard revokes a token that was refused, and that nobody has seen. The token may lack the right to
// revoke itself, and an agent may replace it, so its creator tries first.
func (h *holder) discard(creator *client.Client) {
	h.stopRenewals()
	if h.auth.Accessor == "" {
		return // a batch token is not stored
	}
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	paths := []string{"sys/grove/own/tokens/revoke", "auth/token/revoke-accessor"}
	if h.auth.Orphan {
		paths = paths[1:]
	}
	for _, path := range paths {
		body := map[string]string{"accessor": h.auth.Accessor}
		if _, err := creator.Call(ctx, http.MethodPost, path, nil, body); err == nil {
			return
		}
	}
	if h.checkIdentity(ctx) == nil {
		h.close()
	}
}
