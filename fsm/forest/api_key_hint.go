package forest

import "github.com/tokengrove/grove/fsm/token"

// SetRotated replaces the hint and the issuers of a token whose key was rotated.
func (f *Forest) SetRotated(r Ref, hint token.Hint, issuers string) {
	rec := f.Record(r)
	rec.Hint, rec.Login.Issuers = hint, issuers
	f.replaceProperties(r, &rec)
}
