package adoption

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// The old server shows no parents, so only it can end the children of a revoked token. The state
// therefore records, in the step of the revocation, what the old server has yet to learn. Until it has,
// the nodes adopt no token that has a parent there. This is the hold. It exists since MigrationVersion.

const (
	maxOwed      = 1 << 14
	maxOwedBytes = 32 << 10 // of OwedRevocation.Sealed
)

// AdoptionHold describes the revocations that may not have reached the old server. The CBOR keys are
// on disk.
type AdoptionHold struct {
	// Revocations counts those that may concern tokens of the old server.
	Revocations uint64 `cbor:"1,keyasint,omitempty"`
	// Unswept is the time of the first revocation of many tokens that no sweep has followed, or 0.
	Unswept token.Instant `cbor:"2,keyasint,omitempty"`
	// LastUnswept is the value of Revocations after the last of these.
	LastUnswept uint64 `cbor:"3,keyasint,omitempty"`
	// Incomplete reports that revocations were forgotten, so that only an operator can end the hold.
	Incomplete bool `cbor:"4,keyasint,omitempty"`

	// Suspects may descend from the tokens of the revocations that no check has followed, and
	// LastSuspicion is the value of Revocations after the last of these. See AllChildren.
	Suspects      token.Instant `cbor:"5,keyasint,omitempty"`
	LastSuspicion uint64        `cbor:"6,keyasint,omitempty"`
	// Suspended are the suspects of the revocations that have failed, and Failures counts the failures.
	Suspended token.Instant `cbor:"7,keyasint,omitempty"`
	Failures  uint64        `cbor:"8,keyasint,omitempty"`
	// UnsweptParents reports that an unswept revocation has suspects, or that a sweep has left some.
	UnsweptParents bool `cbor:"9,keyasint,omitempty"`

	// Held are the tokens that wait for the unswept revocations, except for those of holders. LastHeld is
	// the value of Revocations after the last of these revocations.
	Held     token.Instant `cbor:"10,keyasint,omitempty"`
	LastHeld uint64        `cbor:"11,keyasint,omitempty"`
	// Swept is LastUnswept from before the last complete sweep, and Holders are its Survivors.Holders,
	// joined by commas so that AdoptionStatus stays comparable.
	Swept   uint64 `cbor:"12,keyasint,omitempty"`
	Holders string `cbor:"13,keyasint,omitempty"`
	// LastHolder is LastUnswept after the last revocation of a holder, and SweepFailed after the last
	// check with an error.
	LastHolder  uint64 `cbor:"14,keyasint,omitempty"`
	SweepFailed uint64 `cbor:"15,keyasint,omitempty"`
}

// Survivors describes the matches that a complete sweep has left, and that may have children. The CBOR
// keys are on disk.
type Survivors struct {
	// Suspects may descend from the matches of operators' revocations. See AllChildren.
	Suspects token.Instant `cbor:"1,keyasint,omitempty"`
	// Holders are the entities whose own revocations have matches left. See also anyAlias.
	Holders []string `cbor:"2,keyasint,omitempty"`
}

// OwedRevocation is a token that the old server has yet to end. The CBOR keys are on disk.
type OwedRevocation struct {
	// Key is the token's accessor, or comes from OwedTokenKey.
	Key token.Accessor `cbor:"1,keyasint"`
	// Sealed names the token, unless Key is its accessor.
	Sealed string `cbor:"2,keyasint,omitempty"`
	// Suspects are the adopted tokens that may descend from the token. See AllChildren.
	Suspects token.Instant `cbor:"5,keyasint,omitempty"`
}

// OwedTokenKey returns the key of a token whose accessor is not known.
func OwedTokenKey(h token.Hash) token.Accessor { return hashAsAccessor(h) }

// Owed returns the revocations that wait for the old server.
func (a Adoptions) Owed() []OwedRevocation { return ordered.Values(a.owed) }

