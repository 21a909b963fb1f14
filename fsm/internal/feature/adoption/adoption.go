package adoption

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// AdoptionVersion is the cluster version from which tokens of an old server can be adopted.
const AdoptionVersion = 5

// MaxAdoptions is the number of accessors that the state remembers. Then adoption stops.
const MaxAdoptions = 1 << 22

// maxBarred is the number of single tokens that can be revoked before their adoption.
const maxBarred = 1 << 17

// adoptionBytes is the estimated memory of one remembered accessor.
const adoptionBytes = footprint.TreeEntry + 8 + core.MaxAccessor/2

// AdoptionConfig names the old server. The CBOR keys are on disk: never reuse one.
type AdoptionConfig struct {
	Address       string        `cbor:"1,keyasint,omitempty"`
	CACert        string        `cbor:"2,keyasint,omitempty"`
	SealedToken   string        `cbor:"3,keyasint,omitempty"` // for the old server
	Until         token.Instant `cbor:"4,keyasint,omitempty"`
	CheckInterval time.Duration `cbor:"5,keyasint,omitempty"`

	// Since MigrationVersion.
	Namespace  string `cbor:"6,keyasint,omitempty"` // without slashes at its ends
	ClientCert string `cbor:"7,keyasint,omitempty"`
	SealedKey  string `cbor:"8,keyasint,omitempty"` // of ClientCert
}

// AdoptionStatus holds the configuration and the progress. The CBOR keys are on disk.
type AdoptionStatus struct {
	Config AdoptionConfig `cbor:"1,keyasint,omitzero"`
	// Floor stands for revocations that are not known in detail: only later tokens are adopted.
	Floor token.Instant `cbor:"2,keyasint,omitempty"`
	// Checked is the start of the last check that reached every living adopted token.
	Checked   token.Instant `cbor:"3,keyasint,omitempty"`
	LastError string        `cbor:"4,keyasint,omitempty"` // of the last check
	Adopted   uint64        `cbor:"5,keyasint,omitempty"`
	Revoked   uint64        `cbor:"6,keyasint,omitempty"` // because the old server no longer had them
	Barred    uint64        `cbor:"7,keyasint,omitempty"` // see barTarget

	// Since MigrationVersion.
	Hold      AdoptionHold `cbor:"8,keyasint,omitzero"`
	OwnBarred bool         `cbor:"9,keyasint,omitempty"` // see UpdateAdopted.Own
	// ChildrenEnd is the latest deadline of an adopted token that had a parent at the old server.
	ChildrenEnd token.Instant `cbor:"10,keyasint,omitempty"`
	Detached    bool          `cbor:"11,keyasint,omitempty"` // see ConfigureAdoption.Detach
}

// Adoption is an accessor of the old server that is never adopted again. The accessor is the key,
// because the old server may accept several spellings of an ID, and a restore may change the salt.
type Adoption struct {
	Accessor token.Accessor `cbor:"1,keyasint"`
	// Deadline is the last known one at the old server. It is 0 if the token was never adopted.
	// For the key of a cutoff, it is the time of that cutoff.
	Deadline token.Instant `cbor:"2,keyasint,omitempty"`

	// Since MigrationVersion. ChildIssued is the AdoptToken.IssueTime of a token with a parent at the old
	// server. Creates reports that its policies may have allowed children at the time of its adoption.
	ChildIssued token.Instant `cbor:"3,keyasint,omitempty"`
	Creates     bool          `cbor:"4,keyasint,omitempty"`
}

// Adoptions is the memory of a migration. A copy is immutable.
type Adoptions struct {
	AdoptionStatus
	deadlines ordered.Tree[token.Instant] // by accessor
	lineages  ordered.Tree[lineage]       // by accessor, unless it is zero
	// revocations holds those by path and filter, which also apply to tokens that are not adopted yet.
	revocations core.RecentRevocations
	holders     ordered.Tree[core.RecentRevocations] // those of holders, by entity
	owed        ordered.Tree[OwedRevocation]         // by key; the weight is the length of Sealed
}

