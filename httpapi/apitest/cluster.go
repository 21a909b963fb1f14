package apitest

import (
	"context"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// Cluster is the node's side of the sys/ routes.
type Cluster struct {
	Store *Store
	State fsm.ClusterStatus
	Asked []string
	Err   error
}

// Status returns State.
func (c *Cluster) Status() fsm.ClusterStatus { return c.State }

// Init applies the command, unless the cluster is initialized.
func (c *Cluster) Init(ctx context.Context, init fsm.Initialize) error {
	if c.State.Initialized {
		return fsm.Errorf(fsm.Invalid, "Vault is already initialized")
	}
	r, err := c.Store.Propose(ctx, &init)
	c.State.Initialized = err == nil
	if err == nil {
		err = r.Err()
	}
	return err
}

// Join records the call in Asked.
func (c *Cluster) Join(_ context.Context, addr, token string, nonVoter bool) error {
	if c.State.Initialized {
		return fsm.Errorf(fsm.Invalid, "this node is already in a cluster")
	}
	if nonVoter {
		token += " without a vote"
	}
	c.Asked = append(c.Asked, strings.TrimSpace("join "+addr+" "+token))
	return c.Err
}

// RemovePeer records the call in Asked.
func (c *Cluster) RemovePeer(_ context.Context, id string) error {
	c.Asked = append(c.Asked, "remove "+id)
	return c.Err
}

// PromotePeer records the call in Asked.
func (c *Cluster) PromotePeer(_ context.Context, id string) error {
	c.Asked = append(c.Asked, "promote "+id)
	return c.Err
}

// DemotePeer records the call in Asked.
func (c *Cluster) DemotePeer(_ context.Context, id string) error {
	c.Asked = append(c.Asked, "demote "+id)
	return c.Err
}

// StepDown records the call in Asked.
func (c *Cluster) StepDown(context.Context) error {
	c.Asked = append(c.Asked, "step down")
	return c.Err
}

// Autopilot sees two servers.
type Autopilot struct{ Err error }

// AutopilotStatus returns a fixed status and Err.
func (f *Autopilot) AutopilotStatus(context.Context) (fsm.AutopilotStatus, error) {
	return fsm.AutopilotStatus{
		Healthy: true, FailureTolerance: 1, Leader: "n1", Voters: []string{"n1"},
		Servers: []fsm.AutopilotServer{{
			ID: "n1", Address: "a:1", Status: "leader", LastContact: 1500 * time.Millisecond, LastIndex: 7,
			StableSince: time.Unix(1, 0).UTC(),
		}},
	}, f.Err
}

// The routes that generate a root token.
const (
	RootAttemptPath = "sys/generate-root/attempt"
	RootUpdatePath  = "sys/generate-root/update"
)