// OwedCount returns their number.
func (a Adoptions) OwedCount() int { return ordered.Len(a.owed) }

func holdsAdoption(m *core.Machine) bool {
	return Of(m).Configured() && m.Meta.Supports(core.MigrationVersion)
}

func (a *Adoptions) owe(o OwedRevocation) {
	earlier, owed := ordered.Get(a.owed, string(o.Key))
	if o.Suspects = joinSuspects(o.Suspects, earlier.Suspects); owed && o.Suspects == earlier.Suspects {
		return
	}
	a.Hold.Revocations++
	a.Hold.suspect(o.Suspects)
	if ordered.Len(a.owed) >= maxOwed {
		a.Hold.Incomplete = true
		return
	}
	a.owed = ordered.Put(a.owed, string(o.Key), o, len(o.Sealed))
}

// oweUnknown follows the revocation of a token that the cluster lacks. The proposer owes one that is
// named by its ID, because only it has that ID.
func oweUnknown(m *core.Machine, t core.Target) {
	isKey := strings.HasPrefix(string(t.Accessor), "#") // see NewAdoptionBar
	if holdsAdoption(m) && t.Accessor != "" && len(t.Accessor) <= core.MaxAccessor && !isKey {
		a, o := Of(m), OwedRevocation{Key: t.Accessor}
		if a.Active(m.Meta.At) && ordered.At(a.deadlines, string(t.Accessor)) == 0 { // an adopted one was judged at its end
			o.Suspects = AllChildren
		}
		a.owe(o)
	}
}

// oweIfAdopted comes before the revocation of a living token.
func oweIfAdopted(m *core.Machine, ref forest.Ref) {
	if !holdsAdoption(m) {
		return
	}
	if rec := m.Tokens.Forest.Record(ref); ordered.At(Of(m).deadlines, string(rec.Accessor)) != 0 {
		oweNow(m, OwedRevocation{Key: rec.Accessor, Suspects: SuspectsOf(m, &rec)})
	}
}

// oweNow raises suspects after the adoption only while it has left attached tokens.
func oweNow(m *core.Machine, o OwedRevocation) {
	if !Of(m).Active(m.Meta.At) && !Of(m).HasAttachedChildren(m.Meta.At) {
		o.Suspects = 0
	}
	Of(m).owe(o)
}

// requireSweep follows a revocation of many tokens.
func requireSweep(m *core.Machine) {
	if !holdsAdoption(m) {
		return
	}
	h := &Of(m).Hold
	h.Held, h.LastHeld = AllChildren, h.addUnswept(m.Meta.At)
}

// addUnswept returns the new LastUnswept.
func (h *AdoptionHold) addUnswept(at token.Instant) uint64 {
	h.Revocations++
	if h.LastUnswept = h.Revocations; h.Unswept == 0 {
		h.Unswept = at
	}
	return h.LastUnswept
}

// finishSweep narrows the hold to the possible children of the survivors. swept is LastUnswept from before
// the sweep. A sweep that a later one has overtaken does not count.
func (h *AdoptionHold) finishSweep(swept uint64, left Survivors) {
	if h.Unswept == 0 || swept == 0 || swept < h.Swept {
		return
	}
	h.Swept, h.Holders = swept, strings.Join(left.Holders, ",")
	if swept >= h.LastHeld {
		h.Held, h.UnsweptParents = left.Suspects, left.Suspects != 0
		h.Suspects = joinSuspects(h.Suspects, left.Suspects)
	}
	if swept >= h.LastUnswept && h.Held == 0 && h.Holders == "" {
		h.Unswept = 0
	}
}

// AwaitsSweep reports whether a token of the old server may descend from a match that still lives there.
func AwaitsSweep(m *core.Machine, c *AdoptToken) bool {
	h := &Of(m).Hold
	if h.Unswept == 0 || !c.HasParent {
		return false
	}
	return h.Held != 0 && c.IssueTime >= h.Held || awaitsHolder(m, &c.Token, h.LastUnswept)
}

