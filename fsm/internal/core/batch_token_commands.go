package core

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// BatchLogin is a login that issues a batch token. The token is not stored. In one step, Apply
// checks that the user is not locked out and writes the storage of the login method. Transact must
// have no Login and no Renew.
type BatchLogin struct {
	Transact Transact `cbor:"1,keyasint"`
	Alias    string   `cbor:"2,keyasint,omitempty"` // as in Login
}

func (*BatchLogin) Kind() Kind                  { return KindBatchLogin }
func (*BatchLogin) Scoped()                     {}
func (c *BatchLogin) Sender() Caller            { return c.Transact.Sender() }
func (c *BatchLogin) Conflicts(m *Machine) bool { return c.Transact.Conflicts(m) }

func (c *BatchLogin) Growth(m *Machine) Growth { return c.Transact.Growth(m) }

func (c *BatchLogin) Apply(m *Machine, x *ApplyContext) Result {
	t := &c.Transact
	if t.Login != nil || t.Renew != nil {
		return Refuse(Invalid, refusal.BatchLoginWithEffect)
	}
	if _, r, ok := x.ResolveMount(m, t.Mount, t.UUID); !ok {
		return r
	}
	for _, admit := range m.Hooks.AdmitLogin {
		// scope: the mount is resolved.
		if r, ok := admit(m, t, c.Alias); !ok {
			return r
		}
	}
	r := t.Apply(m, x)
	if r.Code == 0 {
		for _, hook := range m.Hooks.LoggedIn {
			// scope: the mount is resolved.
			hook(m, t, c.Alias)
		}
	}
	return r
}

func (c *BatchLogin) GoingBack(m *Machine) Outcome { return c.Transact.WritesHold(m, true) }

// IssueBatch records that a batch token was issued for a request with an idempotency key. Without a
// key, no log entry is needed. With one, the answer is remembered like that of a write, and the
// rules are checked again.
type IssueBatch struct {
	Caller   Caller   `cbor:"1,keyasint"`
	Role     string   `cbor:"2,keyasint,omitempty"`
	Policies []string `cbor:"3,keyasint,omitempty"`
}

func (*IssueBatch) Kind() Kind                 { return KindIssueBatch }
func (*IssueBatch) Scoped()                    {}
func (*IssueBatch) GoingBack(*Machine) Outcome { return Undone }
func (c *IssueBatch) Sender() Caller           { return c.Caller }
func (*IssueBatch) Traits() Traits             { return Traits{NeedsStoredCaller: true} }

// Stale reports a change of the role, of the mount's TTLs or of a policy, all of which shaped the
// token and its answer.
func (c *IssueBatch) Stale(m *Machine, epoch uint64) bool {
	in := m.Namespaces.Acting()
	return m.Rules.creationChanged(in, c.Role, epoch) || m.Rules.PoliciesChanged(in.Keys(c.Policies), epoch)
}

// Apply repeats the checks of the proposer.
func (c *IssueBatch) Apply(m *Machine, x *ApplyContext) Result {
	switch {
	case x.Caller == 0:
		return Refuse(Invalid, refusal.BatchWithoutCaller)
	case m.Tokens.Forest.Token(x.Caller).UseLimited():
		return Refuse(Invalid, refusal.LimitedParent)
	}
	return Result{}
}

// ByBatch is a command whose caller is a batch token. The machine does not store batch tokens: the
// proposer has opened the token and sends its content along. The wrapped command keeps its own kind
// and bytes. Its Caller has an epoch, but no token.
type ByBatch struct {
	Token BatchToken `cbor:"1,keyasint"`
	Inner Kind       `cbor:"2,keyasint"`
	Body  []byte     `cbor:"3,keyasint"`

	command Command // the decoded Inner and Body
}

// NewByBatch wraps c as a command that the batch token b sends. The Caller of c must have an epoch
// and no token.
func NewByBatch(b *BatchToken, c Command) (*ByBatch, error) {
	o := &ByBatch{Token: *b}
	return o, Enclose(o, &o.Inner, &o.Body, c)
}

func (*ByBatch) Kind() Kind                 { return KindByBatch }
func (*ByBatch) Scoped()                    {}
func (*ByBatch) GoingBack(*Machine) Outcome { return AsInner }
func (*ByBatch) Traits() Traits             { return Traits{Layer: callerLayer, Prechecks: true} }
func (c *ByBatch) Wrapped() Command         { return c.command }

// AfterDecode decodes the wrapped command.
func (c *ByBatch) AfterDecode(decode InnerDecoder) (err error) {
	if c.command, err = decode(callerLayer, c.Inner, c.Body); err != nil {
		return err
	}
	if TraitsOf(c.command).NeedsStoredCaller {
		return fmt.Errorf("a command of kind %d is not for a batch token", c.Inner)
	}
	if a, ok := c.command.(Authorized); !ok || !a.Sender().Token.IsZero() {
		return fmt.Errorf("a command of kind %d that has no caller, or another one than a batch token", c.Inner)
	}
	return nil
}

// Apply applies the wrapped command if the batch token is valid and the authorisation is current.
func (c *ByBatch) Apply(m *Machine, x *ApplyContext) Result {
	if !m.BatchAlive(&c.Token, m.Meta.At) || !m.Namespaces.admits(c.Token.Path) {
		return Refuse(Forbidden, refusal.PermissionDenied)
	}
	epoch, home, login := CallerOf(c.command).Epoch, namespace.Of(c.Token.Path), m.Tokens.batchLogin(&c.Token)
	if m.decisionStale(c.command, epoch, home, login,
		func(changed func(string) bool) bool { return slices.ContainsFunc(c.Token.Policies, changed) }) {
		return Result{Stale: true}
	}
	if epoch != m.Rules.Epoch && m.ceilingsChanged(m.Tokens.batchLimits(&c.Token), home, login, epoch) {
		return Result{Stale: true}
	}
	if m.readsChanged(c.command) ||
		isSuspended(c.command, m.Tokens.BatchLocks(&c.Token, m.Meta.At), m.Entities.Standing(login)) {
		return Result{Stale: true}
	}
	if m.Meta.Supports(lockEscapeVersion) && c.hasHeldParent(m) && !TraitsOf(c.command).RevokesOthers {
		return Result{Stale: true}
	}
	return m.applyEffect(c.command, &ApplyContext{Index: x.Index, At: x.At, Budget: c.Token.Budget})
}

func (c *ByBatch) hasHeldParent(m *Machine) bool {
	ts := &m.Tokens
	return c.Token.Parent != "" && ts.withHolds(nil, ts.Forest.FindAccessor(c.Token.Parent), m.Meta.At) != nil
}
