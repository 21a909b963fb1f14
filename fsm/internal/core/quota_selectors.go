package core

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
	CauseWritten = "written"
	CauseDeleted = "deleted"
	CauseMount   = "mount" // the mount of the quota was moved or disabled
)

// AddQuota adds the event of a change. kind is a type of quotas, such as quota.RateLimit.
func (es *entryEvents) AddQuota(cause, kind, name string) {
	es.Add(Event{Type: EventQuotaChanged, Cause: cause, Detail: &EventDetail{Quota: kind + "/" + name}})
}

// MovingQuotas returns a Hooks.MountLeft that makes the quotas of a mount follow the mount. move
// must move them, or delete them if to is "". The quotas of quota.Applications belong to no mount.
// They stay when a mount leaves that path, and the quotas of a mount that moves there are deleted.
func MovingQuotas(move func(m *Machine, from, to string)) func(*Machine, mount.Mount, string) {
	return func(m *Machine, mt mount.Mount, to string) {
		if to == quota.Applications {
			to = ""
		}
		if mt.Path != quota.Applications {
			move(m, mt.Path, to)
		}
	}
}

// QuotaMount returns the value of quota.Selector.Mount for a path that ends with a slash, or "" if no
// mount serves the path.
func (m *Machine) QuotaMount(path string) string {
	if mt, ok := m.Mounts.Containing(path); ok {
		return mt.Path
	}
	for _, builtin := range slices.Concat(mount.Reserved, []string{TokenMount, quota.Applications}) {
		if strings.HasPrefix(path, builtin) {
			return builtin
		}
	}
	return ""
}

// ValidQuotaSelector reports whether a selector is valid and its mount exists.
func (m *Machine) ValidQuotaSelector(s quota.Selector) bool {
	return s.Valid() && m.QuotaMount(s.Mount) == s.Mount
}
