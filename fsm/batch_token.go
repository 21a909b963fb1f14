package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxBatchTTL is the longest lifetime of a batch token. Revocations of paths are forgotten after
// that time.
const MaxBatchTTL = 365 * 24 * time.Hour

// Bounds of the content of a batch token, which is sent with every request.
const (
	MaxBatchBytes = 4096                // encoded content
	MaxBatchPath  = revokedpath.MaxPath // source path
)

// BatchToken is the content of a batch token. It is not stored: the client holds it, sealed.
// Clients hold the CBOR keys, too: never reuse one.
type BatchToken struct {
	// Parent is the accessor of the parent, "" for an orphan. Accessors are never reused, so the
	// token cannot outlive its parent through a new token with the same accessor.
	Parent      token.Accessor    `cbor:"1,keyasint,omitempty"`
	Policies    []string          `cbor:"2,keyasint,omitempty"`
	Path        string            `cbor:"3,keyasint"`
	DisplayName string            `cbor:"4,keyasint,omitempty"`
	Meta        map[string]string `cbor:"5,keyasint,omitempty"`
	BoundCIDRs  []string          `cbor:"6,keyasint,omitempty"`
	Created     token.Instant     `cbor:"7,keyasint"`
	TTL         time.Duration     `cbor:"8,keyasint"`
	Role        string            `cbor:"9,keyasint,omitempty"`
	// Issued is the version of the state when the token was issued.
	Issued revokedpath.Version `cbor:"10,keyasint"`
	Login  token.Login         `cbor:"11,keyasint,omitzero"`
	// Settled and Inherited are as in token.Record, from InheritanceVersion on.
	Settled   bool             `cbor:"12,keyasint,omitempty"`
	Inherited *token.Inherited `cbor:"13,keyasint,omitempty"`
}

// EncodeBatchToken returns the bytes to seal.
func EncodeBatchToken(b *BatchToken) ([]byte, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	out, err := encMode.Marshal(b)
	switch {
	case err != nil:
		return nil, fmt.Errorf("encoding a batch token: %w", err)
	case len(out) > MaxBatchBytes:
		return nil, Errorf(Invalid, "a batch token holds at most %d bytes of policies, metadata, names and paths, this one would hold %d: use fewer, or a service token", MaxBatchBytes, len(out))
	}
	return out, nil
}

// DecodeBatchToken is the inverse of EncodeBatchToken.
func DecodeBatchToken(body []byte) (*BatchToken, error) {
	b := new(BatchToken)
	if len(body) > MaxBatchBytes {
		return nil, fmt.Errorf("a batch token of %d bytes, at most %d", len(body), MaxBatchBytes)
	}
	if err := decMode.Unmarshal(body, b); err != nil {
		return nil, fmt.Errorf("decoding a batch token: %w", err)
	}
	return b, b.check()
}

// check refuses content that no batch token may have.
func (b *BatchToken) check() error {
	switch {
	case b.Path == "" || len(b.Path) > MaxBatchPath:
		return Errorf(Invalid, "a batch token has a source path of 1 to %d bytes, this one has %d", MaxBatchPath, len(b.Path))
	case b.Created <= 0 || b.TTL <= 0 || b.TTL > MaxBatchTTL:
		return Errorf(Invalid, "a batch token lives for at most %s, and not for ever", MaxBatchTTL)
	case len(b.Parent) > maxAccessor:
		return Errorf(Invalid, "an accessor has at most %d bytes", maxAccessor)
	}
	for _, p := range b.Policies {
		if p == policy.Root {
			return Errorf(Invalid, "batch tokens cannot be root tokens")
		}
	}
	return nil
}

// deadline returns the end of the token's TTL.
func (b *BatchToken) deadline() token.Instant { return b.Created.Add(b.TTL) }

// Record returns the token in the form of a stored one. h is the hash of its ID. The hash of its
// parent is unknown: Record.Parent only shows whether there is one.
func (b *BatchToken) Record(h token.Hash) token.Record {
	rec := token.Record{
		Hash: h, Type: token.Batch, DisplayName: b.DisplayName, Meta: b.Meta, Policies: b.Policies, Path: b.Path, Role: b.Role,
		BoundCIDRs: b.BoundCIDRs, Created: b.Created, TTL: b.TTL, Deadline: b.deadline(), Login: b.Login,
		Settled: b.Settled, Inherited: b.Inherited,
	}
	if b.Parent != "" {
		rec.Parent = token.Hash{1}
	}
	return rec
}

