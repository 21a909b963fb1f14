package audit

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Store gives a DeathRecorder access to the replicated state. Propose and WaitIndex have their own
// timeouts.
type Store interface {
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// WaitIndex returns when the local machine has applied index.
	WaitIndex(ctx context.Context, index uint64) error
	// WaitForChange returns when an entry after index is applied, or ctx ends.
	WaitForChange(ctx context.Context, index uint64)
}

// DeathRecorder writes an audit record for every dead token and then purges the token. It runs on
// every node, but normally only the leader writes. Another node takes over when there has been no
// progress for Patience.
//
// Each death is recorded at least once, on one node's devices. It is recorded twice if that node
// fails between writing and purging. While no node has a working device, dead tokens stay in the
// replicated state.
type DeathRecorder struct {
	Broker   *Broker
	Store    Store
	Leads    func() bool   // reports whether this node is the leader
	Patience time.Duration // 0: 5 s; vary it so that nodes do not take over together

	progress
}

const (
	// pollInterval is the time between checks for dead tokens while the recorder is not idle.
	pollInterval = 100 * time.Millisecond
	// maxIdleWait bounds the wait for a log entry, because a restore may keep the index.
	maxIdleWait = 10 * time.Second
	// deathsBatch is the number of reclaim steps recorded together. Collecting them holds the read
	// lock for about a millisecond.
	deathsBatch = 1024
	// defaultPatience is the default of DeathRecorder.Patience.
	defaultPatience = 5 * time.Second
)

// progress is the state from which a node decides whether it should write the records.
type progress struct {
	after   uint64 // purge position at the last check
	since   time.Time
	active  bool          // this node made the last purge
	failed  bool          // this node's last write failed
	written fsm.PurgeDead // the batch written here, which may not be purged yet
}

// Run records deaths until ctx ends.
func (d *DeathRecorder) Run(ctx context.Context) {
	d.Patience = cmp.Or(d.Patience, defaultPatience)
	for {
		for d.recordBatch(ctx) {
		}
		d.waitWhileIdle(ctx)
		select {
		case <-time.After(engine.UntilTick(pollInterval)):
		case <-ctx.Done():
			return
		}
	}
}

// waitWhileIdle waits for the next log entry if there is nothing to record, so that an idle node does
// not poll.
func (d *DeathRecorder) waitWhileIdle(ctx context.Context) {
	var index uint64
	var idle bool
	d.Store.View(func(m *fsm.Machine) {
		next := m.Tokens().PendingDeaths(1)
		index, idle = m.Index(), len(m.Audit().Devices) == 0 || next.Begun && next.Steps == 0
	})
	if idle {
		d.active = false
		ctx, cancel := context.WithTimeout(ctx, engine.UntilTick(maxIdleWait))
		defer cancel()
		d.Store.WaitForChange(ctx, index)
	}
}

// recordBatch records and purges one batch of dead tokens. It reports whether it should be called
// again immediately.
func (d *DeathRecorder) recordBatch(ctx context.Context) (more bool) {
	var devices *table.Table
	var next fsm.PendingDeaths
	d.Store.View(func(m *fsm.Machine) {
		if devices = m.Audit(); len(devices.Devices) > 0 {
			next = m.Tokens().PendingDeaths(1)
		}
	})
	switch {
	case len(devices.Devices) == 0:
		return false
	case !next.Begun:
		return d.purge(ctx, fsm.PurgeDead{}) // the first purge turns recording on
	case next.Steps == 0:
		d.active = false
		return false
	case !d.shouldRecord(next.After):
		return false
	}
	if d.written.Steps == 0 || d.written.After != next.After {
		d.Store.View(func(m *fsm.Machine) { next = m.Tokens().PendingDeaths(deathsBatch) })
		if err := d.write(next.Dead); errors.Is(err, errClosed) {
			return true // the devices have changed
		} else if err != nil {
			d.failed, d.active, d.since = true, false, time.Now()
			return false // already passed to Config.Report
		}
		d.written = fsm.PurgeDead{After: next.After, Steps: next.Steps}
	}
	return d.purge(ctx, d.written)
}

// shouldRecord reports whether this node should record the batch at a purge position.
func (d *DeathRecorder) shouldRecord(after uint64) bool {
	if after != d.after {
		d.after, d.since = after, time.Now()
	}
	return d.active || time.Since(d.since) >= d.Patience || !d.failed && d.Leads()
}

