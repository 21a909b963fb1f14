package certificate

import "slices"

// MaxEndedIssuers is the number of EndedIssuers that a Table remembers.
const MaxEndedIssuers = 4096

// EndedIssuer is the storage entry with which a disabled mount had marked an issuer as revoked or
// deleted. The CBOR keys are on disk: never reuse one.
type EndedIssuer struct {
	Mount string `cbor:"1,keyasint"` // UUID
	Key   string `cbor:"2,keyasint"`
	Value []byte `cbor:"3,keyasint,omitempty"`
}

// EndedIssuers returns a copy of the entries, the oldest first.
func (v *View) EndedIssuers() []EndedIssuer { return slices.Clone(v.endedIssuers) }

// SetEndedIssuers replaces the entries with the last MaxEndedIssuers of all.
func (t *Table) SetEndedIssuers(all []EndedIssuer) {
	t.endedIssuers = slices.Clone(all[max(0, len(all)-MaxEndedIssuers):])
}