// Of returns the state of the adoption of tokens.
func Of(m *core.Machine) *Adoptions { return core.AreaOf[*Adoptions](m) }

// Configured reports whether adoption was ever started.
func (a Adoptions) Configured() bool { return a.Config.Address != "" }

// Active reports whether tokens are adopted at now.
func (a Adoptions) Active(now token.Instant) bool { return now < a.Config.Until }

// HasAttachedChildren reports whether adopted tokens may live at now that must not outlive their
// parents at the old server.
func (a Adoptions) HasAttachedChildren(now token.Instant) bool {
	return !a.Detached && now < a.ChildrenEnd
}

// IsAttached reports whether an adopted token must not outlive its parent at the old server.
func (a Adoptions) IsAttached(accessor token.Accessor) bool {
	return !a.Detached && ordered.At(a.lineages, string(accessor)).childIssued != 0
}

// Has reports whether the token with that accessor was adopted or is barred.
func (a Adoptions) Has(accessor token.Accessor) bool {
	_, ok := ordered.Get(a.deadlines, string(accessor))
	return ok
}

// Bars reports whether the token with that hash was revoked before its adoption.
func (a Adoptions) Bars(h token.Hash) bool { return a.Has(hashAsAccessor(h)) }

// All yields the remembered accessors in their order, those of dead tokens included.
func (a Adoptions) All(yield func(Adoption) bool) {
	ordered.From(a.deadlines, "", func(accessor string, deadline token.Instant) bool {
		l := ordered.At(a.lineages, accessor)
		return yield(Adoption{token.Accessor(accessor), deadline, l.childIssued, l.creates})
	})
}

// put keeps the lineage of an accessor if e has none.
func (a *Adoptions) put(e Adoption) {
	a.deadlines = ordered.Put(a.deadlines, string(e.Accessor), e.Deadline, 0)
	if l := (lineage{e.ChildIssued, e.Creates}); l != (lineage{}) {
		a.lineages = ordered.Put(a.lineages, string(e.Accessor), l, 0)
	}
	if ordered.At(a.lineages, string(e.Accessor)).childIssued != 0 {
		a.ChildrenEnd = max(a.ChildrenEnd, e.Deadline)
	}
}

// barTarget remembers the revocation of a token that the cluster does not have, also after the end
// of the adoption, which may be started again. Too many of them bar all tokens that were issued until
// now.
func barTarget(m *core.Machine, t core.Target) {
	a, key := Of(m), t.Accessor
	if !t.Token.IsZero() {
		key = hashAsAccessor(t.Token)
	}
	switch {
	case !a.Configured() || key == "" || len(key) > core.MaxAccessor || a.Has(key):
	case a.Barred >= maxBarred:
		raiseFloor(m)
	default:
		a.put(Adoption{Accessor: key})
		a.Barred++
	}
}

// hashAsAccessor returns the key of a barred token whose accessor is not known.
func hashAsAccessor(h token.Hash) token.Accessor { return token.Accessor("#" + h.String()[:31]) }

// barMatching remembers a revocation by path or filter, also after the end of the adoption, which
// may be started again. Too many of them bar all tokens that were issued until now.
func barMatching(m *core.Machine, r core.RecentRevocation) {
	a := Of(m)
	if !a.Configured() {
		return
	}
	if r.Entity != "" {
		barOwn(m, r.Entity, r.Filter)
		return
	}
	r.BarsOnly = holdsAdoption(m) && !a.Active(m.Meta.At)
	if r.At = m.Meta.At; r.Bounded != nil || core.IsAtOrBelow(r.Prefix, "auth") {
		if requireSweep(m); holdsAdoption(m) && a.Active(r.At) {
			a.Hold.UnsweptParents = true
			a.Hold.suspect(AllChildren)
		}
	}
	if a.revocations = append(a.revocations, r); a.revocations.TooMany() {
		a.revocations = nil
		raiseFloor(m)
	}
}

