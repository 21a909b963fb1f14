package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// KV version 1 serves a secret at its name, such as legacy/admin. Version 2 puts a section between the
// mount and the rest, as in legacy/data/admin. A deny of the name holds in every section. Otherwise the
// upgrade of a mount would open the secret to each rule for the whole mount.

// Mounts tells an ACL which mounts have KV version 2.
type Mounts interface {
	// IsVersionedKV reports whether such a mount is at exactly that path. The path ends in a slash, and
	// starts in the namespace of the policies.
	IsVersionedKV(path string) bool
}

// kvSections are the first segments of the paths of KV version 2 that name a secret or a folder.
var kvSections = []string{KVData, KVMetadata, "subkeys/", "delete/", "undelete/", "destroy/", "detailed-metadata/"}

// WithMounts returns a for a server with these mounts. Without them, a deny holds only for its own path.
func (a *ACL) WithMounts(mounts Mounts) *ACL {
	bound := *a
	bound.mounts = mounts
	return &bound
}

// NeedsMounts reports whether WithMounts can change a decision.
func (a *ACL) NeedsMounts() bool { return a.hasDeny }

// secretName returns path without its section, and the path of its mount. Both are "" unless path names
// a secret or a folder of KV version 2.
func secretName(mounts Mounts, path string) (name, mount string) {
	if mounts == nil {
		return "", ""
	}
	path = strings.TrimLeft(path, "/")
	end := 0
	for segment := range strings.SplitAfterSeq(path, "/") {
		if end > 0 && slices.Contains(kvSections, segment) && mounts.IsVersionedKV(path[:end]) {
			return path[:end] + path[end+len(segment):], path[:end]
		}
		if end += len(segment); end > maxMountPath {
			break
		}
	}
	return "", ""
}

// maxMountPath bounds the lookups for a long path. It exceeds the path of any mount with its namespaces.
const maxMountPath = 16 << 10

// orDenyOfName returns the deny of the secret's name if it overrules m, the rule for path. Otherwise it
// returns m.
func (a *ACL) orDenyOfName(m match, path string, list bool) match {
	name, mount := secretName(a.mounts, path)
	if name == "" {
		return m
	}
	if deny := a.findDeny(name, list); deny.isDeny() && deny.overrules(m, mount) {
		return deny
	}
	return m
}

// findDeny returns the deny of the highest priority that matches a name, or the zero match. A narrower
// rule for the name makes no exception, because it does not match the paths of version 2.
func (a *ACL) findDeny(name string, list bool) (deny match) {
	if best := a.findRule(name, list); best.isDeny() || best.permission == nil {
		return best
	}
	for _, m := range a.appendTemplateMatches(nil, name) {
		if m.isDeny() {
			deny = deny.orHigher(m)
		}
	}
	for _, l := range a.layers {
		c := l.wild.walk(name)
		for m := c.nextMatch(); m.permission != nil; m = c.nextMatch() {
			if m.isDeny() {
				deny = deny.orHigher(m)
				break
			}
			c.plain = false // a shorter prefix may deny
		}
	}
	return deny
}

func (m *match) isDeny() bool { return m.permission != nil && m.bits&policy.Deny != 0 }

// overrules reports whether m, a deny of a name in mount, has priority over the rule for a path in a
// section. It compares both as rules for names. As always, a deny wins for the same pattern.
func (m match) overrules(rule match, mount string) bool {
	if m.incomplete || m.head == exactHead || rule.permission == nil {
		return true
	}
	depth := strings.Count(mount, "/")
	if denied := strings.SplitAfterN(m.text, "/", depth+1); m.glob && (len(denied) <= depth || denied[depth] == "") {
		return false // it covers the whole mount, so it has already lost on the path itself
	}
	segments := strings.SplitAfterN(rule.text, "/", depth+2)
	if len(segments) < depth+2 {
		return true // the rule names no secret
	}
	path := strings.Join(slices.Delete(segments, depth, depth+1), "")
	forName := policy.Rule{Path: path, Glob: rule.glob, Segments: hasSegments(path)}
	if !forName.Glob && !forName.Segments {
		return false
	}
	p := newPattern(&forName, nil)
	return !m.ranksBelow(match{pattern: p, head: len(p.literalPrefix())})
}

// inlineDeniesName reports whether an inline rule denies the name of the secret at path. Inline rules
// have no priorities, so no grant makes an exception.
func (a *ACL) inlineDeniesName(path string, list bool) bool {
	if !a.hasDeny || len(a.limits.rules) == 0 {
		return false
	}
	name, _ := secretName(a.mounts, path)
	return name != "" && slices.ContainsFunc(a.limits.rules, func(rules *inlineRules) bool {
		return rules.denies(name, list)
	})
}

// sectionPatterns returns the patterns for the values and the metadata of the secrets that a deny names.
func (p *pattern) sectionPatterns(mounts Mounts) (all []pattern) {
	if mounts == nil || p.bits&policy.Deny == 0 {
		return nil
	}
	end := 0
	for segment := range strings.SplitAfterSeq(p.text, "/") {
		end += len(segment)
		if end < min(len(p.text), maxMountPath) && mounts.IsVersionedKV(p.text[:end]) {
			for _, section := range []string{KVData, KVMetadata} {
				all = append(all, pattern{text: p.text[:end] + section + p.text[end:], glob: p.glob})
			}
		}
	}
	return all
}
