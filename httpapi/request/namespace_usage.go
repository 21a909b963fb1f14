package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

// nearPercent is the usage from which a namespace counts as near a limit.
const nearPercent = 80

// NamespaceUsage is the use that a namespace makes of one of its own limits.
type NamespaceUsage struct {
	Namespace  *namespace.Namespace
	Limit      NamespaceLimit
	Used, Most int64
}

// IsNear reports whether little or nothing of the limit is left.
func (u NamespaceUsage) IsNear() bool { return u.Used*100 >= u.Most*nearPercent }

// NamespaceUsages returns the usage of each limit that a namespace has, except for rates.
func (c Cluster) NamespaceUsages() (all []NamespaceUsage) {
	var table namespace.Table
	c.View(func(v fsm.ClusterView) { table = v.Namespaces() })
	for _, row := range table.Rows() {
		if row.Deleted {
			continue
		}
		c.View(func(v fsm.ClusterView) { // one view for each row, so that writes do not wait for the whole loop
			l := row.OwnLimits(v.Memory().Limit())
			_, used := v.In(row.ID).LimitsOf(row)
			for _, u := range [...]NamespaceUsage{
				{row, MemoryLimit, used.Memory, l.Memory},
				{row, MountLimit, used.Mounts, l.Mounts},
				{row, TokenLimit, used.Tokens, l.Tokens},
			} {
				if u.Most > 0 {
					all = append(all, u)
				}
			}
		})
	}
	return all
}
