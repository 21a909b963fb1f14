package pluginhost

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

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
	data := leaseData{Internal: rs.Secret.Internal, Data: objectOrEmpty(rs.Data), MaxTTL: rs.Secret.MaxTTL}
	sealed, err := in.host.sealLeaseData(id, data, 0)
	return &fsm.LeaseDraft{TTL: l.TTL, MaxTTL: maxTTL, Renewable: l.Renewable, Data: sealed}, l, err
}

// revokeUnstored makes the only attempt to revoke a secret that cannot get a lease. If that fails, the intent stays.
func (in *instance) revokeUnstored(c *Call, p *placement, rs *plugin.Response, why error) reply {
	ctx, cancel := context.WithTimeout(in.ctx, commitTimeout)
	defer cancel()
	rq := plugin.Request{Operation: plugin.Revoke, Path: c.Request.Path, Data: rs.Data, Secret: rs.Secret}
	if _, err := in.backend.Handle(ctx, withMount(rq, &p.mount)); err != nil {
		return reply{Failure: unrevokedText(why, err), Dispatched: true}
	}
	return in.finish(c, p, nil, revokedRefusal(why))
}

func revokedRefusal(why error) *plugin.Refusal {
	return &plugin.Refusal{
		Status: http.StatusBadRequest,
		Text:   fmt.Sprintf("the plugin's secret was revoked at once, because its answer cannot be stored: %v", why),
	}
}

func unrevokedText(why, failure error) string {
	return fmt.Sprintf("the plugin's answer cannot be stored: %v; the revocation of its secret has failed: %v", why, failure)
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
	var data leaseData
	if err := l.Load(&data); err != nil {
		return err
	}
	if l.Inherited && data.isCheckOut() {
		return fmt.Errorf("%w: the check-in changes the password of an account that the original of this copy may "+
			"have lent again; revoke the lease, or %s", engine.ErrNeedsOperator, engine.TakeoverAdvice)
	}
	_, err := e.host.callOnce(ctx, rq, leaseRequest(rq, l, plugin.Revoke, data))
	// A plugin that misses the data usually crashes, which also fails the other calls of its mount. A single
	// crash may have another cause.
	if u, unanswered := errors.AsType[*engine.Unanswered](err); unanswered && u.Crashed && data.Data == nil && l.Attempt > 1 {
		return fmt.Errorf("%w: an earlier release has stored this lease without the data of its answer, which the "+
			"plugin may need; end the secret in the other system, and force the revocation: %v", engine.ErrNeedsOperator, err)
	}
	return err
}

func (e leaseEngine) Renew(ctx context.Context, rq *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	var data leaseData
	if err := l.Load(&data); err != nil {
		return nil, err
	}
	rs, err := e.host.callOnce(ctx, rq, leaseRequest(rq, l, plugin.Renew, data))
	if err != nil {
		return nil, err
	} else if rs == nil || rs.Secret == nil {
		return nil, engine.Invalid("the plugin has not renewed the lease")
	}
	return &engine.Renewal{
		TTL: max(0, rs.Secret.TTL), MaxTTL: max(0, rs.Secret.MaxTTL), Last: !rs.Secret.Renewable,
		Data: rs.Data, Warnings: rs.Warnings,
	}, nil
}

// leaseRequest returns the call that renews or revokes a lease. Its TTL is the one that was granted last.
func leaseRequest(rq *engine.Request, l *engine.Lease, op plugin.Operation, data leaseData) plugin.Request {
	lifetime := plugin.Lifetime{
		TTL: l.Expires.Sub(max(l.Issued, l.Renewed)).Round(time.Second), Increment: l.Increment, Renewable: true,
		IssueTime: rq.Time(l.Issued),
	}
	return data.into(plugin.Request{Operation: op, Path: l.Path, Secret: &plugin.Lease{Lifetime: lifetime, ID: l.ID}})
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

// of returns the entry of a lease, whose lock also orders its renewals.
func (m *revocationMemory) of(id string) *revocation {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.since) > revocationMemoryTime {
		m.former, m.recent, m.since = m.recent, map[string]*revocation{}, time.Now()
	}
	r := cmp.Or(m.recent[id], m.former[id], new(revocation))
	m.recent[id] = r
	return r
}

// once calls revoke, unless an earlier call for that lease has succeeded. It waits for one that is running.
func (m *revocationMemory) once(id string, revoke func() error) error {
	r := m.of(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done {
		return nil
	}
	err := revoke()
	r.done = err == nil
	return err
}
