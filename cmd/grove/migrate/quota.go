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

// quotaFields define a quota of either type. Grove derives inheritable from the path.
var quotaFields = []string{
	"path", "role", "rate", "interval", "block_interval", "group_by", "secondary_rate", "meta_key",
	"max_leases", "max_leases_per_entity",
}

// copyQuotas runs after the other steps, because a quota needs its mount and may slow the copy down.
func (m *migration) copyQuotas() error {
	var paths []string
	for _, folder := range []string{rateLimitFolder, leaseCountFolder} {
		listed, err := m.listOptional(folder)
		if err != nil {
			return err
		}
		paths = append(paths, listed...)
	}
	if len(paths) == 0 {
		return nil
	}
	mounts, err := m.quotaMounts()
	if err != nil {
		return err
	}
	if strings.HasPrefix(paths[0], rateLimitFolder) {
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
			if _, isMethod := loginLayouts[mt.kind]; table == "sys/auth" && isMethod || mt.kvVersion() != "" {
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
	return m.writeIfDifferent(quotaConfig, old.asWrite(nil), present)
}

func (m *migration) copyQuota(path string, mounts []string) (outcome, error) {
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	scope := old.text("path")
	if scope != "" && !slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(scope, mount) }) {
		m.note(path, "Grove lacks the mount of this quota. If you enable that mount in Grove, run the command again.")
		return unchanged, nil
	}
	want := old.pick(quotaFields...).asWrite(nil)
	want["path"], want["role"] = scope, old.text("role") // with path, a write replaces the quota
	for key := range want {
		if _, shown := present[key]; present != nil && !shown {
			present[key] = nil // Grove omits some fields while they are unset
		}
	}
	return m.writeIfDifferent(path, want, present)
}
