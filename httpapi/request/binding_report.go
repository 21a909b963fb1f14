package request

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// These constants limit the events for bound tokens that are used without their key. In each
// window, a node reports a token once, and at most maxReportsOfKey tokens that are bound to the
// same key. One holder therefore cannot use up maxBindingReports with children of its token, and so
// hide the theft of other tokens.
const (
	bindingReportWindow = time.Minute
	maxBindingReports   = 64
	maxReportsOfKey     = 4

	bindingReportTimeout = time.Second
)

// bindingReports bounds the log entries that thieves can cause.
type bindingReports struct {
	mu    sync.Mutex
	start token.Instant
	count int
	byKey map[string][]token.Hash
}

// allow reports whether a refusal of rec becomes an event, and counts it if so.
func (r *bindingReports) allow(rec *token.Record, now token.Instant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byKey == nil || now.Sub(r.start).Abs() >= bindingReportWindow {
		r.start, r.count, r.byKey = now, 0, map[string][]token.Hash{}
	}
	key := rec.Constraints.Binding().Key
	reported := r.byKey[key]
	if r.count == maxBindingReports || len(reported) == maxReportsOfKey || slices.Contains(reported, rec.Hash) {
		return false
	}
	r.count, r.byKey[key] = r.count+1, append(reported, rec.Hash)
	return true
}

// ReportBoundLeak treats the leak report of a live, bound token as a use without a certificate. It
// ignores other tokens.
func (g Gatekeeper) ReportBoundLeak(h token.Hash) {
	rq := g.rq
	var rec token.Record
	var alive bool
	rq.Scope().View(func(v fsm.ScopeView) { rec, alive = v.Lookup(h, rq.State.Now) })
	if alive && !rec.Constraints.Binding().IsZero() {
		g.reportBindingRefusal(Admission{Token: &rec, Now: rq.State.Now, Address: rq.Input.HTTP.RemoteAddr})
	}
}

// reportBindingRefusal causes the event for a token that BindingGate has refused. A client cannot
// prevent the event by disconnecting.
func (g Gatekeeper) reportBindingRefusal(a Admission) {
	n := g.rq.Node
	if !n.bindingReports.allow(a.Token, a.Now) || !n.IsPrimary() {
		return
	}
	c := &fsm.ReportBindingRefusal{Token: a.Token.Accessor, OtherKey: !a.presented().IsZero()}
	if client, err := netip.ParseAddrPort(a.Address); err == nil {
		c.Address = client.Addr().WithZone("").String()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(g.rq.Ctx), bindingReportTimeout)
	defer cancel()
	if _, err := n.store.Propose(ctx, c); err != nil {
		n.Log.Warn("failed to report the use of a bound token without its key", "address", c.Address, "error", err)
	}
}
