package pluginhost

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

// leaseData is what a plugin gets back when it renews or revokes a lease. It is stored encrypted.
type leaseData struct {
	Internal json.RawMessage `json:"internal,omitempty"`
	Data     json.RawMessage `json:"data,omitempty"` // of the response that has issued the lease
}

// finish commits the end of a call that the plugin has answered, with its lease.
func (in *instance) finish(c *Call, p *placement, rs *plugin.Response, refusal *plugin.Refusal) reply {
	a := Answer{Response: rs, Refusal: refusal}
	end := &fsm.EndPluginCall{Mount: c.Mount, ID: c.Intent, Outcome: fsm.CallAnswered}
	if rs != nil && rs.Secret != nil {
		if end.Epoch = in.epoch; c.Intent == "" || refusal != nil {
			end.ID, end.Outcome = cmp.Or(c.Intent, p.mount.Path+c.Request.Path+"/"+rand.Text()), fsm.CallWithheld
		}
		var err error
		if end.Lease, a.Lease, err = in.draftLease(end.ID, p, rs); err != nil {
			return in.revokeUnstored(c, p, rs, err)
		}
		rs.Secret = nil
	} else if c.Intent == "" {
		return reply{Answer: a}
	}
	ctx, cancel := context.WithTimeout(in.ctx, commitTimeout)
	defer cancel()
	r, _, err := in.host.proposeUntilDone(ctx, end)
	if err = cmp.Or(err, r.Err()); err != nil {
		return reply{Failure: fmt.Sprintf("the plugin has acted, but its answer is not committed: %v", err), Dispatched: true}
	}
	if a.Index = r.Index; a.Lease != nil && r.Count == 0 {
		a.Lease.Revoked, a.Response = true, nil
	}
	return reply{Answer: a}
}

// draftLease applies the TTLs of the mount to a plugin's secret, and encrypts its data.
func (in *instance) draftLease(id string, p *placement, rs *plugin.Response) (*fsm.LeaseDraft, *Lease, error) {
	defaultTTL, maxTTL := in.host.cfg.LeaseTTLs(&p.mount)
	if s := rs.Secret; s.MaxTTL > 0 {
		maxTTL = min(maxTTL, s.MaxTTL)
	}
	l := &Lease{ID: namespace.NameOf(id), Asked: cmp.Or(max(0, rs.Secret.TTL), defaultTTL), Renewable: rs.Secret.Renewable}
	l.TTL = min(l.Asked, maxTTL)
	data := leaseData{Internal: rs.Secret.Internal, Data: rs.Data}
	if len(data.Internal)+len(data.Data) > engine.MaxInternal/2 {
		data.Data = nil // few plugins read it
	}
	plain, err := json.Marshal(data)
	if err != nil {
		return nil, nil, err
	} else if len(plain) > engine.MaxInternal {
		return nil, nil, fmt.Errorf("its internal data has %d bytes, at most %d are allowed", len(plain), engine.MaxInternal)
	}
	d := &fsm.LeaseDraft{TTL: l.TTL, MaxTTL: maxTTL, Renewable: l.Renewable}
	d.Data, err = in.host.cfg.Sealer.Seal(plain, engine.LeaseContext(id))
	return d, l, err
}

// revokeUnstored makes the only attempt to revoke a secret that cannot get a lease.
func (in *instance) revokeUnstored(c *Call, p *placement, rs *plugin.Response, why error) reply {
	ctx, cancel := context.WithTimeout(in.ctx, commitTimeout)
	defer cancel()
	rq := plugin.Request{Operation: plugin.Revoke, Path: c.Request.Path, Data: rs.Data, Secret: rs.Secret}
	result := "it was revoked"
	if _, err := in.backend.Handle(ctx, withMount(rq, &p.mount)); err != nil {
		result = "its revocation has failed: " + err.Error()
	}
	return reply{Failure: fmt.Sprintf("the plugin's secret cannot be stored: %v; %s", why, result), Dispatched: true}
}

// LeaseEngine returns the engine that renews and revokes the leases of all mounts of plugins. It has no paths.
func (h *Host) LeaseEngine() engine.LeaseEngine { return leaseEngine{h} }

type leaseEngine struct{ host *Host }

func (leaseEngine) Paths() []engine.Path { return nil }

// Revoke ignores a lease without data. That is the place of a request without an answer, whose intent stays.
func (e leaseEngine) Revoke(ctx context.Context, rq *engine.Request, l *engine.Lease) error {
	if len(l.Internal) == 0 {
		return nil
	}
	_, err := e.call(ctx, rq, l, plugin.Revoke)
	return err
}

func (e leaseEngine) Renew(ctx context.Context, rq *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	rs, err := e.call(ctx, rq, l, plugin.Renew)
	if err != nil {
		return nil, err
	} else if rs == nil || rs.Secret == nil {
		return nil, engine.Invalid("the plugin has not renewed the lease")
	}
	return &engine.Renewal{TTL: max(0, rs.Secret.TTL), MaxTTL: max(0, rs.Secret.MaxTTL)}, nil
}

func (e leaseEngine) call(
	ctx context.Context, rq *engine.Request, l *engine.Lease, op plugin.Operation,
) (*plugin.Response, error) {
	var data leaseData
	if err := l.Load(&data); err != nil {
		return nil, err
	}
	lifetime := plugin.Lifetime{TTL: l.TTL, Increment: l.Increment, Renewable: true, IssueTime: rq.Time(l.Issued)}
	return e.host.callOnce(ctx, rq, plugin.Request{
		Operation: op, Path: l.Path, Data: data.Data,
		Secret: &plugin.Lease{Lifetime: lifetime, ID: l.ID, Internal: data.Internal},
	})
}

// callOnce makes a call for an engine's request, which may run several times. Later runs get the first answer.
func (h *Host) callOnce(ctx context.Context, rq *engine.Request, sent plugin.Request) (*plugin.Response, error) {
	a, err := engine.Once(rq, "plugin call", func() (*Answer, error) {
		return h.Call(ctx, &Call{Purpose: Handle, Mount: rq.Mount.UUID, Request: sent})
	})
	switch {
	case err != nil:
		return nil, err
	case a.Refusal == nil:
		return a.Response, nil
	case a.Refusal.Status < 500:
		return nil, engine.Invalid("%s", a.Refusal.Text)
	}
	return nil, &engine.ServerError{Text: a.Refusal.Text}
}

// revocationMemoryTime outlasts a change of the leader, which repeats the revocations that it finds queued.
const revocationMemoryTime = time.Minute

// revocationMemory keeps a revocation from reaching a process twice, because many plugins report a missing account
// as an error. The zero value is empty.
type revocationMemory struct {
	mu             sync.Mutex
	recent, former map[string]*revocation // by the ID of the lease
	since          time.Time              // the start of recent
}

type revocation struct {
	mu   sync.Mutex
	done bool
}

// once calls revoke, unless an earlier call for that lease has succeeded. It waits for one that is running.
func (m *revocationMemory) once(id string, revoke func() error) error {
	m.mu.Lock()
	if time.Since(m.since) > revocationMemoryTime {
		m.former, m.recent, m.since = m.recent, map[string]*revocation{}, time.Now()
	}
	r := cmp.Or(m.recent[id], m.former[id], new(revocation))
	m.recent[id] = r
	m.mu.Unlock()

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done {
		return nil
	}
	err := revoke()
	r.done = err == nil
	return err
}
