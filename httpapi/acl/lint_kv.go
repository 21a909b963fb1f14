package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// The first segments of the paths by which KV version 2 serves the values and names of secrets.
const (
	KVData     = "data/"
	KVMetadata = "metadata/"
)

// kvProblem reports a rule that names secrets in a way that their mount does not serve.
func (l *linter) kvProblem(r *lintedRule) string {
	if l.api == nil {
		return ""
	}
	if root := strings.TrimSuffix(r.String(), "/") + "/"; r.denies() && l.api.MountOf(root).Path == root {
		return l.mountRootProblem(root)
	}
	mount := l.api.MountOf(r.literalStart())
	switch name := strings.TrimPrefix(r.String(), mount.Path); {
	case mount.KVVersion == 2 && l.lacksSection(r.shape, &mount):
		return l.missingSectionProblem(r, &mount, name)
	case mount.KVVersion == 2:
		return dataSectionProblem(r, mount.Path, name)
	case mount.KVVersion == 1 && r.denies():
		plain, ok := strings.CutPrefix(name, KVData)
		if ok && l.decidingRule(parseShape(mount.Path+plain).example()).grants() {
			return fmt.Sprintf("denies only secrets in a folder named data, because %s has KV version 1: write %q",
				shorten(mount.Path), shorten(mount.Path+plain))
		}
	}
	return ""
}

// mountRootProblem reports a deny of the path of a KV mount itself, if its secrets stay readable. In
// version 1 such a rule hides the list, which may be its purpose.
func (l *linter) mountRootProblem(root string) string {
	if l.api.MountOf(root).KVVersion != 2 ||
		l.decidingRule(parseShape(root+KVData+"*").example()).bits&policy.Deny != 0 {
		return ""
	}
	return fmt.Sprintf("denies no secret: write %q for those in the mount", shorten(root+"*"))
}

// lacksSection reports whether s names a path in a mount of KV version 2 that matches none of the
// mount's routes. Such a path lacks a section, which is a first segment such as data/ or metadata/.
func (l *linter) lacksSection(s shape, mount *Mount) bool {
	isSection := func(rt Route) bool { return mount.Path+rt.Pattern == s.String()+"/*" }
	if s.String() == mount.Path || slices.ContainsFunc(mount.Routes, isSection) {
		return false
	}
	return len(l.matchingRoutes(s, mount.Path, mount.Routes)) == 0 && !l.exhausted()
}

// missingSectionProblem reports a grant that names a secret as `grove kv` does, without data/ or
// metadata/. It reports nothing if another rule has the intended effect: many policies have both
// forms, so that they fit either version of KV. A deny of a name holds in every section.
func (l *linter) missingSectionProblem(r *lintedRule, mount *Mount, name string) string {
	if r.denies() {
		return ""
	}
	data, metadata := mount.Path+KVData+name, mount.Path+KVMetadata+name
	onData, onMetadata := l.decidingRule(parseShape(data).example()), l.decidingRule(parseShape(metadata).example())
	specific := len(onData.text) > len(mount.Path+KVData) || len(onMetadata.text) > len(mount.Path+KVMetadata)
	if specific || r.Capabilities == onData.bits|onMetadata.bits {
		return ""
	}
	return fmt.Sprintf("never matches, because %s has KV version 2: write %q for the values and %q for the names",
		shorten(mount.Path), shorten(data), shorten(metadata))
}

// dataSectionProblem reports a rule that treats a path below data/ as a folder: it grants only list
// there, or denies the folder instead of its secrets.
func dataSectionProblem(r *lintedRule, mountPath, name string) string {
	rest, ok := strings.CutPrefix(name, KVData)
	namesFolder := (ok && strings.HasSuffix(name, "/")) || name+"/" == KVData
	switch {
	case ok && r.Capabilities == policy.List:
		return fmt.Sprintf("grants nothing, because %s has KV version 2: lists need %q",
			shorten(mountPath), shorten(mountPath+KVMetadata+rest))
	case r.denies() && namesFolder:
		return fmt.Sprintf("denies no secret: write %q for those in the folder",
			shorten(strings.TrimSuffix(r.String(), "/")+"/*"))
	}
	return ""
}

// PoliciesMissingSecrets returns the names of the policies with a deny that misses the secrets of a
// KV mount below prefix. It checks as many as a bounded amount of work permits.
func PoliciesMissingSecrets(api API, ps []policy.Policy, prefix string) (names []string) {
	below, work := parseShape(prefix+"*"), 0
	for i := range ps {
		l := &linter{api: api, policies: ps[i : i+1], work: work}
		if slices.ContainsFunc(ps[i].Rules, func(rule policy.Rule) bool {
			if !l.spend(1) || rule.Capabilities != policy.Deny || !l.spend(len(rule.Path)) {
				return false
			}
			r := newLintedRule(ps[i].Name, &rule)
			_, overlaps := r.intersect(below)
			return overlaps && l.kvProblem(r) != ""
		}) {
			names = append(names, ps[i].Name)
		}
		work = l.work
	}
	return names
}
