package join

import (
	"context"

	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// errWouldStoreInClear refuses a node with an implied seal that has brought no unseal keys to a cluster with a seal.
const errWouldStoreInClear rpc.RefusedError = "the cluster has a seal, and this node would store its keys in clear, " +
	"because it has no seal block. Give it the seal block of the members, or send it their keys with " +
	"`grove operator unseal`, which it then needs at each start. " +
	`To accept that its disk reveals every secret, add seal "shamir" { disabled = true }`

// errClusterKeyWithoutSeal refuses to create a cluster whose other nodes would wait for unseal keys in vain.
var errClusterKeyWithoutSeal = fsm.Errorf(fsm.Invalid, "this node has no seal block, so the unseal keys would be its "+
	"seal, and its cluster key would admit no node. Remove the cluster key, and unseal each node, or choose "+
	"another seal. %s", diagnosis.SealChoices)

// decideSeal precedes the enrollment of a node with an implied seal. If the cluster has a seal, the node must
// take up the unseal keys of req. Otherwise it stores its keys in clear, as the members do.
func (j *Joiner) decideSeal(
	ctx context.Context, req joinRequest, p discovery.Location, found *candidate, by *enroll.Secret,
) error {
	// Only the leader's answer is authenticated, but leaders of earlier releases do not report a seal.
	sealed := p.Seal != ""
	if !sealed {
		answer, err := j.cfg.Enroll.QueryMembershipBy(ctx, p.Leader, by)
		if err != nil {
			return err
		}
		sealed = answer.HasSeal
	}
	switch {
	case !sealed:
		j.cfg.Logger.Warn("the cluster has no seal, so this node stores its keys in clear too")
		return nil
	case req.takeUpKeys != nil:
		return req.takeUpKeys()
	}
	_, _ = j.findOfferedSecret(ctx, found, p.Leader) // lets the status show the unseal keys that would admit the node
	return errWouldStoreInClear
}
