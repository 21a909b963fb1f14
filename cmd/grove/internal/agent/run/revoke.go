package run

import (
	"context"
	"net/http"
	"slices"
	"time"
)

const (
	revokePatience = 20 * time.Second // covers an election, and the restart of a node
	attemptTimeout = 5 * time.Second
	retryPause     = 250 * time.Millisecond
)

// close ends the renewals and revokes the tree. A failure is only a warning, because the TTL has the
// same effect later.
func (t *tree) close() {
	t.stopRenewals()
	t.renewals.Wait()
	t.removeResources()
	deadline := time.Now().Add(revokePatience)
	for {
		err := t.revoke()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.job.Warn("cannot revoke the command's token, so it ends with its TTL: %v", err)
			return
		}
		time.Sleep(retryPause)
	}
}

// removeResources revokes the leases and waits until their resources are gone, if the policies allow
// that. Otherwise the server removes them in the background after the token's revocation.
func (t *tree) removeResources() {
	const path = "sys/leases/revoke"
	if len(t.leases) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	allowed, _ := t.renewer.Sys().CapabilitiesSelfWithContext(ctx, path) // spares the audit log a refusal
	if slices.Contains(allowed, "update") || slices.Contains(allowed, "root") {
		for _, id := range t.leases {
			_, _ = t.client.Call(ctx, http.MethodPut, path, nil, map[string]any{"lease_id": id, "sync": true})
		}
	}
}

// revoke makes one attempt to end the run token.
func (t *tree) revoke() error {
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	_, err := t.client.Call(ctx, http.MethodPut, "auth/token/revoke-self", nil, nil)
	if statusOf(err) == http.StatusForbidden {
		// The token has ended, or may not revoke itself. It could renew itself, which can also shorten it.
		_, err = t.client.Call(ctx, http.MethodPut, renewPath, nil, map[string]string{"increment": "1s"})
	}
	if statusOf(err) == http.StatusForbidden {
		return nil
	}
	return err
}
