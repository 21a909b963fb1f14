package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/test/chaos/fault"
)

// remove removes a node from the cluster, kills it and wipes its disk.
func (v *faultTarget) remove(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	other := v.nodes[(n.index+1)%len(v.nodes)]
	asked := false
	err := await(ctx, n.name+" is taken out", func() error {
		body := map[string]any{"server_id": n.name}
		err := other.call(ctx, http.MethodPost, "sys/storage/raft/remove-peer", v.token, body, nil)
		if asked && err != nil && strings.Contains(err.Error(), "no node") {
			return nil // an earlier request removed it, but its answer was late
		}
		asked = true
		return err
	})
	if err != nil {
		return err
	}
	if err := n.kill(ctx); err != nil {
		return err
	}
	return n.wipe()
}

// rejoin starts nodes with an empty disk or another address. They find the cluster through retry_join.
func (v *faultTarget) rejoin(ctx context.Context, s fault.Step) error {
	if err := v.bootAll(ctx, s); err != nil {
		return err
	}
	return v.awaitVoters(ctx)
}

// awaitVoters waits until all answering nodes list all nodes in their roles at their present addresses. The
// answer of one node is not enough: a new node replays the log and reports outdated configurations meanwhile.
func (v *faultTarget) awaitVoters(ctx context.Context) error {
	return await(ctx, "all nodes have their roles", func() error {
		errs := make([]error, len(v.nodes))
		answers := 0
		for i, asked := range v.nodes {
			found, err := asked.servers(ctx, v.token)
			if err != nil {
				errs[i] = err
				continue
			}
			answers++
			for _, n := range v.nodes {
				if !v.hasItsRole(n, found) || found[n.name].Address != n.clusterAddress() {
					return fmt.Errorf("%s lacks its role or the address %s in %v, says %s", n.name, n.clusterAddress(), found, asked.name)
				}
			}
		}
		if answers == 0 {
			return errors.Join(errs...)
		}
		return nil
	})
}
