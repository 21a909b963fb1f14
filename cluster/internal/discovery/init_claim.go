package discovery

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A node publishes a random claim before it asks its retry_join addresses whether it may create a
// cluster. Of two nodes that name each other, at least one therefore sees the other's claim. The node
// with the higher claim gives up. The node with the lower claim waits until the other claim is gone,
// because the other node may have asked too early to see it.

// rivalTimeout is how long Init waits for another node to give up its claim or to create its cluster.
const rivalTimeout = 10 * time.Second

// Claim announces that this node is about to create a cluster.
type Claim struct {
	value atomic.Pointer[string]
}

// Current returns the claim, or "".
func (c *Claim) Current() string {
	if v := c.value.Load(); v != nil {
		return *v
	}
	return ""
}

// Publish sets a new random claim.
func (c *Claim) Publish() { c.value.Store(new(rand.Text())) }

// Withdraw removes the claim.
func (c *Claim) Withdraw() { c.value.Store(nil) }

// ClaimInit publishes a claim, and returns nil if no retry_join address has a cluster or a lower
// claim. It waits for higher claims to disappear. After success the claim stays published, so the
// other nodes always see either the claim or the cluster. Calls must not overlap.
func (c *Client) ClaimInit(ctx context.Context) error {
	c.cfg.Claim.Publish()
	err := c.awaitRivals(ctx)
	if err != nil {
		c.cfg.Claim.Withdraw()
	}
	return err
}

// awaitRivals returns nil when no retry_join address has a cluster or a claim.
func (c *Client) awaitRivals(ctx context.Context) error {
	for end := time.Now().Add(rivalTimeout); ; task.Sleep(ctx, RetryInterval) {
		rival, err := c.checkNoExistingCluster(ctx)
		switch {
		case err != nil:
			return err
		case ctx.Err() != nil: // the missing answers prove nothing
			return fsm.Errorf(fsm.Unavailable, "asking the retry_join addresses for a cluster: %v", ctx.Err())
		case rival == "":
			return nil
		case time.Now().After(end):
			return errRivalInit(rival)
		}
	}
}

// checkNoExistingCluster refuses to create a cluster if a retry_join address is already in one, or has
// a lower claim. It returns an address with a higher claim, if there is one. Addresses that do not
// answer are ignored: at the first init the other nodes may not be running.
func (c *Client) checkNoExistingCluster(ctx context.Context) (rival string, err error) {
	own := c.cfg.Claim.Current()
	for api, p := range c.queryJoinAddresses(ctx, c.Addresses(ctx), c.searchAddress) {
		mayBeProxy := p.unreadable != nil && !p.untrusted
		switch {
		case p.Initialized, mayBeProxy && c.healthShowsCluster(ctx, api):
			return "", fsm.Errorf(fsm.Invalid, "retry_join names %s, which is in a cluster: this node should join it. "+
				"To create a separate cluster, remove the address from the configuration", api)
		case p.untrusted:
			return "", fsm.Errorf(fsm.Invalid,
				"retry_join names %s, and this node cannot ask it whether there is a cluster to join: %v. "+
					"Correct leader_ca_cert_file or leader_client_cert_file, or remove the address from the configuration",
				api, p.unreadable)
		case p.unreadable != nil: // it may be the Vault that this cluster replaces
			c.cfg.Logger.Warn("init ignores a retry_join address that does not answer as a node", "error", p.unreadable)
		case p.InitClaim == "" || p.InitClaim == own: // the address may be another name of this node
		case p.InitClaim < own:
			return "", errRivalInit(api)
		default:
			rival = api
		}
	}
	return rival, nil
}

func errRivalInit(api string) error {
	return fsm.Errorf(fsm.Invalid, "retry_join names %s, which is being initialized too. Only one init succeeds "+
		"and returns the root token, and the other nodes join its cluster. If none succeeds, repeat one", api)
}
