package ticket

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of an offer.
const (
	maxOfferName   = 128
	maxDescription = 4096 // bytes; a list repeats it for each request
	// maxRequired is the number of lines that an origin has beside that of the login.
	maxRequired = 2
)

// ChangeOfOffer is the kind of an offer in the reports of restores and undos.
const ChangeOfOffer = "offer"

// Offer names the policies that a person may obtain for a limited time, if others approve. The CBOR keys
// are on disk: never reuse one.
type Offer struct {
	Name        string        `cbor:"1,keyasint"`
	Policies    []string      `cbor:"2,keyasint"` // sorted, no duplicates
	MaxTTL      time.Duration `cbor:"3,keyasint"`
	Approvals   int           `cbor:"4,keyasint"` // the number that a request needs
	Description string        `cbor:"5,keyasint,omitempty"`
}

// Version is a digest of the content, and 0 for the zero Offer. A counter would repeat after a restore, and
// would void the pending requests whenever a program writes the same offer again.
func (o *Offer) Version() uint64 {
	if o.Name == "" {
		return 0
	}
	text := fmt.Appendf(nil, "%d %d %d %s", int64(o.MaxTTL), o.Approvals, len(o.Description), o.Description)
	for _, name := range o.Policies {
		text = fmt.Appendf(text, "%d %s", len(name), name)
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// grantVersion is the Version with a checksum of the offered policies as they are at now, so that an approval
// does not cover a rule that was added later. A checksum suffices, because the writer of a policy can also
// change the rights of a collected token.
func (o *Offer) grantVersion(m *core.Machine, home namespace.ID, now token.Instant) uint64 {
	var sum uint32
	for _, name := range o.Policies {
		if p, exists := m.Rules.LivePolicy(home.Key(name), m.Now(now)); exists {
			allowsSlashes := p.Templates != nil && p.Templates.AllowSlashes
			quoted := unicode15.EscapeAdded(fmt.Sprintf("%q", name))
			sum = crc32.Update(sum, crc32.IEEETable, fmt.Appendf(nil, "%s %t %d %s", quoted, allowsSlashes, len(p.Text), p.Text))
		}
	}
	return o.Version() ^ uint64(sum)
}

func (o *Offer) validate() error {
	name := namespace.NameOf(o.Name)
	isForbidden := func(c rune) bool { return c == '/' || c == utf8.RuneError || unicode.IsControl(c) }
	isReserved := func(p string) bool { return p == "" || p == policy.Root || p == policy.Wrapping }
	isSet := slices.Equal(o.Policies, slices.Compact(slices.Sorted(slices.Values(o.Policies))))
	switch {
	case name == "" || len(name) > maxOfferName || strings.ContainsFunc(name, isForbidden):
		return refusal.New(refusal.OfferName, maxOfferName)
	case len(o.Policies) == 0 || slices.ContainsFunc(o.Policies, isReserved):
		return refusal.New(refusal.OfferPolicies)
	case !isSet:
		return refusal.New(refusal.UnsortedPolicies)
	case o.MaxTTL < time.Second || o.MaxTTL > core.MaxLife:
		return refusal.New(refusal.OfferDuration, core.MaxLife)
	case o.Approvals < 1 || o.Approvals > maxRequired:
		return refusal.New(refusal.OfferApprovals, maxRequired)
	case len(o.Description) > maxDescription:
		return refusal.New(refusal.OfferDescription, maxDescription)
	}
	return nil
}

func sizeOfOffer(o Offer) int {
	const fixedBytes = footprint.TreeEntry + 80
	return fixedBytes + footprint.Texts(o.Name, o.Description) + footprint.Lists(o.Policies)
}

// Offers holds the offers of all namespaces, whose names are keys. A copy is immutable.
type Offers struct{ byName ordered.Tree[Offer] }

// OffersOf returns the offers.
func OffersOf(m *core.Machine) *Offers { return core.AreaOf[*Offers](m) }

// Get returns the offer with that key. The caller must not modify its policies.
func (os Offers) Get(key string) (Offer, bool) { return ordered.Get(os.byName, key) }

// Names returns the names of the offers of a namespace, sorted.
func (os Offers) Names(in namespace.ID) (names []string) {
	for name := range namespace.Entries(os.byName, in) {
		names = append(names, name)
	}
	return names
}

// PutOffer writes an offer. If it changes the offer, it ends the requests for that offer.
type PutOffer struct {
	Caller core.Caller `cbor:"1,keyasint,omitzero"`
	Offer  Offer       `cbor:"2,keyasint"`
	// Replaces is the Version of the offer that the proposer has read, 0 if there was none.
	Replaces uint64 `cbor:"3,keyasint,omitempty"`
}

func (*PutOffer) Kind() core.Kind                      { return KindPutOffer }
func (*PutOffer) Scoped()                              {}
func (*PutOffer) Needs() core.Requirement              { return needsTickets }
func (*PutOffer) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *PutOffer) Sender() core.Caller                { return c.Caller }
func (c *PutOffer) Qualify(id namespace.ID) bool       { return id.Qualify(&c.Offer.Name) }

func (c *PutOffer) Conflicts(m *core.Machine) bool {
	old, _ := OffersOf(m).Get(c.Offer.Name)
	return old.Version() != c.Replaces
}

func (c *PutOffer) Growth(m *core.Machine) core.Growth {
	if old, exists := OffersOf(m).Get(c.Offer.Name); exists && sizeOfOffer(c.Offer) <= sizeOfOffer(old) {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

func (c *PutOffer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if callerIsCollected(m, x) {
		return core.Refuse(core.Forbidden, refusal.OfferByCollectedToken)
	}
	if err := c.Offer.validate(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	if old, exists := OffersOf(m).Get(c.Offer.Name); exists && old.Version() != c.Offer.Version() {
		endRequests(m, c.Offer.Name)
	}
	core.PutCounted(&OffersOf(m).byName, c.Offer.Name, c.Offer, sizeOfOffer)
	return core.Result{}
}

// callerIsCollected covers batch tokens too, because a collected token cannot create any token.
func callerIsCollected(m *core.Machine, x *core.ApplyContext) bool {
	return x.Caller != 0 && new(m.Tokens.Forest.Record(x.Caller)).IsCollected()
}

// DeleteOffer deletes an offer, and ends its requests. Its collected tokens stay. A missing
// offer is no error.
type DeleteOffer struct {
	Caller core.Caller `cbor:"1,keyasint,omitzero"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteOffer) Kind() core.Kind                { return KindDeleteOffer }
func (*DeleteOffer) Scoped()                        {}
func (*DeleteOffer) Needs() core.Requirement        { return needsTickets }
func (c *DeleteOffer) Sender() core.Caller          { return c.Caller }
func (c *DeleteOffer) Qualify(id namespace.ID) bool { return id.Qualify(&c.Name) }

func (c *DeleteOffer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if callerIsCollected(m, x) {
		return core.Refuse(core.Forbidden, refusal.OfferByCollectedToken)
	}
	endRequests(m, c.Name)
	os := OffersOf(m)
	os.byName = ordered.Delete(os.byName, c.Name)
	return core.Result{}
}

func (c *DeleteOffer) GoingBack(*core.Machine) core.Outcome {
	return core.DeletionHolds(c, "offer "+c.Name, func(m *core.Machine) bool {
		_, exists := OffersOf(m).Get(c.Name)
		return exists
	})
}

// clearOffers deletes some of the offers of a deleted namespace.
func clearOffers(m *core.Machine, id namespace.ID) (done bool) {
	os, left := OffersOf(m), core.ClearStep
	for _, o := range namespace.Entries(os.byName, id) {
		if left == 0 {
			return false
		}
		left--
		os.byName = ordered.Delete(os.byName, o.Name)
	}
	return true
}

func (os *Offers) Check(*core.Machine) error {
	for name, o := range ordered.All(os.byName) {
		if err := o.validate(); err != nil {
			return fmt.Errorf("offer %q: %w", name, err)
		}
	}
	return core.CheckCounted("offers", os.byName, sizeOfOffer)
}

func (os *Offers) Memory() []core.MemoryCount {
	return core.CountedAs("offers", func() int { return ordered.Weight(os.byName) })
}

func (os *Offers) Account(a *core.Accounting) {
	core.FollowNames(a, func() ordered.Tree[Offer] { return os.byName })
}

func (os *Offers) VisitResidents(visit func(kind, key string)) {
	core.VisitKeys(os.byName, ChangeOfOffer, visit)
}

func (*Offers) BelongsTo() core.Side { return core.Data }
func (*Offers) Scoped()              {}

func (os *Offers) RowTypes(*core.Restorer) []core.RowType {
	restore := func(o Offer) error { return core.PutUnique(&os.byName, o.Name, o, sizeOfOffer) }
	return []core.RowType{core.NewRowType(RowOffer, "offers", restore)}
}

func (os *Offers) Freeze(*core.Machine) core.FrozenArea { return *os }
func (os Offers) Portable() core.FrozenArea             { return os }

func (os Offers) Rows() []core.RowSet {
	return []core.RowSet{core.RowsFrom(RowOffer, core.Values(ordered.All(os.byName)))}
}

func (os Offers) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[Offers](c.Present)
	describe := func(o Offer) (string, uint64) { return o.Name, o.Version() }
	core.CompareByName(&c.Changes, ChangeOfOffer, ordered.Values(os.byName), ordered.Values(present.byName), describe)
}
