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
	"github.com/tokengrove/grove/engine/remote"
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
	offer          Purpose = "offer"  // ask another node whether it would take the mount
	drain          Purpose = "drain"  // wait until the process has ended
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

	// Host sets the other fields.
	Timeout time.Duration `json:",omitempty"` // that the caller has left; zero from release 0.8.0
	Rank    rank          `json:",omitempty"` // of the owner that makes an offer
	Epoch   uint64        `json:",omitempty"` // of the process that drains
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
	Crashed    bool `json:",omitempty"` // the Failure is the end of the process
	// Later reports that the call has not reached a plugin, and that the mount may be served in a moment.
	Later bool
	// Accepted answers an offer, and Cut a drain.
	Accepted bool     `json:",omitempty"`
	Cut      []string `json:",omitempty"`
}

const (
	// maxOwnerWait is how long a call waits for its mount to get an owner that answers.
	maxOwnerWait = 10 * time.Second
	// claimTime is enough for a node of any rank to claim a free mount. After it, no node has the binary.
	claimTime = 6 * pollInterval
	// defaultCallTimeout is Vault's default of max_request_duration.
	defaultCallTimeout = 90 * time.Second
	// lateAnswerTime is how long an owner still waits for an answer that its caller has given up.
	lateAnswerTime = 90 * time.Second
	// commitTimeout bounds the command that ends a call.
	commitTimeout = 30 * time.Second
)

// Call takes a call to the owner of its mount, and waits for one if there is none. The plugin has until the deadline
// of ctx. The error is an *engine.Unanswered if the plugin may have acted. Otherwise it has the code fsm.Unavailable.
func (h *Host) Call(ctx context.Context, c *Call) (*Answer, error) {
	defer phase.Begin(ctx, phase.Outside).End()
	remote.BeginCall(ctx, "plugin "+c.Mount)
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, h.cfg.CallTimeout)
		defer cancel()
	}
	s := h.supervisorOf(c.Mount)
	p, r := h.deliver(ctx, s, c)
	if r.Failure == "" {
		return &r.Answer, nil
	}
	outcome, err := fsm.CallAnswered, p.unavailable("%s", r.Failure)
	if r.Dispatched && c.Purpose == Handle {
		outcome = fsm.CallLost
		err = &engine.Unanswered{Crashed: r.Crashed, Text: fmt.Sprintf("the mount %s has not answered: %s",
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
		if refusal := p.refusalOf(c); refusal != "" {
			return p, reply{Failure: refusal}
		}
		switch c.Index = max(c.Index, p.index); {
		case p.drains():
			begun = time.Now() // only a revocation gets here, and it waits for the next process
			r = reply{Failure: "its plugin is finishing its calls", Later: true}
		case p.owner.Node == "":
			r = h.awaitClaim(s, &p)
		default:
			r = h.callOwner(ctx, s, &p, c)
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

// callOwner makes one attempt. ctx must have a deadline.
func (h *Host) callOwner(ctx context.Context, s *supervisor, p *placement, c *Call) reply {
	deadline, _ := ctx.Deadline()
	if c.Timeout = time.Until(deadline); c.Timeout <= 0 {
		return reply{Failure: "the deadline of the request has passed"}
	}
	if p.owner.Node == h.cfg.Cluster.ID() {
		return h.serve(ctx, c)
	}
	return h.forward(ctx, s, p, c)
}

// timedOut is the reply for a call that goes on at the owner, after its caller has stopped waiting.
func timedOut(c *Call) reply {
	return reply{Dispatched: true, Failure: fmt.Sprintf("its plugin did not answer in time (%s); "+
		"the outcome of the request is unknown", c.Timeout.Round(time.Second))}
}

// forward makes a call to another node. It gives up when that node is deposed.
func (h *Host) forward(ctx context.Context, s *supervisor, p *placement, c *Call) (r reply) {
	message, err := json.Marshal(c)
	if err != nil {
		return reply{Failure: "cannot encode the request: " + err.Error()}
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithCancel(ctx)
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
	if err != nil && time.Now().After(deadline) {
		return timedOut(c)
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
// planned stop arrives. Below fsm.PluginDrainVersion, a disabled mount loses its owner before its calls finish.
func (s *supervisor) awaitDeposal(ctx context.Context, node string) {
	for owns := true; owns; {
		p, wait := s.placement(), pollInterval/2
		if owns = p.owner.Node == node; !owns && p.isGone() && !p.canDrain {
			wait += gracePeriod
		}
		owns = pause(ctx, wait) && owns
	}
}

func hasCode(err error, code fsm.Code) bool {
	e, ok := errors.AsType[*fsm.Error](err)
	return ok && e.Code == code
}
