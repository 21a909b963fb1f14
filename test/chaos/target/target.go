// Package target defines the interface between the parts of a chaos run that are independent of the
// cluster (load, history, checkers) and the cluster under test.
//
// Contract: a run calls the methods of a Target in the order Start, Disturb, Heal, Stop.
package target

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// StaleAge is the max_stale_age of every node. It is shorter than most faults, so that they make a
// node's state too old for stale reads.
const StaleAge = time.Second

// Node is the address of a node for clients.
type Node struct {
	Name string
	URL  string // "http://127.0.0.1:8200", or https
	// LocalURL is the address of a listener with stale_reads = true; "" if the node has none.
	LocalURL string
	// Transport connects to the node; nil for NewTransport. The load closes its idle connections.
	Transport *http.Transport
}

// NewTransport returns a transport for plain HTTP. It keeps as many connections as the load has requests at a slow
// node, because new connections would slow that node further.
func NewTransport() *http.Transport {
	return &http.Transport{DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext, MaxIdleConnsPerHost: 1024}
}

// Target is a cluster under test. A run calls Start once, then Disturb once while clients send
// requests, then Heal. It calls Stop in any case.
type Target interface {
	// Start creates the cluster and returns its root token when all nodes have their roles and answer.
	Start(ctx context.Context) (root string, err error)
	// Nodes returns the nodes. Their number and order do not change during a run; a replaced node
	// keeps its index.
	Nodes() []Node
	// Host returns the IP address at which the nodes reach this machine, after Start. It is on
	// loopback or in a network of the run, and no fault affects it.
	Host() string
	// AuditTrail returns the audit records of the nodes after Start, or nil if they have no device.
	AuditTrail() *AuditTrail
	// Plugin describes the test plugin that all nodes have in their plugin_directory, after Start.
	Plugin() Plugin
	// ProcessIDs returns the IDs of the nodes' processes, some of which may have ended. It is safe during Disturb.
	ProcessIDs() []int
	// Disturb injects the faults of the seed's schedule and records each in log, until ctx ends. It
	// completes the current fault before it returns. Equal seeds give equal schedules. An error
	// means that the test itself failed, or that a node is in a state that no fault explains.
	//
	// Disturb calls beforeFault whenever no fault but a sick spell is in progress and the next one is
	// due. It sends no request to the cluster during that call.
	Disturb(ctx context.Context, seed uint64, log *Log, beforeFault func()) error
	// Heal ends all remaining faults. It returns when all nodes answer and know a leader.
	Heal(ctx context.Context) error
	// Stop ends all processes of the target and may remove its files. It is safe at any time.
	Stop() error
}

// Log records the faults of a run with the times of the run's clock.
type Log struct {
	clock  Clock
	writer *history.Writer
	mu     sync.Mutex
	open   map[*history.Event]bool
}

// Clock is the monotonic clock of a run.
type Clock struct{ start time.Time }

// NewClock returns a clock that starts now.
func NewClock() Clock { return Clock{time.Now()} }

// Now returns the time since the start of the run.
func (c Clock) Now() time.Duration { return time.Since(c.start) }

// NewLog returns a log that writes to w.
func NewLog(c Clock, w *history.Writer) *Log {
	return &Log{clock: c, writer: w, open: map[*history.Event]bool{}}
}

// Begin records the start of a fault and must be called before the fault is injected. Call end when
// the affected nodes have recovered. Faults may overlap.
func (l *Log) Begin(e history.Event) (end func()) { return l.Open(e).End }

// Entry is the record of a fault in progress.
type Entry struct {
	log   *Log
	event *history.Event
}

// Open is Begin for a fault whose injection and healing are recorded too.
func (l *Log) Open(e history.Event) Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.From = l.clock.Now()
	p := &e
	l.open[p] = true
	return Entry{l, p}
}

// MarkInjected records that the fault has its full effect.
func (e Entry) MarkInjected() { e.event.Injected = e.log.clock.Now() }

// SetCut replaces the nodes that may fail requests.
func (e Entry) SetCut(cut, slow []int, patience time.Duration) {
	e.event.Cut, e.event.Slow, e.event.Patience = cut, slow, patience
}

// MarkHealing records that the healing begins.
func (e Entry) MarkHealing() { e.event.Healing = e.log.clock.Now() }

// MarkHealed records that the cause of the fault is gone.
func (e Entry) MarkHealed() { e.event.Healed = e.log.clock.Now() }

// End records that the affected nodes have recovered.
func (e Entry) End() { e.log.end(e.event) }

func (l *Log) end(e *history.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open[e] {
		return
	}
	delete(l.open, e)
	e.To = l.clock.Now()
	l.writer.Event(*e)
}

// Close records the end of all faults that are still open.
func (l *Log) Close() {
	l.mu.Lock()
	var left []*history.Event
	for e := range l.open {
		left = append(left, e)
	}
	l.mu.Unlock()
	for _, e := range left {
		l.end(e)
	}
}

// CertificateHeader is the header in which the load reports a client certificate.
const CertificateHeader = "X-Client-Cert"

// ProxyOptions are the lines of a listener that trusts the load as a load balancer.
const ProxyOptions = `
  x_forwarded_for_authorized_addrs   = "0.0.0.0/0"
  x_forwarded_for_reject_not_present = false
  x_forwarded_for_client_cert_header = "` + CertificateHeader + `"
`
