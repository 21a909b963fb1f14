package leases

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// List returns the names directly below a prefix that is empty or ends in a slash, sorted:
// leases, and, with a trailing slash, path segments with leases below them.
func List(f *core.Frozen, prefix string, now token.Instant) []string {
	now = max(f.Header().At, now)
	c := f.Forest().LiveView(now)
	keys := leaseNames(f, c, prefix, now)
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
func leaseNames(f *core.Frozen, c *forest.LiveView, prefix string, now token.Instant) []string {
	leases := core.FrozenOf[FrozenLeases](f).Table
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

// maxReportLeases is the largest number of leases that RevokeByFilter reads for its report. A change
// needs a new ClusterVersion.
const maxReportLeases = 10_000

// TooManyToReport reports whether RevokeByFilter would leave the leases and certificates uncounted.
func (ls *Leases) TooManyToReport() bool {
	return max(ls.Table.Len(), ls.certificates.Table.HolderCount()) > maxReportLeases
}
