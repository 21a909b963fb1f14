package acl

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
)

// Identity supplies the values of templates for one token. They must not change while an ACL uses
// them.
type Identity interface {
	// Text returns the value of a selector for which IsText holds, or "" if there is none.
	Text(*selector.Selector) string
}

// For returns a copy of a whose templates take their values from id. The copy shares all rules with
// a. Without a call of For, or with a nil id, the templates have no values.
func (a *ACL) For(id Identity) *ACL {
	bound := *a
	bound.identity = id
	return &bound
}

// AllowsWithoutTemplates reports whether the token's own policies allow r if their templates are left
// out.
func (a *ACL) AllowsWithoutTemplates(r Request) bool {
	literal := ACL{root: a.root, upperCase: a.upperCase, prefix: a.prefix, hasDeny: a.hasDeny, mounts: a.mounts}
	for _, l := range a.layers {
		literal.layers = append(literal.layers, &layer{exact: l.exact, wild: l.wild})
	}
	return literal.Allowed(r).Allowed
}

// ReadsGroups reports whether a template needs the groups of an identity.
func (a *ACL) ReadsGroups() bool { return a.readsGroups }

// template is a rule with selectors in its path. A request expands it only if the request's path
// starts with the text before the first selector or wildcard.
type template struct {
	written string // the path of the rule
	prefix  string
	// texts holds the literal texts around the selectors, so it has one element more than selectors.
	texts          []string
	selectors      []selector.Selector
	glob, segments bool // as in policy.Rule
	allowSlashes   bool
	anyCase        int
	*permission
}

// anyText takes the place of a value that is missing or unsafe. No safe value contains it.
const anyText = "*"

// splitTemplate returns the texts outside and inside of "{{" and "}}".
func splitTemplate(path string) (texts, names []string) {
	for {
		before, rest, found := strings.Cut(path, "{{")
		texts = append(texts, before)
		if !found {
			return texts, names
		}
		var name string
		name, path, _ = strings.Cut(rest, "}}")
		names = append(names, name)
	}
}

func newTemplate(p *policy.Policy, r *policy.Rule, anyCase int) template {
	texts, names := splitTemplate(r.Path)
	t := template{
		written: r.Path, prefix: lowerFrom(texts[0], anyCase), texts: texts, anyCase: anyCase,
		glob: r.Glob, segments: hasSegments(strings.Join(texts, "value")),
		allowSlashes: p.Templates != nil && p.Templates.AllowSlashes,
	}
	if t.segments {
		t.prefix, _, _ = strings.Cut(t.prefix, "+")
	}
	for _, name := range names {
		s, _ := selector.Parse(name) // an invalid selector has no value
		t.selectors = append(t.selectors, s)
	}
	var builder permissionBuilder
	builder.add(r)
	t.permission = builder.permission()
	return t
}

func (t *template) readsGroups() bool {
	return slices.ContainsFunc(t.selectors, func(s selector.Selector) bool {
		return s.Object == selector.GroupByID || s.Object == selector.GroupByName
	})
}

// NeedsGroup reports whether all rules of p are templates, and at least one of them takes a value
// from a group. One example is the policy that `grove identity add-team` writes.
func NeedsGroup(p *policy.Policy) bool {
	return !slices.ContainsFunc(p.Rules, func(r policy.Rule) bool { return !r.IsTemplate() }) &&
		slices.ContainsFunc(p.Rules, func(r policy.Rule) bool { return strings.Contains(r.Path, "identity.groups.") })
}

// Activate makes the templates of p take effect, if it has any. With allowSlashes, a value may span
// several segments.
func Activate(p *policy.Policy, allowSlashes bool) {
	if !p.HasTemplates() && !allowSlashes {
		return
	}
	var mounts []string
	for i := range p.Rules {
		_, names := splitTemplate(p.Rules[i].Path)
		for _, name := range names {
			if s, _ := selector.Parse(name); s.Object == selector.AliasByPath {
				mounts = append(mounts, s.Ref)
			}
		}
	}
	slices.Sort(mounts)
	p.Templates = &policy.Templates{AllowSlashes: allowSlashes, Mounts: slices.Compact(mounts)}
}

// value returns the value of selector i, or "" if it is missing or unsafe.
func (t *template) value(i int, id Identity) string {
	if id == nil || !t.selectors[i].IsText() {
		return ""
	}
	value := id.Text(&t.selectors[i])
	if strings.ContainsAny(value, "*+") {
		return ""
	}
	if !t.allowSlashes && strings.Contains(value, "/") {
		return ""
	}
	for segment := range strings.SplitSeq(value, "/") {
		if segment == "" || segment == "." || segment == ".." {
			return ""
		}
	}
	return value
}

// expand writes the pattern of t, without a final "*", into buffer. If complete is false, anyText
// stands for some values.
func (t *template) expand(buffer []byte, id Identity) (text []byte, complete bool) {
	text, complete = append(buffer[:0], t.texts[0]...), true
	for i := range t.selectors {
		value := t.value(i, id)
		if value == "" {
			value, complete = anyText, false
		}
		text = append(append(text, value...), t.texts[i+1]...)
	}
	if t.anyCase > 0 && mayHaveUpperCase(text) {
		text = append(text[:0], lowerFrom(string(text), t.anyCase)...)
	}
	return text, complete
}

