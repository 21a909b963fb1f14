package forest

import "github.com/tokengrove/grove/fsm/token"

// SetHint replaces the hint of a token whose key was rotated.
func (f *Forest) SetHint(r Ref, hint token.Hint) {
	rec := f.Record(r)
	rec.Hint = hint
	former := f.nodes.get(r).properties
	f.setProperties(r, &rec)
	f.properties.release(former)
}
