package core

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Transact is a transaction of an engine: its reads, its writes and at most one further effect.
// Apply does everything or nothing. If an entry that the engine has read, or the mount, has changed
// since, the result is Stale, and the proposer runs the engine again.
//
// The Caller of a login has no token. Its epoch is used to detect changes of the mount.
type Transact struct {
	Caller Caller    `cbor:"1,keyasint,omitzero"`
	Mount  string    `cbor:"2,keyasint"` // path of the mount
	UUID   string    `cbor:"3,keyasint"` // of the mount
	Reads  []Read    `cbor:"4,keyasint,omitempty"`
	Listed []Listing `cbor:"5,keyasint,omitempty"`
	Writes []Write   `cbor:"6,keyasint,omitempty"`
	Login  *Login    `cbor:"7,keyasint,omitempty"`
	Renew  *Renewal  `cbor:"8,keyasint,omitempty"`
	// Sets lists the request fields that an operator's write sets, sorted. Only a Rewind reads it,
	// because the written entries do not show whether a field was set to its old value or left alone.
	// Since RecoveryVersion.
	Sets []string `cbor:"9,keyasint,omitempty"`
}

// Bounds of one transaction.
const (
	MaxTransactItems = 1 << 17  // of reads, of listings and of writes
	MaxTransactBytes = 32 << 20 // of all writes

	earlierTransactItems = 4096
	earlierTransactBytes = 8 << 20
)

// TransactItems returns the value of MaxTransactItems at the present cluster version.
func (md *Metadata) TransactItems() int { return Bound(md, earlierTransactItems, MaxTransactItems) }

// Read is the version of an entry that the engine has read, 0 if there was none.
type Read struct {
	Key     string `cbor:"1,keyasint"`
	Version uint64 `cbor:"2,keyasint"`
}

// Listing is the digest of the names that the engine found directly below a prefix.
type Listing struct {
	Prefix string      `cbor:"1,keyasint"`
	Sum    storage.Sum `cbor:"2,keyasint"`
}

// WriteKind is the kind of a Write. The numbers are on disk: never reuse one.
type WriteKind uint8

const (
	// WritePut writes a value.
	WritePut WriteKind = 1
	// WriteDelete deletes the entry. A missing entry is no error.
	WriteDelete WriteKind = 2
	// WriteDeletePrefix deletes all entries whose keys start with Key.
	WriteDeletePrefix WriteKind = 3
)

// Write is one change of a mount's storage.
type Write struct {
	Kind  WriteKind `cbor:"1,keyasint"`
	Key   string    `cbor:"2,keyasint"`
	Value []byte    `cbor:"3,keyasint,omitempty"`
}

// Login creates an orphan token. The login method has determined its record; Apply sets the times.
type Login struct {
	Token token.Record `cbor:"1,keyasint"`
	// Alias is the name under which failed logins are counted; "" disables the lockout. apply
	// refuses a locked-out user, and a successful login resets the count.
	Alias string `cbor:"2,keyasint,omitempty"`
}

// Renewal renews a token by the rules of the login method that created it.
type Renewal struct {
	Target      Target        `cbor:"1,keyasint"`
	Increment   time.Duration `cbor:"2,keyasint,omitempty"`
	TTL         time.Duration `cbor:"3,keyasint,omitempty"`
	Period      time.Duration `cbor:"4,keyasint,omitempty"`
	ExplicitMax time.Duration `cbor:"5,keyasint,omitempty"`
	DefaultTTL  time.Duration `cbor:"6,keyasint"`
	MaxTTL      time.Duration `cbor:"7,keyasint"`
	// Data, if set, replaces token.Login.Data, which only the login method reads. Since AmendmentVersion.
	Data string `cbor:"8,keyasint,omitempty"`
}

func (*Transact) Kind() Kind       { return KindTransact }
func (*Transact) Scoped()          {}
func (*Transact) Traits() Traits   { return Traits{Prechecks: true} }
func (c *Transact) Sender() Caller { return c.Caller }

