package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// BatchLogin is a login that issues a batch token. The token is not stored. In one step, apply
// checks that the user is not locked out and writes the storage of the login method. Transact must
// have no Login and no Renew.
type BatchLogin struct {
	Transact Transact `cbor:"1,keyasint"`
	Alias    string   `cbor:"2,keyasint,omitempty"` // as in Login
}

func (*BatchLogin) Kind() Kind                  { return KindBatchLogin }
func (c *BatchLogin) caller() Caller            { return c.Transact.caller() }
func (c *BatchLogin) conflicts(m *Machine) bool { return c.Transact.conflicts(m) }

func (c *BatchLogin) growth(m *Machine) growth { return c.Transact.growth(m) }

func (c *BatchLogin) apply(m *Machine, x *applyContext) Result {
	t := &c.Transact
	if t.Login != nil || t.Renew != nil {
		return refuse(Invalid, refusal.BatchLoginWithEffect)
	}
	user := lockout.User{Mount: t.UUID, Alias: c.Alias}
	if m.lockouts.lockedNow(ordered.At(m.mounts.byPath, t.Mount), user) {
		return refuse(Forbidden, refusal.PermissionDenied)
	}
	r := t.apply(m, x)
	if r.Code == 0 {
		m.lockouts.failures.Clear(user)
	}
	return r
}

// IssueBatch records that a batch token was issued for a request with an idempotency key. Without a
// key, no log entry is needed. With one, the answer is remembered like that of a write, and the
// rules are checked again.
type IssueBatch struct {
	Caller   Caller   `cbor:"1,keyasint"`
	Role     string   `cbor:"2,keyasint,omitempty"`
	Policies []string `cbor:"3,keyasint,omitempty"`
}

func (*IssueBatch) Kind() Kind       { return KindIssueBatch }
func (c *IssueBatch) caller() Caller { return c.Caller }
func (*IssueBatch) traits() traits   { return traits{needsStoredCaller: true} }

// stale reports a change of the role, of the mount's TTLs or of a policy, all of which shaped the
// token and its answer.
func (c *IssueBatch) stale(m *Machine, epoch uint64) bool {
	return m.rules.creationChanged(c.Role, epoch) || m.rules.PoliciesChanged(c.Policies, epoch)
}

// apply repeats the checks of the proposer.
func (c *IssueBatch) apply(m *Machine, x *applyContext) Result {
	switch {
	case x.caller == 0:
		return refuse(Invalid, refusal.BatchWithoutCaller)
	case m.tokens.forest.Token(x.caller).UseLimited():
		return refuse(Invalid, refusal.LimitedParent)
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

// NewByBatch wraps c, which must have an epoch and no caller.
func NewByBatch(b *BatchToken, c Command) (*ByBatch, error) {
	kind, body, err := EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	o := &ByBatch{Token: *b, Inner: kind, Body: body}
	return o, o.afterDecode()
}

func (*ByBatch) Kind() Kind        { return KindByBatch }
func (*ByBatch) traits() traits    { return traits{layer: callerLayer} }
func (c *ByBatch) unwrap() Command { return c.command }

// afterDecode decodes the wrapped command.
func (c *ByBatch) afterDecode() (err error) {
	if c.command, err = decodeInside(callerLayer, c.Inner, c.Body); err != nil {
		return err
	}
	if traitsOf(c.command).needsStoredCaller {
		return fmt.Errorf("a command of kind %d is not for a batch token", c.Inner)
	}
	if a, ok := c.command.(authorized); !ok || !a.caller().Token.IsZero() {
		return fmt.Errorf("a command of kind %d that has no caller, or another one than a batch token", c.Inner)
	}
	return nil
}

// apply applies the wrapped command if the batch token is valid and the authorisation is current.
func (c *ByBatch) apply(m *Machine, x *applyContext) Result {
	if !m.BatchAlive(&c.Token, m.meta.at) {
		return refuse(Forbidden, refusal.PermissionDenied)
	}
	epoch, login := callerOf(c.command).Epoch, m.tokens.batchLogin(&c.Token)
	if m.decisionStale(c.command, epoch, login,
		func(changed func(string) bool) bool { return slices.ContainsFunc(c.Token.Policies, changed) }) {
		return Result{Stale: true}
	}
	if epoch != m.rules.epoch && m.ceilingsChanged(m.tokens.batchLimits(&c.Token), login, epoch) {
		return Result{Stale: true}
	}
	if m.readsChanged(c.command) ||
		isSuspended(c.command, m.tokens.BatchLocks(&c.Token, m.meta.at), m.identities.standing(login)) {
		return Result{Stale: true}
	}
	return m.applyEffect(c.command, &applyContext{index: x.index, at: x.at, budget: c.Token.Budget})
}