// raiseFloor bars all tokens that were issued until now, for revocations that are not known in detail.
func raiseFloor(m *core.Machine) {
	if Of(m).Floor = m.Meta.At; holdsAdoption(m) {
		Of(m).Hold.Incomplete = true
	}
}

// releaseHold is the decision of an operator.
func (a *Adoptions) releaseHold() {
	a.Hold = AdoptionHold{Revocations: a.Hold.Revocations + 1, Failures: a.Hold.Failures + 1}
	a.owed = ordered.Tree[OwedRevocation]{}
}

// SweepVerdict tells a sweep what to do with a token of the old server.
type SweepVerdict uint8

// The verdicts.
const (
	// SweepIgnore is for a token that no unswept revocation covers.
	SweepIgnore SweepVerdict = 0
	// SweepHold is for a token whose possible children are held while it lives. Either the match is in
	// doubt, or only an operator may end such tokens at the old server, with their leases.
	SweepHold SweepVerdict = 1
	// SweepRevoke is for a token that the sweep revokes.
	SweepRevoke SweepVerdict = 2
)

// clockMargin is the most by which AdoptToken.issued is too early, without the duration of the lookup.
const clockMargin = 2 * time.Second

// JudgeUnswept compares a token of the old server with the revocations since AdoptionHold.Unswept. lookup
// is the time that the old server took to describe it. left stays held if the token survives the sweep.
func JudgeUnswept(m *core.Machine, c *AdoptToken, lookup time.Duration) (v SweepVerdict, left Survivors) {
	a, rec, issued := Of(m), &c.Token, c.issued()
	since, hasParent := a.Hold.Unswept, c.HasParent
	if since == 0 || m.Tokens.FindLive(core.Target{Accessor: rec.Accessor}) != 0 {
		return SweepIgnore, left
	}
	e, revocations := revocationsFor(m, rec.Login.Entity)
	policies := slices.Concat(rec.Policies, c.IdentityPolicies, m.Identities().Policies(&e))
	creates := rec.HasPolicy(policy.Root) || mayCreateTokens(m, policies) || SuspectsOf(m, rec) != 0
	match := func(verdict SweepVerdict, holder string) {
		switch v = max(v, verdict); {
		case !creates:
		case holder == "":
			left.Suspects = max(min(rec.Created, c.IssueTime), AllChildren)
		case rec.HasPolicy(policy.Root) || mayChooseEntity(m, policies):
			left.Holders = append(left.Holders, holder, anyAlias)
		default:
			left.Holders = append(left.Holders, holder)
		}
	}
	t := m.Tokens.Detach(rec, "", m.Meta.At)
	for _, r := range revocations {
		t.Unknown = func(c *filter.Condition) bool {
			ofParents := c.Field == filter.Parent || c.Field == filter.Ancestor || c.Field == filter.Orphan
			return ofParents && hasParent || mayHaveChanged(c, rec, &e, r.At)
		}
		isHidden := func(c *filter.Condition) bool {
			return t.Unknown(c) || c.Field == filter.LastUsed || c.Field == filter.Issuer
		}
		mayBeLater := issued.Add(clockMargin+lookup) > r.At
		switch {
		case r.At < since || !(core.RecentRevocations{r}).Revokes(t, issued):
		case r.BarsOnly || mayBeLater || r.Bounded == nil || slices.ContainsFunc(r.Bounded.Conditions(), isHidden):
			match(SweepHold, r.Entity)
		default:
			match(SweepRevoke, r.Entity)
		}
	}
	return v, left
}

// Add joins other survivors to s.
func (s *Survivors) Add(other Survivors) {
	s.Suspects = joinSuspects(s.Suspects, other.Suspects)
	for _, entity := range other.Holders {
		if !slices.Contains(s.Holders, entity) {
			s.Holders = append(s.Holders, entity)
		}
	}
}
