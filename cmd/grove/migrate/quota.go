package migrate

import (
	"maps"
	"slices"
	"strings"
)

const (
	rateLimitFolder  = "sys/quotas/rate-limit/"
	leaseCountFolder = "sys/quotas/lease-count/"
	quotaConfig      = "sys/quotas/config"
)

const (
	namespaceQuotaText = "Grove has no quotas inside a namespace. Set its limits with grove namespace limits."
	prefixedQuotaText  = "The paths of these quotas start with the old server's namespace. Write them in Grove without it."
	inheritedQuotaText = "These quotas are not inheritable at the old server, but apply to all namespaces in Grove."
)

// quotaFields define a quota of either type. Grove derives inheritable from the path.
var quotaFields = []string{
	"path", "role", "rate", "interval", "block_interval", "group_by", "secondary_rate", "meta_key",
	"max_leases", "max_leases_per_entity",
}

// quotaDescription holds the other fields of a quota.
var quotaDescription = []string{"name", "type", "inheritable", "counter", "entity_counter", "counting"}

// copyQuotas runs after the other steps, because a quota needs its mount and may slow the copy down.
func (m *migration) copyQuotas() error {
	var paths []string
	for _, folder := range []string{rateLimitFolder, leaseCountFolder} {
		listed, err := m.listOptional(folder)
		if err != nil {
			return err
		}
		if !m.inRoot() {
			for _, path := range listed {
				m.differ(Restriction, path, namespaceQuotaText)
			}
			continue
		}
		present, err := m.list(m.New, folder)
		if err != nil {
			return err
		}
		m.noteNames(listed, present)
		paths = append(paths, listed...)
	}
	mounts, err := m.quotaMounts()
	if err != nil {
		return err
	}
	if len(paths) > 0 && strings.HasPrefix(paths[0], rateLimitFolder) {
		o, err := m.copyQuotaConfig()
		m.record(Quotas, quotaConfig, o, err)
	}
	m.copyEach(Quotas, paths, func(path string) (outcome, error) { return m.copyQuota(path, mounts) })
	return nil
}

// quotaMounts returns the paths below which Grove accepts a quota after the copy.
func (m *migration) quotaMounts() ([]string, error) {
	paths := []string{"app/"}
	for _, table := range []string{"sys/mounts", "sys/auth"} {
		old, present, err := m.readMounts(table)
		if err != nil {
			return nil, err
		}
		paths = slices.AppendSeq(paths, maps.Keys(present))
		for path, mt := range old { // a dry run has not created them
			_, isPlugin := m.plugins[mt.path]
			if _, isMethod := loginLayouts[mt.kind]; table == "sys/auth" && isMethod || isPlugin || mt.kvVersion() != "" {
				paths = append(paths, path)
			}
		}
	}
	return paths, nil
}

// copyQuotaConfig never empties a list of exempt paths. The old server empties it with any write that
// omits it, and Grove would then count the health checks of its load balancer.
func (m *migration) copyQuotaConfig() (outcome, error) {
	old, present, err := m.readBoth(quotaConfig)
	if old == nil || err != nil {
		return unchanged, err
	}
	if err := m.assumeDefaults(quotaConfig); err != nil {
		return 0, err
	}
	known := slices.Collect(maps.Keys(present))
	m.checkFields(quotaConfig, old, known)
	want := old.pick(known...).asWrite(nil)
	if len(old.without(slices.Collect(maps.Keys(want))...).differences(present)) > 0 {
		m.note(quotaConfig, "An empty list of exempt paths does not come along, so Grove keeps its own.")
	}
	return m.writeIfDifferent(quotaConfig, quotaConfig, want, present)
}

func (m *migration) copyQuota(path string, mounts []string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	m.checkFields(path, old, quotaFields, quotaDescription)
	scope := old.text("path")
	if first, _, _ := strings.Cut(scope, "/"); slices.Contains(m.children, namespaceFolder+first) {
		return 0, &objectError{kind: Restriction, text: namespaceQuotaText}
	}
	if own := m.oldNamespacePath(); own != "" && strings.HasPrefix(scope, own) {
		return 0, &objectError{kind: Restriction, text: prefixedQuotaText}
	}
	if scope == "" && old["inheritable"] == false && len(m.children) > 0 {
		m.differ(ChangedField, path, inheritedQuotaText)
	}
	if scope != "" && !slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(scope, mount) }) {
		m.note(path, "Grove lacks the mount of this quota. If you enable that mount in Grove, run the command again.")
		return unchanged, nil
	}
	if present != nil {
		present = present.only(quotaFields...) // Grove omits some fields while they are unset
	}
	want := old.pick(quotaFields...).asWrite(nil)
	if m.oldIsGrove {
		want = old.only(quotaFields...).asWrite(present)
	}
	want["path"], want["role"] = scope, old.text("role") // with path, a write replaces the quota
	return m.writeIfDifferent(path, path, want, present)
}