// BatchAlive reports whether a batch token is valid: its deadline has not passed, its parent is
// alive, and its path was not revoked after it was issued.
func (m *Machine) BatchAlive(b *BatchToken, now token.Instant) bool {
	now = m.meta.now(now)
	if b.deadline() <= now || m.keys.revokedPaths.Revokes(b.Path, b.Issued) {
		return false
	}
	if b.Parent == "" {
		return true
	}
	ref := m.tokens.forest.FindAccessor(b.Parent)
	return ref != 0 && m.tokens.forest.Alive(ref, now)
}

// StateVersion returns the number of restores and the current log index.
func (m *Machine) StateVersion() revokedpath.Version {
	return revokedpath.Version{Restores: m.maintenance.lastRestore.StoreEpoch, Index: m.meta.index}
}

// revokeBatchTokens revokes the batch tokens that e covers.
func (s *keyState) revokeBatchTokens(e revokedpath.Entry, clusterVersion uint32) {
	if clusterVersion >= 1 {
		s.revokedPaths.MergeLargestMount()
	}
	s.revokedPaths.Add(e)
}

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

func (c *BatchLogin) apply(m *Machine, x *applyContext) Result {
	t := &c.Transact
	if t.Login != nil || t.Renew != nil {
		return refuse(Invalid, "the login of a batch token has no other effect")
	}
	user := lockout.User{Mount: t.UUID, Alias: c.Alias}
	if m.mounts.lockouts.lockedNow(m.mounts.byPath.At(t.Mount), user) {
		return refuse(Forbidden, "permission denied")
	}
	r := t.apply(m, x)
	if r.Code == 0 {
		m.mounts.lockouts.failures.Clear(user)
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

// stale reports a change of the role, of the mount's TTLs or of a policy, all of which shaped the
// token and its answer.
func (c *IssueBatch) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.changedSince(mountKey(tokenMount), epoch) || (c.Role != "" && m.rules.changes.changedSince(roleKey(c.Role), epoch)) || m.rules.PoliciesChanged(c.Policies, epoch)
}

// apply repeats the checks of the proposer.
func (c *IssueBatch) apply(m *Machine, x *applyContext) Result {
	switch {
	case x.caller == 0:
		return refuse(Invalid, "a batch token has a creator")
	case m.tokens.forest.Token(x.caller).Limited():
		return refuse(Invalid, "restricted use token cannot generate child tokens")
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

// refusedForBatchToken are commands that need a stored caller.
var refusedForBatchToken = []Kind{KindInitialize, KindCreateToken, KindWriteCubbyhole, KindDeleteCubbyhole, KindOnce, KindBeginLease, KindCommitLease, KindIssueLease, KindIssueBatch, KindByBatch, KindWrap, KindForRequest}

// NewByBatch wraps c, which must have an epoch and no caller.
func NewByBatch(b *BatchToken, c Command) (*ByBatch, error) {
	kind, body, err := EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	o := &ByBatch{Token: *b, Inner: kind, Body: body}
	return o, o.afterDecode()
}

func (*ByBatch) Kind() Kind { return KindByBatch }

// afterDecode decodes the wrapped command.
func (c *ByBatch) afterDecode() error {
	if slices.Contains(refusedForBatchToken, c.Inner) {
		return fmt.Errorf("a command of kind %d is not for a batch token", c.Inner)
	}
	var err error
	if c.command, err = DecodeCommand(c.Inner, c.Body); err != nil {
		return err
	}
	if a, ok := c.command.(interface{ caller() Caller }); !ok || !a.caller().Token.IsZero() {
		return fmt.Errorf("a command of kind %d that has no caller, or another one than a batch token", c.Inner)
	}
	return nil
}

// apply applies the wrapped command if the batch token is valid and the authorisation is current.
func (c *ByBatch) apply(m *Machine, x *applyContext) Result {
	if !m.BatchAlive(&c.Token, m.meta.at) {
		return refuse(Forbidden, "permission denied")
	}
	epoch := callerOf(c.command).Epoch
	if m.decisionStale(c.command, epoch, func(changed func(string) bool) bool { return slices.ContainsFunc(c.Token.Policies, changed) }) {
		return Result{Stale: true}
	}
	if readsChanged(m, c.command) || isSuspended(c.command, m.tokens.BatchLocks(&c.Token, m.meta.at)) {
		return Result{Stale: true}
	}
	return m.applyEffect(c.command, &applyContext{index: x.index, at: x.at})
}
