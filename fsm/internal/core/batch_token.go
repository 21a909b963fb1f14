package core

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxBatchTTL is the longest lifetime of a batch token. Revocations of paths are forgotten after
// that time.
const MaxBatchTTL = 365 * 24 * time.Hour

// Bounds of the content of a batch token, which is sent with every request.
const (
	// MaxBatchBytes bounds the encoded content. The sealed token then fits into 64 KiB of headers.
	MaxBatchBytes = 44 << 10
	MaxBatchPath  = revokedpath.MaxPath // source path

	earlierBatchBytes = 4096 // without the origin, below WideBoundsVersion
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
	// Limits are as in token.Record, from DelegationVersion on. The limits of a child omit the
	// ceilings, which follow from its parent unless the child is Elevated; see CreateToken.
	Limits   token.PackedLimits `cbor:"14,keyasint,omitempty"`
	Elevated bool               `cbor:"15,keyasint,omitempty"`

	// Budget is the token budget of the creator, from TokenBudgetVersion on.
	Budget token.BudgetID `cbor:"20,keyasint,omitempty"`
	// Constraints are as in token.Record, from ConstraintsVersion on.
	Constraints token.PackedConstraints `cbor:"57,keyasint,omitempty"`
	// Resumed is set if the token was issued after all voters were off, and before their clocks
	// agreed again. Its value is just after the time at which the voters resumed. It exists from
	// CalendarVersion on.
	Resumed token.Instant `cbor:"80,keyasint,omitempty"`
}

// EncodeBatchToken returns the bytes to seal.
func EncodeBatchToken(b *BatchToken) ([]byte, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	out, err := encMode.Marshal(b)
	if err != nil {
		return nil, fmt.Errorf("encoding a batch token: %w", err)
	}
	if err := b.CheckSize(len(out), ClusterVersion); err != nil {
		return nil, err
	}
	return out, nil
}

// CheckSize refuses an encoding of b that some server of a cluster at that version would not decode.
func (b *BatchToken) CheckSize(encoded int, clusterVersion uint32) error {
	most, uncounted := MaxBatchBytes, 0
	if clusterVersion < WideBoundsVersion {
		most, uncounted = earlierBatchBytes, min(len(b.Login.Origin), token.MaxOrigin)
	}
	if encoded > most+uncounted {
		return Errorf(Invalid, "a batch token holds at most %d bytes of policies, metadata, names and paths, "+
			"this one would hold %d: use fewer, or a service token", most, encoded)
	}
	return nil
}

// DecodeBatchToken is the inverse of EncodeBatchToken.
func DecodeBatchToken(body []byte) (*BatchToken, error) {
	b := new(BatchToken)
	if len(body) > MaxBatchBytes {
		return nil, fmt.Errorf("a batch token of %d bytes, at most %d", len(body), MaxBatchBytes)
	}
	if err := DecMode.Unmarshal(body, b); err != nil {
		return nil, fmt.Errorf("decoding a batch token: %w", err)
	}
	return b, b.check()
}

// check refuses content that no batch token may have.
func (b *BatchToken) check() error {
	switch {
	case b.Path == "" || len(b.Path) > MaxBatchPath:
		return Errorf(Invalid, "a batch token has a source path of 1 to %d bytes, this one has %d",
			MaxBatchPath, len(b.Path))
	case b.Created <= 0 || b.TTL <= 0 || b.TTL > MaxBatchTTL:
		return Errorf(Invalid, "a batch token lives for at most %s, and not for ever", MaxBatchTTL)
	case len(b.Parent) > MaxAccessor:
		return Errorf(Invalid, "an accessor has at most %d bytes", MaxAccessor)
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
		Hash: h, Type: token.Batch, DisplayName: b.DisplayName, Meta: b.Meta, Policies: b.Policies, Path: b.Path,
		Role:       b.Role,
		BoundCIDRs: b.BoundCIDRs, Created: b.Created, TTL: b.TTL, Deadline: b.deadline(), Login: b.Login,
		Settled: b.Settled, Inherited: b.Inherited, Limits: b.Limits,
		Budget: b.Budget, Constraints: b.Constraints,
	}
	if b.Parent != "" {
		rec.Parent = token.Hash{1}
	}
	return rec
}