func (d *DeathRecorder) write(dead []fsm.TokenDeath) error {
	d.Broker.Sync(func() (t *table.Table) {
		d.Store.View(func(m *fsm.Machine) { t = m.Audit() })
		return t
	})
	rs, calendar := make([]*Record, len(dead)), engine.CalendarOf(d.Store)
	for i := range dead {
		rs[i] = deathRecord(calendar, &dead[i])
		if entity := dead[i].Token.Login.Entity; entity != "" {
			d.Store.View(func(m *fsm.Machine) { rs[i].Auth.SetOwner(m.Owner(entity).Brief()) })
		}
	}
	return d.Broker.WriteAll(rs)
}

// purge proposes the removal of a recorded batch and reports whether it was applied.
func (d *DeathRecorder) purge(ctx context.Context, b fsm.PurgeDead) bool {
	r, err := d.Store.Propose(ctx, &b)
	if err != nil || d.Store.WaitIndex(ctx, r.Index) != nil {
		return false // the retry purges without writing the records again
	}
	d.active, d.failed = true, false
	return ctx.Err() == nil
}

// deathRecord describes a dead token, its creation path, the reason for its death and the request
// that caused it.
func deathRecord(calendar token.Calendar, d *fsm.TokenDeath) *Record {
	t := &d.Token
	return &Record{PlainRequest: plainReason, Entry: Entry{Type: "death", Auth: storedTokenAuth(calendar, t), Request: &Request{
		ID: d.Request, Operation: "revoke", Path: namespace.NameOf(t.Path), Namespace: namespaceOf(t.Path),
		Data: map[string]any{"reason": d.Reason},
	}}}
}

// namespaceOf identifies the namespace of a stored path. It has no path, because the namespace may be gone.
func namespaceOf(key string) *Namespace { return &Namespace{ID: string(namespace.Of(key))} }

var plainReason = []string{"reason"}

// NoticeRecord describes a token whose expiry a notice announces. id identifies the delivery.
func NoticeRecord(calendar token.Calendar, id, notice string, t *token.Record) *Record {
	return &Record{PlainRequest: []string{"expire_time", "notice"},
		Entry: Entry{Type: "notice", Auth: storedTokenAuth(calendar, t), Request: &Request{
			ID: id, Operation: "notify", Path: namespace.NameOf(t.Path), Namespace: namespaceOf(t.Path),
			Data: map[string]any{"notice": notice, "expire_time": calendar.Time(t.Deadline).Format(time.RFC3339Nano)},
		}}}
}

// CertificateNoticeRecord is NoticeRecord for a certificate or an issuer of the mount at a path.
func CertificateNoticeRecord(id, notice, mount, serial string, expires time.Time) *Record {
	return &Record{PlainRequest: []string{"expire_time", "notice", "serial_number"},
		Entry: Entry{Type: "notice", Auth: &Auth{}, Request: &Request{
			ID: id, Operation: "notify", Path: namespace.NameOf(mount), Namespace: namespaceOf(mount),
			Data: map[string]any{
				"notice": notice, "serial_number": serial, "expire_time": expires.Format(time.RFC3339Nano),
			},
		}}}
}

// BudgetNoticeRecord is NoticeRecord for the low budget or customer that the API has at path.
func BudgetNoticeRecord(id, notice, path string, used, limit uint64) *Record {
	return &Record{PlainRequest: []string{"notice"},
		Entry: Entry{Type: "notice", Auth: &Auth{}, Request: &Request{
			ID: id, Operation: "notify", Path: path, Namespace: &Namespace{ID: "root"},
			Data: map[string]any{"notice": notice, "used": used, "requests": limit},
		}}}
}

// storedTokenAuth describes a token in a record that no request has caused.
func storedTokenAuth(calendar token.Calendar, t *token.Record) *Auth {
	auth := &Auth{
		Accessor: string(t.Accessor), DisplayName: t.DisplayName, EntityID: t.Login.Entity, Metadata: t.Meta,
		NumUses: t.NumUses, Policies: t.Policies,
		Budget: t.Budget.String(), RemainingUses: t.UsesLeft, TokenPolicies: t.Policies,
	}
	auth.TokenIssueTime, auth.TokenTTL, auth.TokenType = calendar.Time(t.Created).Format(time.RFC3339),
		int64(t.TTL/time.Second), t.Type.String()
	return auth
}