// Conflicts reports whether the mount, or an entry or listing that the engine has read, has
// changed.
func (c *Transact) Conflicts(m *Machine) bool {
	if !m.Mounts.Unchanged(c.Mount, c.UUID, c.Caller.Epoch) {
		return true
	}
	store := ordered.At(m.Mounts.Stores, c.UUID)
	entryChanged := func(r Read) bool { return store.Find(r.Key).Version != r.Version }
	listingChanged := func(l Listing) bool { return m.Mounts.listingSum(c.UUID, l.Prefix) != l.Sum }
	return slices.ContainsFunc(c.Reads, entryChanged) || slices.ContainsFunc(c.Listed, listingChanged)
}

func (c *Transact) Growth(m *Machine) Growth {
	if c.Login != nil {
		return m.GrowthOfHolder(func(match func(string) bool) bool {
			return slices.ContainsFunc(c.Login.Token.Policies, match)
		})
	}
	before, after := c.storageChange(m)
	switch {
	case c.Renew.enlarges(m):
		return UpkeepGrowth
	case after.Footprint() <= before.Footprint():
		return NoGrowth
	case after.Len() <= before.Len():
		return UpkeepGrowth
	}
	return OrdinaryGrowth
}

// storageChange returns the storage of the mount before and after the writes. Invalid writes change
// nothing; Apply reports them.
func (c *Transact) storageChange(m *Machine) (before, after storage.Store) {
	before = ordered.At(m.Mounts.Stores, c.UUID)
	after, err := c.StorageAfterWrites(before, &m.Meta)
	if err != nil {
		return before, before
	}
	return before, after
}

// Apply checks everything before the first change, so that a refusal has no effect.
func (c *Transact) Apply(m *Machine, x *ApplyContext) Result {
	if c.Login != nil && c.Renew != nil {
		return Refuse(Invalid, refusal.SeveralEffects)
	}
	if m.Meta.Prechecking && c.Login == nil {
		return EndPrecheck()
	}
	mt, r, ok := x.ResolveMount(m, c.Mount, c.UUID)
	if !ok {
		return r
	}
	after, err := c.StorageAfterWrites(m.Mounts.Storage(mt.UUID), &m.Meta)
	if err != nil {
		return RefuseFor(Invalid, err)
	}
	switch {
	case c.Login != nil:
		r = c.login(m, x)
	case c.Renew != nil:
		r = c.Renew.apply(m, x)
	}
	if r.Code == 0 {
		m.Mounts.SetStorage(mt.UUID, after)
	}
	return r
}

func (c *Transact) GoingBack(m *Machine) Outcome {
	return c.WritesHold(m, c.Login != nil || c.Renew != nil)
}

// WritesHold returns the Outcome of the transaction in a point-in-time restore. The restore repeats
// the writes if the engine's storage layout says that one of them must hold; see Past.KeepWrites.
// isLogin marks a login or a renewal, whose writes count as the use of a credential.
func (c *Transact) WritesHold(m *Machine, isLogin bool) Outcome {
	before := m.Mounts.Storage(c.UUID)
	return Repeated.By(func(p Past) { p.KeepWrites(c, before, isLogin) })
}

// StorageAfterWrites returns the storage after all writes, or an error if a bound is exceeded.
func (c *Transact) StorageAfterWrites(s storage.Store, md *Metadata) (storage.Store, error) {
	if max(len(c.Reads), len(c.Listed), len(c.Writes)) > md.TransactItems() {
		return s, refusal.New(refusal.TooManyTransactionItems, md.TransactItems())
	}
	size := 0
	for i := range c.Writes {
		w := &c.Writes[i]
		switch w.Kind {
		case WritePut:
			if err := storage.CheckKey(w.Key); err != nil {
				return s, err
			}
			if len(w.Value) > storage.MaxValue {
				return s, refusal.New(refusal.StorageValueTooLarge, storage.MaxValue, w.Key, len(w.Value))
			}
			s = s.Put(w.Key, storage.Entry{Value: w.Value, Version: md.Index})
			size += len(w.Key) + len(w.Value)
		case WriteDelete:
			s = s.Delete(w.Key)
		case WriteDeletePrefix:
			s = s.DeletePrefix(w.Key)
		default:
			return s, refusal.New(refusal.UnknownWriteKind, w.Kind)
		}
	}
	maxBytes := Bound(md, earlierTransactBytes, MaxTransactBytes)
	switch {
	case size > maxBytes:
		return s, refusal.New(refusal.TransactionTooLarge, maxBytes, size)
	case size > 0 && md.exceedsMountLimit(s):
		return s, refusal.New(refusal.StorageFull, storage.MaxBytes)
	}
	return s, nil
}

