package hosting

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// LongCallVersion is the cluster version from which a call may outlast lease.IntentLife.
const LongCallVersion = 10

// BeginPluginCall charges a request and records its intent, before the request reaches the plugin. Result.Count is 1
// if the request has a place for a lease.
type BeginPluginCall struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Mount  string      `cbor:"2,keyasint"` // path
	UUID   string      `cbor:"3,keyasint"`
	Call   PluginCall  `cbor:"4,keyasint"`
	// MayLend asks for a place for a lease.
	MayLend bool `cbor:"5,keyasint,omitempty"`
	// Life replaces lease.IntentLife for a request with a later deadline. Since LongCallVersion.
	Life time.Duration `cbor:"6,keyasint,omitempty"`
}

func (*BeginPluginCall) Kind() core.Kind                      { return KindBeginPluginCall }
func (*BeginPluginCall) Scoped()                              {}
func (*BeginPluginCall) Traits() core.Traits                  { return core.Traits{Prechecks: true} }
func (c *BeginPluginCall) Sender() core.Caller                { return c.Caller }
func (*BeginPluginCall) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (c *BeginPluginCall) Needs() core.Requirement {
	if c.Life != 0 {
		return core.Since(LongCallVersion, refusal.PluginsUnsupported)
	}
	return requirement()
}

func (c *BeginPluginCall) Qualify(id namespace.ID) bool { return id.Qualify(&c.Mount, &c.Call.ID) }

func (c *BeginPluginCall) Conflicts(m *core.Machine) bool {
	return !m.Mounts.Unchanged(c.Mount, c.UUID, c.Caller.Epoch)
}

// Growth lets operators read and delete the objects of a plugin in a full cluster.
func (c *BeginPluginCall) Growth(m *core.Machine) core.Growth {
	if c.MayLend && leases.Of(m).Lends(new(lease.Lease{ID: c.Call.ID}).Path()) {
		return core.OrdinaryGrowth
	}
	return core.UpkeepGrowth
}

func (c *BeginPluginCall) Apply(m *core.Machine, x *core.ApplyContext) (r core.Result) {
	mt, r, ok := x.ResolveMount(m, c.Mount, c.UUID)
	if !ok {
		return r
	}
	is := IntentsOf(m)
	// scope: the ID is new, and lies below the resolved mount.
	in := &PluginIntent{PluginCall: c.Call, Mount: mt.UUID, MountPath: mt.Path, At: x.At, Life: min(c.Life, core.MaxLife)}
	switch table := is.of(mt.UUID); {
	case mt.Type != mount.PluginType || !strings.HasPrefix(in.ID, mt.Path) || len(in.ID) > lease.MaxName ||
		ordered.At(table, in.ID) != nil:
		return core.Refuse(core.Invalid, refusal.InvalidPluginCall, lease.MaxName)
	case ordered.Len(table) >= MaxIntents && !m.Meta.Supports(UsesVersion):
		return core.Refuse(core.Unavailable, refusal.TooManyIntents, mt.Path, MaxIntents)
	}
	if c.MayLend && x.Caller != 0 && !mt.Auth() {
		// scope: the token is the caller.
		if r = leases.Reserve(m, x, c.Caller.Token, mt.UUID, in.ID, in.life()); r.Code != 0 {
			return r
		}
	}
	if m.Meta.Prechecking {
		return core.EndPrecheck()
	}
	if o := OwnersOf(m).Of(mt.UUID); o.Node != "" {
		in.Epoch = o.Epoch
	}
	is.put(in)
	if m.Meta.Supports(UsesVersion) {
		UsesOf(m).record(&mt, useOf(in))
		is.loseExpired(m, mt.UUID)
		UsesOf(m).trim(m)
	}
	return r
}

// CallOutcome tells how a call of a plugin has ended. The numbers are on disk: never reuse one.
type CallOutcome uint8

