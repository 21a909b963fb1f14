package pki

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// pattern is an element of allowed_domains or allowed_uri_sans for one caller.
type pattern struct {
	text      string
	templated bool
}

// patternList is allowed_domains or allowed_uri_sans, with the settings that give it its meaning.
type patternList struct {
	entries    []string
	templates  bool
	separator  string // between the levels of a name
	globs      bool   // a star stands for any text
	subdomains bool
}

func (r *nameRules) domainList() patternList {
	return patternList{r.Domains, r.DomainTemplates, ".", r.GlobDomains, r.Subdomains}
}

func (r *nameRules) uriList() patternList {
	return patternList{r.URIs, r.URITemplates, "/", true, false}
}

// expand fills in the templates of the list. It drops an entry whose value is missing or contains a
// star, which would be a pattern or a wildcard name. It also drops all entries with a nested value, and
// returns the first such value; see nestedValues.
func (l patternList) expand(c *engine.Client) (patterns []pattern, nestedValue string) {
	var expanded []engine.Expansion
	var nested []string
	for _, text := range l.entries {
		if !l.templates || !engine.HasTemplate(text) {
			patterns = append(patterns, pattern{text: text})
		} else if e, ok := c.Expand(text); ok {
			expanded, nested = append(expanded, e), append(nested, l.nestedValues(e)...)
		}
	}
	isNested := setOf(nested)
	isUnsafe := func(p engine.TemplatePart) bool {
		return p.IsValue && (strings.Contains(p.Text, "*") || isNested[p.Text])
	}
	for _, parts := range expanded {
		if !slices.ContainsFunc(parts, isUnsafe) {
			patterns = append(patterns, pattern{parts.String(), true})
		}
	}
	if len(nested) > 0 {
		nestedValue = nested[0]
	}
	return patterns, nestedValue
}

// nestedValues returns the values that would put the names of an entry among those of another caller,
// as the names of ann.smith are subdomains for smith. Such a value contains the separator of the list,
// or the character that parts it from a star at its own level, as the hyphen does in "{{…}}-*".
func (l patternList) nestedValues(parts engine.Expansion) (nested []string) {
	text := parts.String()
	isGlob := l.globs && strings.Contains(text, "*")
	if !isGlob && (!l.subdomains || strings.Contains(text, "@")) { // the entry allows one name
		return nil
	}
	for i, p := range parts {
		if !p.IsValue {
			continue
		}
		separators := l.separator
		before := parts[:i].String()
		before = before[strings.LastIndex(before, l.separator)+1:]
		if isGlob && strings.Contains(before, "*") {
			separators += before[len(before)-1:]
		}
		if after, _, _ := strings.Cut(parts[i+1:].String(), l.separator); isGlob && strings.Contains(after, "*") {
			separators += after[:1]
		}
		if strings.ContainsAny(strings.ToLower(p.Text), strings.ToLower(separators)) {
			nested = append(nested, p.Text)
		}
	}
	return nested
}

// hasStarBesideValue reports whether no character parts a value from a star, as in "{{…}}*".
func (l patternList) hasStarBesideValue() bool {
	return l.templates && l.globs && slices.ContainsFunc(l.entries, func(text string) bool {
		return strings.Contains(text, "}}*") || strings.Contains(text, "*{{")
	})
}

// mayShareNames reports whether two values can yield the same name. That needs a value between two
// stars, or two templates of which one has further text in the level of its value.
func (l patternList) mayShareNames() bool {
	var templates int
	var hasAffix bool
	for _, text := range l.entries {
		start, end := strings.Index(text, "{{"), strings.LastIndex(text, "}}")
		if !l.templates || start < 0 || end < start {
			continue
		}
		before, after := text[:start], text[end+len("}}"):]
		if l.globs && strings.Contains(before, "*") && strings.Contains(after, "*") {
			return true
		}
		templates++
		hasAffix = hasAffix || before != "" && !strings.HasSuffix(before, l.separator) ||
			after != "" && !strings.HasPrefix(after, l.separator) && !strings.HasPrefix(after, "@")
	}
	return templates > 1 && hasAffix
}

// refuseName is notAllowed with the reason that a nested value, if there is one, has no effect.
func refuseName(kind, name, nestedValue string) error {
	if nestedValue == "" {
		return notAllowed(kind, name)
	}
	return engine.Invalid("%s %s not allowed by this role: its templates allow nothing for the value %.100q, which "+
		"contains a separator, so that its names could be among those of another caller", kind, name, nestedValue)
}
