package certificate

import (
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
)

// MaxEndedIssuers is the number of EndedIssuers that a Table remembers.
const MaxEndedIssuers = 4096

// EndedIssuer is the storage entry with which a disabled mount had marked an issuer as revoked or
// deleted. The CBOR keys are on disk: never reuse one.
type EndedIssuer struct {
	Mount string `cbor:"1,keyasint"` // UUID
	Key   string `cbor:"2,keyasint"`
	Value []byte `cbor:"3,keyasint,omitempty"`
	// Namespace is that of the mount, and "" for the root namespace.
	Namespace namespace.ID `cbor:"4,keyasint,omitempty"`
}

// EndedIssuers returns a copy of the entries, the oldest first.
func (v *View) EndedIssuers() []EndedIssuer { return slices.Clone(v.endedIssuers) }

// SetEndedIssuers replaces the entries with at most MaxEndedIssuers of all. It drops the oldest ones of the
// namespaces that have the most, so that one namespace cannot make the cluster forget the revocations of another.
func (t *Table) SetEndedIssuers(all []EndedIssuer) {
	// An entry's rank is the number of newer ones in its namespace. The lowest ranks stay.
	ranks, newer, perRank := make([]int, len(all)), map[namespace.ID]int{}, make([]int, len(all)+1)
	for i, e := range slices.Backward(all) {
		ranks[i] = newer[e.Namespace]
		newer[e.Namespace]++
		perRank[ranks[i]]++
	}
	last, room := 0, MaxEndedIssuers // room remains for the entries of the rank last
	for ; last < len(all) && perRank[last] <= room; last++ {
		room -= perRank[last]
	}
	t.endedIssuers = nil
	for i, e := range all {
		if ranks[i] == last {
			room--
		}
		if ranks[i] < last || ranks[i] == last && room >= 0 {
			t.endedIssuers = append(t.endedIssuers, e)
		}
	}
}
