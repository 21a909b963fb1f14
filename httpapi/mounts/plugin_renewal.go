package mounts

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// queuedMethod lets the renewals of a plugin's tokens wait for their turn.
type queuedMethod struct {
	engine.Method
	queues *request.PluginQueues
}

func (m queuedMethod) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	leave, err := m.queues.Await(ctx, rq.Mount.UUID, request.SlotLane, rq.Client.Address)
	if err != nil {
		return engine.RenewalTTLs{}, err
	}
	defer leave()
	return m.Method.Renew(ctx, rq, rec)
}

// queuedLeases does the same for its leases. Revocations need no queue, because the revoker bounds its calls.
type queuedLeases struct {
	engine.LeaseEngine
	queues *request.PluginQueues
}

func (e queuedLeases) Renew(ctx context.Context, rq *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	leave, err := e.queues.Await(ctx, rq.Mount.UUID, request.SlotLane, rq.Client.Address)
	if err != nil {
		return nil, err
	}
	defer leave()
	return e.LeaseEngine.Renew(ctx, rq, l)
}
