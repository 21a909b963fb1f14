package token

// Inherited holds the values of a token's creator that replace the token's own wherever Grove
// vouches for the token. The CBOR keys are on disk and on the wire: never renumber or reuse one.
type Inherited struct {
	DisplayName string            `cbor:"1,keyasint,omitempty"` // "": the token's own name is the same
	Meta        map[string]string `cbor:"2,keyasint,omitempty"`
}

// Size returns the total length of the texts, 0 for nil.
func (in *Inherited) Size() int {
	if in == nil {
		return 0
	}
	n := len(in.DisplayName)
	for k, v := range in.Meta { // order: a sum
		n += len(k) + len(v)
	}
	return n
}

// DependsOnParent reports whether Grove must read the token's parent to learn the display name and
// the metadata that it may vouch for.
func (r *Record) DependsOnParent() bool { return !r.Settled && r.Role == "" && !r.Orphan() }
