package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// LeaseID returns the ID of the lease of a token that was issued at path.
func LeaseID(path string, h token.Hash) string { return path + "/h" + h.String() }

// ParseLeaseID is the inverse of LeaseID. It returns false if id is not the lease of a token.
func ParseLeaseID(id string) (path string, h token.Hash, ok bool) {
	path, last := id, ""
	if i := strings.LastIndexByte(id, '/'); i >= 0 {
		path, last = id[:i], id[i+1:]
	}
	if len(last) != 1+2*len(h) || last[0] != 'h' {
		return "", h, false
	}
	h, err := token.ParseHash(last[1:])
	return path, h, err == nil
}

// Leases returns the names directly below a prefix that is empty or ends in a slash, sorted:
// leases, and, with a trailing slash, path segments with leases below them.
func (f *Frozen) Leases(prefix string, now token.Instant) []string {
	now = max(f.header.At, now)
	c := f.forest().LiveView(now)
	keys := f.leaseNames(c, prefix, now)
	segments := map[string]bool{}
	for path, refs := range c.Paths(strings.TrimSuffix(prefix, "/")) {
		rest, ok := strings.CutPrefix(path+"/", prefix)
		segment, _, deeper := strings.Cut(rest, "/")
		if !ok || segments[segment] && deeper {
			continue
		}
		for ref := range refs {
			if c.Deadline(ref) == 0 {
				continue
			}
			if deeper {
				segments[segment] = true
				keys = append(keys, segment+"/")
				break
			}
			keys = append(keys, "h"+c.Hash(ref).String())
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// leaseNames returns the part of Leases that does not belong to tokens.
func (f *Frozen) leaseNames(c *forest.LiveView, prefix string, now token.Instant) []string {
	leases := frozenOf[frozenLeases](f).table
	var owners map[token.Hash]bool // whether each owner is alive; filled on first use
	return leases.Names(prefix, func(l *lease.Lease) bool {
		if !leases.Holds(l, now) {
			return false
		}
		if owners == nil {
			owners = leases.Owners()
			for ref := range c.Tokens {
				if _, ok := owners[c.Hash(ref)]; ok {
					owners[c.Hash(ref)] = true
				}
			}
		}
		return owners[l.Owner]
	})
}