func mayHaveUpperCase(text []byte) bool {
	return slices.ContainsFunc(text, func(c byte) bool { return ('A' <= c && c <= 'Z') || c >= utf8.RuneSelf })
}

// expansionBytes is the length up to which a pattern is expanded without an allocation.
const expansionBytes = 256

// match expands t and matches it against path. The permission of the result is nil if t does not
// match. A template with a missing or unsafe value matches only if it denies.
func (t *template) match(path string, id Identity) match {
	var buffer [expansionBytes]byte
	text, complete := t.expand(buffer[:], id)
	switch {
	case !complete:
		if t.bits&policy.Deny != 0 && matchesIncomplete(string(text), t.glob, path) {
			return match{pattern: pattern{permission: t.permission}, incomplete: true}
		}
	case t.segments:
		p := newPattern(&policy.Rule{Path: string(text), Glob: t.glob, Segments: true}, t.permission)
		if head := p.literalPrefix(); strings.HasPrefix(path, head) && p.matches(path) {
			return match{pattern: p, head: len(head)}
		}
	case len(text) > len(path) || string(text) != path[:len(text)]:
	case t.glob:
		return match{
			pattern: newPattern(&policy.Rule{Path: path[:len(text)], Glob: true}, t.permission), head: len(text),
		}
	case len(text) == len(path):
		return exactMatch(path, t.permission)
	}
	return match{}
}

// appendTemplateMatches appends the matches of all templates with path.
func (a *ACL) appendTemplateMatches(matches []match, path string) []match {
	for _, l := range a.layers {
		for i := range l.templates {
			if t := &l.templates[i]; strings.HasPrefix(path, t.prefix) {
				if m := t.match(path, a.identity); m.permission != nil {
					matches = append(matches, m)
				}
			}
		}
	}
	return matches
}

// matchesIncomplete reports whether the pattern text would match path with some values in the places of
// anyText. A value may be any text here, because the author of the policy may have meant an unsafe one.
func matchesIncomplete(text string, glob bool, path string) bool {
	// The usual matching of globs: after a mismatch, the last anyText takes one more byte.
	t, p, retryText, retryPath := 0, 0, -1, 0
	for {
		switch {
		case t == len(text) && (glob || p == len(path)):
			return true
		case strings.HasPrefix(text[t:], anyText):
			t++
			retryText, retryPath = t, p
		case isPlusSegment(text, t):
			segment, _, _ := strings.Cut(path[p:], "/")
			t, p = t+1, p+len(segment)
		case t < len(text) && p < len(path) && text[t] == path[p]:
			t, p = t+1, p+1
		case retryText < 0 || retryPath == len(path):
			return false
		default:
			retryPath++
			t, p = retryText, retryPath
		}
	}
}

// isPlusSegment reports whether a segment "+" starts at position i of a pattern.
func isPlusSegment(text string, i int) bool {
	if text[i:] != "+" && !strings.HasPrefix(text[i:], "+/") {
		return false
	}
	return i == 0 || text[i-1] == '/'
}

// expansion is an ACL whose templates are expanded, for questions about all of its rules.
type expansion struct {
	*ACL
	incompleteDenies []policy.Rule
}

// expand compiles the templates of a with their values.
func (a *ACL) expand() expansion {
	e := expansion{ACL: &ACL{}}
	for _, l := range a.layers {
		e.layers = append(e.layers, &layer{exact: l.exact, wild: l.wild})
	}
	exact, wild := map[string]*permission{}, map[string]pattern{}
	for _, l := range a.layers {
		for i := range l.templates {
			t := &l.templates[i]
			text, complete := t.expand(nil, a.identity)
			switch r := (policy.Rule{Path: string(text), Glob: t.glob, Segments: t.segments}); {
			case !complete && t.bits&policy.Deny != 0:
				e.incompleteDenies = append(e.incompleteDenies, r)
			case !complete:
			case r.Glob || r.Segments:
				wild[PatternText(&r)] = newPattern(&r, wild[PatternText(&r)].merge(t.permission))
			default:
				exact[r.Path] = exact[r.Path].merge(t.permission)
			}
		}
	}
	e.layers = append(e.layers, &layer{exact: exact, wild: newWildcards(wild)})
	return e
}

var denyAll = &permission{bits: policy.Deny}

// onPath returns p, the permission on an exact path. It returns a deny instead if a denying
// template with a missing or unsafe value may match the path.
func (e expansion) onPath(path string, p *permission) *permission {
	if slices.ContainsFunc(e.incompleteDenies,
		func(r policy.Rule) bool { return matchesIncomplete(r.Path, r.Glob, path) }) {
		return denyAll
	}
	return p
}

// onPrefix returns p, the permission of a pattern with the given literal prefix. It returns a deny
// instead if a denying template with a missing or unsafe value may match all paths with the prefix.
func (e expansion) onPrefix(prefix string, p *permission) *permission {
	covers := func(r policy.Rule) bool {
		return (r.Glob || strings.HasSuffix(r.Path, anyText)) && matchesIncomplete(r.Path, true, prefix)
	}
	if slices.ContainsFunc(e.incompleteDenies, covers) {
		return denyAll
	}
	return p
}
