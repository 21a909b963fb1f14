package pluginhost

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/internal/phase"
)

// Purpose tells what a Call asks of the owner.
type Purpose string

// The purposes. Their names are sent between nodes.
const (
	Handle         Purpose = "handle" // pass the request to the plugin
	CheckExistence Purpose = "exists" // ask whether a write would create or update
	AwaitStart     Purpose = "start"  // only wait until the plugin runs
	ping           Purpose = "ping"   // concerns no mount
)

// Call is a request for the plugin of a mount.
type Call struct {
	Purpose Purpose
	Mount   string // UUID
	// Request needs no fields that describe the mount.
	Request plugin.Request
	// Sudo reports that the caller has that capability. The owner compares it, and Request.Unauthenticated, with the
	// special paths of the running process, which may be newer than those that have admitted the request.
	Sudo bool
	// Intent is the key of the call's fsm.BeginPluginCall, or "". Host.Call always ends that intent or marks it as lost.
	Intent string
	// Index is that of the log entry after which the owner may serve the call.
	Index uint64
}

// Answer is the result of a Call that the plugin has answered.
type Answer struct {
	Response *plugin.Response `json:",omitempty"` // its Secret is nil, except in a renewal
	Refusal  *plugin.Refusal  `json:",omitempty"`
	Lease    *Lease           `json:",omitempty"`
	// Checked and Exists answer CheckExistence; see plugin.Backend.Exists.
	Checked, Exists bool
	// Index is that of the last command of the call, or 0.
	Index uint64
}

// Lease describes a lease that a plugin has issued.
type Lease struct {
	ID         string
	TTL, Asked time.Duration // Asked is larger if a maximum has capped it
	Renewable  bool
	// Revoked reports that the lease could not be given to the caller. The Answer then has no Response.
	Revoked bool
}

// reply is what the owner sends back.
type reply struct {
	Answer
	// Failure is the reason why there is no Answer.
	Failure string `json:",omitempty"`
	// Dispatched reports that the plugin may have acted in spite of the Failure.
	Dispatched bool
	// Later reports that the call has not reached a plugin, and that the mount may be served in a moment.
	Later bool
}

const (
	// maxOwnerWait is how long a call waits for its mount to get an owner that answers.
	maxOwnerWait = 10 * time.Second
	// claimTime is enough for every node to claim a free mount. After it, no node has the binary.
	claimTime = 3 * pollInterval
	// callTimeout bounds a plugin's work on a request. The answer must still fit into the HTTP write timeout.
	callTimeout = 45 * time.Second
	// commitTimeout bounds the command that ends a call.
	commitTimeout = 30 * time.Second
)

// Call takes a call to the owner of its mount, and waits for one if there is none. The error is an
// *engine.Unanswered if the plugin may have acted. Otherwise it has the code fsm.Unavailable.
func (h *Host) Call(ctx context.Context, c *Call) (*Answer, error) {
	defer phase.Begin(ctx, phase.Outside).End()
	s := h.supervisorOf(c.Mount)
	p, r := h.deliver(ctx, s, c)
	if r.Failure == "" {
		return &r.Answer, nil
	}
	outcome, err := fsm.CallAnswered, p.unavailable("%s", r.Failure)
	if r.Dispatched && c.Purpose == Handle {
		outcome = fsm.CallLost
		err = &engine.Unanswered{Text: fmt.Sprintf("the mount %s has not answered: %s",
			namespace.NameOf(p.mount.Path), r.Failure)}
	}
	if c.Intent != "" {
		h.EndIntent(ctx, c.Mount, c.Intent, outcome)
	}
	return nil, err
}

// EndIntent ends the intent of a call whose plugin has not answered. If that fails, the intent stays listed.
func (h *Host) EndIntent(ctx context.Context, uuid, id string, outcome fsm.CallOutcome) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxOwnerWait)
	defer cancel()
	if _, err := h.cfg.Cluster.Propose(ctx, &fsm.EndPluginCall{Mount: uuid, ID: id, Outcome: outcome}); err != nil {
		h.cfg.Logger.Warn("failed to end the intent of a plugin's call: see sys/grove/plugin-intents", "error", err)
	}
}

// deliver repeats a call while it has certainly not reached a plugin, and a new owner may help.
func (h *Host) deliver(ctx context.Context, s *supervisor, c *Call) (p placement, r reply) {
	for begun := time.Now(); ; {
		p = s.placement()
		switch c.Index = max(c.Index, p.index); {
		case !p.exists():
			return p, reply{Failure: "it was disabled"}
		case p.rehearsal:
			return p, reply{Failure: "this cluster is a rehearsal, which runs no plugin"}
		case p.unresolved != nil:
			return p, reply{Failure: p.unresolved.Error()}
		case p.owner.Node == "":
			r = h.awaitClaim(s, &p)
		case p.owner.Node == h.cfg.Cluster.ID():
			r = h.serve(ctx, c)
		default:
			r = h.forward(ctx, s, &p, c)
		}
		if !r.Later || time.Since(begun) > maxOwnerWait || !pause(ctx, retryInterval) {
			return p, r
		}
	}
}

// awaitClaim explains why a mount has no owner.
func (h *Host) awaitClaim(s *supervisor, p *placement) reply {
	if _, err := h.usableBinary(p); err != nil {
		return reply{Failure: err.Error() + "; no other node runs it", Later: s.unownedFor() < claimTime}
	}
	s.wake()
	return reply{Failure: "no node has become its owner", Later: true}
}

// forward makes a call to another node. It gives up when that node is deposed.
func (h *Host) forward(ctx context.Context, s *supervisor, p *placement, c *Call) (r reply) {
	message, err := json.Marshal(c)
	if err != nil {
		return reply{Failure: "cannot encode the request: " + err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout+commitTimeout)
	defer cancel()
	watched := make(chan struct{})
	watch := time.AfterFunc(pollInterval, func() {
		defer close(watched)
		s.awaitDeposal(ctx, p.owner.Node)
		cancel()
	})
	out, err := h.cfg.Cluster.CallPluginHost(ctx, p.owner.Node, message)
	if cancel(); !watch.Stop() {
		<-watched
	}
	if hasCode(err, fsm.Unavailable) {
		return reply{Failure: fmt.Sprintf("its owner %s cannot be reached: %v", p.owner.Node, err), Later: true}
	}
	if err = cmp.Or(err, json.Unmarshal(out, &r)); err != nil {
		return reply{
			Failure:    fmt.Sprintf("its owner %s was lost (%v); the outcome of the request is unknown", p.owner.Node, err),
			Dispatched: true, Later: c.Purpose != Handle,
		}
	}
	return r
}

// awaitDeposal returns a moment after node has lost the mount, or when ctx ends. In that moment the last answer of a
// planned stop arrives. A disabled mount loses its owner at once, and that owner still finishes its calls.
func (s *supervisor) awaitDeposal(ctx context.Context, node string) {
	for owns := true; owns; {
		p, wait := s.placement(), pollInterval/2
		if owns = p.owner.Node == node; !owns && (p.disabled || !p.exists()) {
			wait += gracePeriod
		}
		owns = pause(ctx, wait) && owns
	}
}

func hasCode(err error, code fsm.Code) bool {
	e, ok := errors.AsType[*fsm.Error](err)
	return ok && e.Code == code
}
