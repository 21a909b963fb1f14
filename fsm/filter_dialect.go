package fsm

import "github.com/tokengrove/grove/fsm/filter"

// DialectVersion is the cluster version from which locks, notices and revocations may use
// filter.Current, and locks may cover descendants. From then on, the report of a revocation also
// has the number of root tokens and the real end of its sample.
const DialectVersion = 4

// FilterDialect returns the dialect of new filters: the newest one that all servers know.
func (m *Machine) FilterDialect() filter.Dialect {
	if m.meta.version < DialectVersion {
		return filter.Original
	}
	return filter.Current
}
