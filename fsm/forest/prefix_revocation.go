package forest

import (
	"fmt"
	"strings"
)

// PrefixRevocation revokes more source paths than one step may mark. It takes effect immediately:
// all tokens up to number Seq whose path starts with Prefix are dead, with their descendants.
// ApplyPrefixRevocations marks the paths in name order; After is its cursor. The CBOR keys are on
// disk: never renumber or reuse one.
type PrefixRevocation struct {
	Prefix  string `cbor:"1,keyasint"`
	Seq     uint64 `cbor:"2,keyasint"`
	After   string `cbor:"3,keyasint,omitempty"`
	Request string `cbor:"4,keyasint,omitempty"` // ID of the revoking request
}

// covers reports whether c revokes a path whose newest token has number seq.
func (c *PrefixRevocation) covers(name string, seq uint64) bool {
	return seq <= c.Seq && strings.HasPrefix(name, c.Prefix)
}

func anyCovers(pending []PrefixRevocation, name string, seq uint64) bool {
	for i := range pending {
		if pending[i].covers(name, seq) {
			return true
		}
	}
	return false
}

// isDead reports whether path i was revoked: it is marked, or a pending revocation covers it.
func (t *pathTable) isDead(i uint32) bool {
	p := t.at(i)
	return p.dead || (len(t.revocations) > 0 && anyCovers(t.revocations, p.name, t.nodes.get(p.first).seq))
}

// RevokeBelowWithin is RevokeBelow with a bounded cost. It marks at most limit paths and leaves the
// others to a PrefixRevocation. The result counts only the tokens of marked paths.
func (f *Forest) RevokeBelowWithin(path string, limit int) (count uint64) {
	prefix := path + "/"
	paths := 0
	f.paths.order.walk(prefix, func(uint32) bool {
		paths++
		return paths <= limit
	})
	if paths <= limit {
		return f.RevokeBelow(path)
	}
	if i := f.paths.find(path); i != 0 {
		f.queue.revokePath(i)
		count = uint64(f.paths.at(i).active)
	}
	pending := make([]PrefixRevocation, 0, len(f.paths.revocations)+1)
	for _, c := range f.paths.revocations {
		if !strings.HasPrefix(c.Prefix, prefix) { // otherwise the new revocation covers c
			pending = append(pending, c)
		}
	}
	f.paths.revocations = append(pending, PrefixRevocation{
		Prefix: prefix, Seq: f.nextSeq - 1, Request: f.queue.requests.current,
	})
	return count + f.ApplyPrefixRevocations(limit)
}

// ApplyPrefixRevocations continues the pending prefix revocations, oldest first, for at most limit
// paths. It returns the number of active tokens of the paths that it marks.
func (f *Forest) ApplyPrefixRevocations(limit int) (count uint64) {
	for limit > 0 && len(f.paths.revocations) > 0 {
		c := f.paths.revocations[0]
		more := false // the limit has ended the walk before the last path
		var found []uint32
		f.paths.order.walkFrom(c.Prefix, c.After, func(i uint32) bool {
			if limit == 0 {
				more = true
				return false
			}
			limit--
			p := f.paths.at(i)
			c.After = p.name
			if c.covers(p.name, f.nodes.get(p.first).seq) {
				found = append(found, i)
			}
			return true
		})
		before := f.queue.requests.current
		f.queue.requests.current = c.Request
		for _, i := range found {
			f.queue.revokePath(i)
			count += uint64(f.paths.at(i).active)
		}
		f.queue.requests.current = before
		// Frozen copies share the old slice.
		pending := append([]PrefixRevocation(nil), f.paths.revocations[1:]...)
		if more {
			pending = append([]PrefixRevocation{c}, pending...)
		}
		f.paths.revocations = pending
	}
	return count
}

// PrefixRevocationPending reports whether paths wait to be marked.
func (f *Forest) PrefixRevocationPending() bool { return len(f.paths.revocations) > 0 }

// PrefixRevocations returns the pending prefix revocations, oldest first.
func (z *Frozen) PrefixRevocations() []PrefixRevocation { return z.prefixRevocations }

// AddPrefixRevocation adds a row of Frozen.PrefixRevocations. It must follow the token rows.
func (b *Builder) AddPrefixRevocation(c PrefixRevocation) error {
	if c.Prefix == "" || c.Seq >= b.header.NextSeq {
		return fmt.Errorf("prefix revocation of %q up to token %d, the next one is %d",
			c.Prefix, c.Seq, b.header.NextSeq)
	}
	b.forest.paths.revocations = append(b.forest.paths.revocations, c)
	return nil
}