// BatchAlive reports whether a batch token is valid: its deadline has not passed, its parent is
// alive, no later revocation has selected its path, its entity or its fields, and no JoinCustomer has ended it.
func (m *Machine) BatchAlive(b *BatchToken, now token.Instant) bool {
	now = m.Meta.Now(now)
	if b.deadline() <= now {
		return false
	}
	if m.RevokedPaths.Revokes(b.Path, b.Issued) || m.RevokedPaths.LostAtStart(b.Issued, b.Created) {
		return false
	}
	if m.batchOwnerRevoked(b) || m.batchMatchedFilter(b, now) {
		return false
	}
	if b.Budget != 0 && !m.Tokens.Budgets.Table.Has(b.Budget) {
		return false // an orphan must not outlive its budget
	}
	if b.Parent == "" {
		return !m.batchEndedByJoin(b, 0)
	}
	ref := m.Tokens.Forest.FindAccessor(b.Parent)
	if ref == 0 || !m.Tokens.Forest.Alive(ref, now) {
		return false
	}
	return !m.batchEndedByJoin(b, m.Tokens.Forest.Token(ref).Budget())
}

// childPathPrefix begins the source path of each token that has a parent.
const childPathPrefix = "auth/token/create"

// MayHaveStoppedBatchToken reports whether a revocation or a lock from the time at or later may
// apply to a batch token of an entity. An earlier lock counts too if it selects by owner or group,
// because a later change of the entity or its groups may have made it apply. parent is "" for an
// orphan.
func (m *Machine) MayHaveStoppedBatchToken(entity string, parent token.Accessor, at token.Instant) bool {
	ring := m.Keyring()
	now := m.Meta.At
	login := token.Login{Entity: entity}
	if ref := m.Tokens.Forest.FindAccessor(parent); ref != 0 {
		login = m.Tokens.Forest.Token(ref).Login().ForChild(entity)
	}
	ofEntity := &filter.Token{
		Record: &token.Record{Login: login}, Owners: m.Tokens.Identities.owners(),
		Unknown: func(c *filter.Condition) bool { return !c.ReadsOwners() },
	}
	locks := m.Tokens.FilterLocks.Matching(now, func(l *CompiledLock) bool {
		if l.Created >= at {
			return true
		}
		return l.Selector.Filter.ReadsOwners() && l.Selector.Filter.Match(ofEntity, now)
	})
	first, ok := ring.Key(ring.FirstCredentialTerm)
	keysReplaced := ok && first.Installed >= at
	lists := slices.Collect(m.Tokens.holderFilters(login, m.Tokens.Forest.FindAccessor(parent)))
	lists = append(lists, ordered.At(m.RevokedPaths.filters.byTeam, ""))
	filterRevoked := slices.ContainsFunc(lists, func(l []*RevokedFilter) bool { return len(l) > 0 && l[len(l)-1].At >= at })
	lastValue := m.RevokedPaths.filters.lastRootValue
	valueRevoked := lastValue != 0 && lastValue >= at
	if keysReplaced || filterRevoked || valueRevoked || len(locks) > 0 {
		return true
	}
	base := "auth/"
	if parent != "" {
		base = childPathPrefix + "/"
	}
	return slices.ContainsFunc(m.RevokedPaths.All(), func(e revokedpath.Entry) bool {
		if e.At < at {
			return false
		}
		if e.Prefix == "" || e.Prefix == ownerPrefix+entity { // all tokens, or those of the entity
			return true
		}
		return strings.HasPrefix(base, e.Prefix+"/") || strings.HasPrefix(e.Prefix, base)
	})
}

// StateVersion returns the number of restores and the current log index.
func (m *Machine) StateVersion() revokedpath.Version {
	return revokedpath.Version{Restores: m.Restores.Last.StoreEpoch, Index: m.Meta.Index}
}
