package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/quota"
)

// QuotaVersion is the cluster version from which quotas and their configuration can be written.
const QuotaVersion = 6

// EventQuotaChanged reports that a quota or the configuration of quotas was written or deleted.
const EventQuotaChanged EventType = "quota.changed"

// The causes of EventQuotaChanged.
const (
	causeWritten = "written"
	causeDeleted = "deleted"
	causeMount   = "mount" // the mount of the quota was moved or disabled
)

// addQuota adds the event of a change. kind is a type of quotas, such as quota.RateLimit.
func (es *entryEvents) addQuota(cause, kind, name string) {
	es.add(Event{Type: EventQuotaChanged, Cause: cause, Detail: &EventDetail{Quota: kind + "/" + name}})
}

// mountDependent is implemented by areas whose entries belong to the path of a mount.
type mountDependent interface {
	// moveMount is called after a mount has moved. to is "" if the mount was disabled.
	moveMount(m *Machine, from, to string)
}

// moveMount makes the quotas of a mount follow it, or deletes them if to is "".
// The quotas of quota.Applications belong to no mount: they stay, and none is added to them.
func (m *Machine) moveMount(from, to string) {
	switch quota.Applications {
	case from:
		return
	case to:
		to = ""
	}
	for _, a := range m.areas.all {
		if d, ok := a.(mountDependent); ok {
			d.moveMount(m, from, to)
		}
	}
}

// QuotaMount returns the value of quota.Scope.Mount for a path that ends with a slash, or "" if no
// mount serves the path.
func (m *Machine) QuotaMount(path string) string {
	if mt, ok := m.mounts.Containing(path); ok {
		return mt.Path
	}
	for _, builtin := range slices.Concat(mount.Reserved, []string{tokenMount, quota.Applications}) {
		if strings.HasPrefix(path, builtin) {
			return builtin
		}
	}
	return ""
}

// validQuotaScope reports whether a scope is valid and its mount exists.
func (m *Machine) validQuotaScope(s quota.Scope) bool {
	return s.Valid() && m.QuotaMount(s.Mount) == s.Mount
}