// login creates the token.
func (c *Transact) login(m *Machine, x *ApplyContext) Result {
	for _, admit := range m.Hooks.AdmitLogin {
		// scope: Apply has resolved the mount.
		if r, ok := admit(m, c, c.Login.Alias); !ok {
			return r
		}
	}
	create := CreateToken{Token: c.Login.Token}
	switch rec := &create.Token; {
	case !rec.Orphan():
		return Refuse(Invalid, refusal.LoginTokenWithParent)
	case rec.Login.Mount != c.UUID:
		return Refuse(Invalid, refusal.LoginTokenOfOtherMount)
	case rec.Login.Proof != "" && !m.Meta.Supports(ProofVersion):
		return Refuse(Invalid, refusal.ProofUnsupported, ProofVersion)
	case !strings.HasPrefix(rec.Path, c.Mount):
		return Refuse(Invalid, refusal.LoginTokenPath)
	}
	r := create.Insert(m, &ApplyContext{Index: x.Index, At: x.At})
	if r.Code == 0 {
		for _, hook := range m.Hooks.LoggedIn {
			// scope: Apply has resolved the mount.
			hook(m, c, c.Login.Alias)
		}
	}
	return r
}

func (c *Renewal) apply(m *Machine, x *ApplyContext) Result {
	ref := x.ResolveToken(m, c.Target)
	if ref == 0 {
		return Refuse(NotFound, refusal.TokenNotFound)
	}
	rec := m.Tokens.Forest.Record(ref)
	rules := TTLRules{
		Increment:   c.Increment,
		TTL:         c.TTL,
		Period:      c.Period,
		ExplicitMax: MinNonZero(rec.ExplicitMax, c.ExplicitMax),
		Default:     c.DefaultTTL,
		Max:         c.MaxTTL,
		Created:     rec.Created,
	}
	return m.Tokens.renew(ref, &rec, rules, c.Data, x)
}

// enlarges reports whether the renewal replaces the login data of its token by longer data. c may
// be nil.
func (c *Renewal) enlarges(m *Machine) bool {
	if c == nil || c.Data == "" {
		return false
	}
	ref := m.Tokens.FindLive(c.Target)
	return ref != 0 && len(c.Data) > len(m.Tokens.Forest.Token(ref).Login().Data)
}

// Prepare is the first of two transactions of an engine that changes something outside of Grove. It
// records the change before it is made, so that the engine can find it after a failure. Prepare
// charges no use; the second step, a Transact, does.
type Prepare struct {
	Step Transact `cbor:"1,keyasint"`
}

func (*Prepare) Kind() Kind                  { return KindPrepare }
func (*Prepare) Scoped()                     {}
func (c *Prepare) Sender() Caller            { return c.Step.Caller }
func (c *Prepare) Conflicts(m *Machine) bool { return c.Step.Conflicts(m) }
func (*Prepare) Traits() Traits              { return Traits{Uncharged: true} }

// Growth counts the record of a pending change as upkeep: the rotation of a password writes one.
func (c *Prepare) Growth(m *Machine) Growth {
	if c.Step.Growth(m) == NoGrowth {
		return NoGrowth
	}
	return UpkeepGrowth
}

func (c *Prepare) Apply(m *Machine, x *ApplyContext) Result {
	if c.Step.Login != nil || c.Step.Renew != nil {
		return Refuse(Invalid, refusal.PrepareWithEffect)
	}
	return c.Step.Apply(m, x)
}

func (c *Prepare) GoingBack(m *Machine) Outcome { return c.Step.GoingBack(m) }