// limitRenewal keeps an adopted token within its deadline at the old server, whose maxima are not
// visible. After the adoption, a periodic token of the token store is free: it has no other maximum,
// and its holder cannot log in. An attached one is not, because Grove would miss the end of its parent.
func limitRenewal(m *core.Machine, rec token.Record, t core.TTLRules) core.TTLRules {
	a, now := Of(m), m.Meta.At
	deadline := ordered.At(a.deadlines, string(rec.Accessor))
	if deadline == 0 ||
		!a.Active(now) && t.Period > 0 && core.IsAtOrBelow(rec.Path, "auth/token") && !a.IsAttached(rec.Accessor) {
		return t
	}
	t.Max = max(deadline.Sub(rec.Created), 1)
	t.ExplicitMax = core.MinNonZero(t.ExplicitMax, t.Max)
	return t
}

func (a *Adoptions) Check(*core.Machine) error {
	if !a.Configured() && (ordered.Len(a.deadlines) > 0 || len(a.revocations) > 0 ||
		ordered.Len(a.owed)+ordered.Len(a.holders) > 0) {
		return errors.New("tokens are adopted or barred without an old server")
	}
	return nil
}

func (*Adoptions) BelongsTo() core.Side { return core.Data }

// Merge keeps all that the present state knows, so that a restore lets no token be adopted twice.
// With a snapshot of another cluster the deaths are not all known, so only later tokens are adopted.
func (a *Adoptions) Merge(mg *core.RestoreMerge) {
	saved := *a
	if present := *Of(mg.Present); present.Configured() {
		*a = present
		a.revocations = a.revocations[:len(a.revocations):len(a.revocations)]
		for e := range saved.All {
			if !a.Has(e.Accessor) {
				a.put(e)
			}
		}
		if mg.SameCluster {
			return
		}
	}
	if a.Configured() && !mg.Complete {
		a.Floor, a.revocations = mg.Restored.Meta.At, nil
		a.Hold.Incomplete = mg.Restored.Meta.Supports(core.MigrationVersion)
	}
}

func (a *Adoptions) Memory() []core.MemoryCount {
	return core.CountedAs("adoptions", func() int {
		return (ordered.Len(a.deadlines)+ordered.Len(a.lineages)+2*ordered.Len(a.owed))*adoptionBytes +
			ordered.Weight(a.owed) + ordered.Weight(a.holders)
	})
}

// The kinds of the snapshot rows of a migration.
const (
	RowAdoptionStatus     core.RowKind = 130
	RowAdoption           core.RowKind = 131
	RowAdoptionRevocation core.RowKind = 132
	RowOwedRevocation     core.RowKind = 133
)

func (a *Adoptions) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowAdoptionStatus, "adoption_status",
			func(s AdoptionStatus) error { a.AdoptionStatus = s; return nil }),
		core.NewRowType(RowAdoption, "adoptions", a.restore),
		core.NewRowType(RowAdoptionRevocation, "adoption_revocations", a.restoreRevocation),
		core.NewRowType(RowOwedRevocation, "owed_revocations", a.restoreOwed),
	}
}

func (a *Adoptions) restore(e Adoption) error {
	if a.Has(e.Accessor) {
		return fmt.Errorf("duplicate adoption of accessor %q", e.Accessor)
	}
	a.put(e)
	return nil
}

func (a *Adoptions) restoreOwed(o OwedRevocation) error {
	if _, ok := ordered.Get(a.owed, string(o.Key)); ok {
		return fmt.Errorf("duplicate owed revocation %q", o.Key)
	}
	a.owed = ordered.Put(a.owed, string(o.Key), o, len(o.Sealed))
	return nil
}

func (a *Adoptions) Freeze(*core.Machine) core.FrozenArea { return *a }
func (Adoptions) Portable() core.FrozenArea               { return nil }

func (a Adoptions) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowIf(a.Configured(), RowAdoptionStatus, a.AdoptionStatus),
		core.RowsFrom(RowAdoption, a.All),
		core.RowsOf(RowAdoptionRevocation, slices.Concat(a.revocations, slices.Concat(ordered.Values(a.holders)...))),
		core.RowsOf(RowOwedRevocation, a.Owed()),
	}
}
