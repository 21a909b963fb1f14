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

func anyCovers(cuts []PrefixRevocation, name string, seq uint64) bool {
	for i := range cuts {
		if cuts[i].covers(name, seq) {
			return true
		}
	}
	return false
}

// isDead reports whether path i was revoked.
func (f *Forest) isDead(i uint32) bool {
	p := f.paths.at(i)
	return p.dead || len(f.prefixRevocations) > 0 && anyCovers(f.prefixRevocations, p.name, f.node(p.first).seq)
}

// RevokeBelowWithin is RevokeBelow with a bounded cost. It marks at most limit paths and leaves the
// others to a PrefixRevocation. The result counts only the tokens of marked paths.
func (f *Forest) RevokeBelowWithin(path string, limit int) (named uint64) {
	prefix, paths := path+"/", 0
	f.paths.order.walk(prefix, func(uint32) bool {
		paths++
		return paths <= limit
	})
	if paths <= limit {
		return f.RevokeBelow(path)
	}
	if i := f.paths.find(path); i != 0 {
		f.markPath(i)
		named = uint64(f.paths.at(i).active)
	}
	cuts := make([]PrefixRevocation, 0, len(f.prefixRevocations)+1)
	for _, c := range f.prefixRevocations {
		if !strings.HasPrefix(c.Prefix, prefix) { // otherwise the new one covers c
			cuts = append(cuts, c)
		}
	}
	f.prefixRevocations = append(cuts, PrefixRevocation{Prefix: prefix, Seq: f.nextSeq - 1, Request: f.requests.current})
	return named + f.ApplyPrefixRevocations(limit)
}

// markPath marks the live path i as dead and queues it for reclaiming.
func (f *Forest) markPath(i uint32) {
	f.paths.order.remove(i)
	f.paths.markDead(i)
	f.enqueue(pathItem(i))
}

// ApplyPrefixRevocations continues the pending prefix revocations, oldest first, for at most limit
// paths. It returns the number of active tokens of the paths that it marks.
func (f *Forest) ApplyPrefixRevocations(limit int) (named uint64) {
	for limit > 0 && len(f.prefixRevocations) > 0 {
		c, more := f.prefixRevocations[0], false
		var found []uint32
		f.paths.order.walkFrom(c.Prefix, c.After, func(i uint32) bool {
			if more = limit == 0; more {
				return false
			}
			limit--
			p := f.paths.at(i)
			c.After = p.name
			if c.covers(p.name, f.node(p.first).seq) {
				found = append(found, i)
			}
			return true
		})
		before := f.requests.current
		f.requests.current = c.Request
		for _, i := range found {
			f.markPath(i)
			named += uint64(f.paths.at(i).active)
		}
		f.requests.current = before
		// Frozen copies share the old slice.
		cuts := append([]PrefixRevocation(nil), f.prefixRevocations[1:]...)
		if more {
			cuts = append([]PrefixRevocation{c}, cuts...)
		}
		f.prefixRevocations = cuts
	}
	return named
}

// markDeadPath marks the named path now if a pending revocation covers it, so that new tokens get a
// new path.
func (f *Forest) markDeadPath(name string) {
	if len(f.prefixRevocations) == 0 {
		return
	}
	if i := f.paths.find(name); i != 0 && f.isDead(i) {
		f.markPath(i)
	}
}

// PrefixRevocationPending reports whether paths wait to be marked.
func (f *Forest) PrefixRevocationPending() bool { return len(f.prefixRevocations) > 0 }

// PrefixRevocations returns the pending prefix revocations, oldest first.
func (z *Frozen) PrefixRevocations() []PrefixRevocation { return z.prefixRevocations }

// AddPrefixRevocation adds a row of Frozen.PrefixRevocations. It must follow the token rows.
func (b *Builder) AddPrefixRevocation(c PrefixRevocation) error {
	if c.Prefix == "" || c.Seq >= b.header.NextSeq {
		return fmt.Errorf("a cut of %q up to token %d, the next one is %d", c.Prefix, c.Seq, b.header.NextSeq)
	}
	b.forest.prefixRevocations = append(b.forest.prefixRevocations, c)
	return nil
}