// The outcomes.
const (
	// CallAnswered means that the client gets the answer, or that the call never reached the plugin.
	CallAnswered CallOutcome = 1
	// CallWithheld means that the plugin has issued a lease which the client must not get.
	CallWithheld CallOutcome = 2
	// CallLost means that the client gets no answer, although the plugin may have acted.
	CallLost CallOutcome = 3
)

// EndPluginCall commits the outcome of a call. Its lease becomes active if the intent still has its place, and the
// token, the path and the process are still valid. Result.Count is then 1. Any other lease is revoked, also one
// from a fenced process, because its account exists, and one whose intent is lost, unlisted or dismissed. Repeating
// the command is no error.
type EndPluginCall struct {
	Mount   string      `cbor:"1,keyasint"` // UUID
	ID      string      `cbor:"2,keyasint"`
	Outcome CallOutcome `cbor:"3,keyasint"`
	// Lease has the ID of the call, and Epoch is that of the process that has issued it.
	Lease *leases.LeaseDraft `cbor:"4,keyasint,omitempty"`
	Epoch uint64             `cbor:"5,keyasint,omitempty"`
}

func (*EndPluginCall) Kind() core.Kind                      { return KindEndPluginCall }
func (*EndPluginCall) Needs() core.Requirement              { return requirement() }
func (*EndPluginCall) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (c *EndPluginCall) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	is := IntentsOf(m)
	in := ordered.At(is.of(c.Mount), c.ID)
	switch {
	case c.Lease != nil:
		return c.settle(m, in)
	case c.Outcome != CallLost:
		is.delete(c.Mount, c.ID)
	case in != nil:
		is.lose(m, in)
	default: // the owner has committed the answer, which has not arrived, or the intent is no longer listed
		(&leases.AbandonLease{ID: c.ID}).Apply(m, new(core.ApplyContext))
	}
	leases.Release(m, c.Mount, c.ID)
	return core.Result{}
}

// settle stores the lease. The intent, which may be nil, stays if that is impossible.
func (c *EndPluginCall) settle(m *core.Machine, in *PluginIntent) core.Result {
	holds := Holds(m, c.Mount, c.Epoch)
	if !holds {
		if _, exists := findMount(m, c.Mount); !exists {
			return core.Refuse(core.NotFound, refusal.PluginMountGone)
		}
	}
	draft := *c.Lease
	draft.ID = c.ID
	r := leases.Settle(m, c.Mount, &draft, holds && in != nil && !in.Lost && c.Outcome == CallAnswered)
	if r.Code == 0 {
		IntentsOf(m).delete(c.Mount, c.ID)
	}
	return r
}

// AmendAnswer replaces the response that an idempotency key remembers. The key of a call is stored with its intent,
// when the response is not known yet.
type AmendAnswer struct {
	Caller  token.Hash         `cbor:"1,keyasint"`
	Key     idempotency.Key    `cbor:"2,keyasint"`
	Request idempotency.Digest `cbor:"3,keyasint"`
	// Memo is nil if the call never reached the plugin. The key is then free for another attempt.
	Memo []byte `cbor:"4,keyasint,omitempty"`
}

func (*AmendAnswer) Kind() core.Kind                      { return KindAmendAnswer }
func (*AmendAnswer) Qualify(namespace.ID) bool            { return true }
func (*AmendAnswer) Scoped()                              {}
func (*AmendAnswer) Needs() core.Requirement              { return requirement() }
func (*AmendAnswer) GoingBack(*core.Machine) core.Outcome { return core.Undone }

// Apply ignores a key that has ended with its token.
//
// scope: the token is the caller of the request, and the key is its own.
func (c *AmendAnswer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	answers := m.Dedup.Answers
	switch old := answers.Find(c.Caller, c.Key, x.At); {
	case old == nil || old.Request != c.Request:
	case c.Memo == nil:
		answers.Remove(c.Caller, c.Key)
	default:
		amended := *old
		amended.Memo, amended.At = c.Memo, x.At
		answers.Add(amended)
	}
	return core.Result{}
}
