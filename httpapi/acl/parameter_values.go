package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/field"
)

// Decoder describes how the handler of a request reads its data. An ACL asks only if the deciding
// rule restricts parameters.
type Decoder interface {
	Decoding() *Decoding
}

// Decoding holds what a handler uses besides the data of a request. Its values have the types of
// Request.Data.
type Decoding struct {
	Fields   engine.Fields
	Captured map[string]string // the variables of the path, which replace fields of the same name
	// Defaults holds the values of fields that are absent or blank.
	Defaults map[string]any
	// Implied holds further values that a field stands for, such as the engine of a type "plugin".
	Implied map[string]any
	// Indirect holds groups of values that other fields supply; see engine.Path.Indirect.
	Indirect []map[string]any
	// Overwrites reports that a blank field erases a stored value.
	Overwrites bool
	// MayForward reports that a plugin may get the data that Fields lacks, and may split it at commas.
	MayForward bool
}

// Decoding makes d a Decoder.
func (d *Decoding) Decoding() *Decoding { return d }

// parameter is one field of a request under all its names.
type parameter struct {
	name string
	kind engine.Kind
	// values holds the values that were sent, the one with precedence first.
	values []field.Value
	inData bool // one of the values comes from the data, not from a variable of the path
	// fallback is the field's default, if the default applies. implied is the field's value in
	// Decoding.Implied.
	fallback, implied *field.Value
}

// allowsUsedValues judges the values that the handler of r uses. It only adds refusals to those of
// allowsParameters.
func (p *permission) allowsUsedValues(r *Request) bool {
	if r.Decoder == nil || !p.constrainsParameters() {
		return true
	}
	d := r.Decoder.Decoding()
	requiredApply := r.Op != Delete && r.Op != List
	for _, name := range p.required {
		f := d.parameter(name, r.Data)
		if !requiredApply || r.leavesOpen(name) {
			continue
		}
		if f.isBlank() && !f.listsBlank(p.allowed[name]) {
			return false
		}
	}
	for name, list := range p.denied { // order: the result does not depend on it
		if f := d.parameter(name, r.Data); f.deniedBy(list) {
			return false
		}
	}
	for name, list := range p.allowed { // order: the result does not depend on it
		if len(list) == 0 {
			continue
		}
		f := d.parameter(name, r.Data)
		list := p.allowed.withSynonyms(d.Fields, name)
		if len(list) > 0 && !f.allowedBy(list, d.Overwrites && !field.IsPolicyList(name)) {
			return false
		}
	}
	return !d.MayForward || p.allowsForwardedLists(d.Fields, r.Data)
}

// allowsForwardedLists judges each text with commas as a list, unless its field is among known. A glob
// such as dev-* would otherwise allow "dev-web,root". A listed value with a comma stands for a whole text.
func (p *permission) allowsForwardedLists(known engine.Fields, data map[string]any) bool {
	for name, v := range data { // order: the result does not depend on it
		key := strings.ToLower(name)
		allowed, deniedValues := p.allowed[key], p.denied[key]
		if known[name] != 0 || len(allowed)+len(deniedValues) == 0 {
			continue
		}
		wholeTexts := slices.DeleteFunc(slices.Clone(allowed), func(listed any) bool { return !hasComma(listed) })
		v = normalizePolicyNames(key, v)
		listedExactly := slices.ContainsFunc(allowed, func(listed any) bool { return equalValue(listed, v) })
		texts := []any{v}
		if _, isText := v.(string); !isText {
			texts = elements(v)
		}
		for _, text := range texts {
			if !hasComma(text) {
				continue
			}
			isRestricted := len(allowed) > 0 && !listedExactly && !listed(text, wholeTexts)
			for _, e := range elements(text) {
				if denied(e, deniedValues) || (isRestricted && !listed(e, allowed)) {
					return false
				}
			}
		}
	}
	return true
}

func hasComma(v any) bool {
	text, _ := v.(string)
	return strings.Contains(text, ",")
}

// withSynonyms returns the listed values under all names of a field, or none if one allows any value.
func (c constraints) withSynonyms(fields engine.Fields, name string) (all []any) {
	for _, synonym := range field.Synonyms(fields, name) {
		list, ok := c[synonym]
		if ok && len(list) == 0 {
			return nil
		}
		all = append(all, list...)
	}
	return all
}

// parameter decodes a field. The result has no values if the handler does not know the field.
func (d *Decoding) parameter(name string, data map[string]any) *parameter {
	f := &parameter{name: name, kind: d.Fields[name]}
	if _, captured := d.Captured[name]; captured {
		f.kind = engine.Text
	}
	if f.kind == 0 {
		return f
	}
	names := field.Synonyms(d.Fields, name)
	for _, n := range names {
		if text, captured := d.Captured[n]; captured {
			f.add(f.decode(text), false)
		} else if raw, sent := data[n]; sent {
			f.add(f.decode(raw), true)
		}
	}
	for _, n := range names {
		if raw, ok := d.Defaults[n]; ok && (len(f.values) == 0 || f.isBlank()) {
			f.fallback = f.decode(raw)
		}
	}
	if raw, ok := d.Implied[name]; ok {
		f.implied = f.decode(raw)
	}
	return f
}

// decode returns nil for a value that the handler refuses.
func (f *parameter) decode(raw any) *field.Value {
	if v, ok := field.Used(f.name, f.kind, raw); ok {
		return &v
	}
	return nil
}

// add appends the value that was sent under the next name of the field. As in the handlers, a blank
// text gives way to the value of a later name, but a blank value of another kind does not.
func (f *parameter) add(v *field.Value, inData bool) {
	switch {
	case v == nil, v.Blank && len(f.values) > 0:
		return
	case f.isBlank() && f.kind == engine.Text:
		f.values = nil
	}
	f.values = append(f.values, *v)
	blankText := v.Blank && f.kind == engine.Text
	if inData && !blankText {
		f.inData = true
	}
}

func (f *parameter) isBlank() bool { return len(f.values) > 0 && f.values[0].Blank }

func (f *parameter) listsBlank(list []any) bool {
	return slices.ContainsFunc(list, func(listed any) bool { v := f.decode(listed); return v != nil && v.Blank })
}

// deniedBy reports whether list denies one of the values of f. A listed list or object denies a
// value that has all its elements. An empty list denies every value in the data of the request.
func (f *parameter) deniedBy(list []any) bool {
	if len(list) == 0 {
		return f.inData
	}
	values := slices.Concat(f.values, f.foldedNames())
	for _, v := range []*field.Value{f.fallback, f.implied} {
		if v != nil {
			values = append(values, *v)
		}
	}
	return slices.ContainsFunc(f.decodeListed(list), func(l listedValue) bool {
		if slices.ContainsFunc(values, l.isPartOf) {
			return true
		}
		return field.IsHostName(f.name) && slices.ContainsFunc(values, l.isBelowWildcard)
	})
}

// allowedBy reports whether list covers all values. A blank one counts as absent, unless it erases a
// stored value or means false.
func (f *parameter) allowedBy(list []any, erases bool) bool {
	listed := f.decodeListed(list)
	for _, v := range f.values {
		switch {
		case v.Blank && f.kind != engine.Boolean:
			if erases && !f.listsBlank(list) {
				return false
			}
		case !covers(listed, v):
			return false
		}
	}
	return f.fallback == nil || f.fallback.Blank || covers(listed, *f.fallback)
}

// listedValue is a value of a constraint, decoded like that of a request.
type listedValue struct {
	field.Value
	glob string // replaces Value, if it is not empty
	// textual reports that a glob also matches the canonical form, which is not so for numbers.
	textual bool
}

func (f *parameter) decodeListed(list []any) (all []listedValue) {
	for _, raw := range list {
		if text, _ := raw.(string); len(text) > 1 && (text[0] == '*' || text[len(text)-1] == '*') {
			all = append(all, f.decodeGlob(text))
		} else if v := f.decode(raw); v != nil {
			all = append(all, listedValue{Value: *v})
		}
	}
	return all
}

func (f *parameter) decodeGlob(text string) listedValue {
	parts := strings.Split(text, "*")
	for i := range parts {
		parts[i] = field.FoldText(f.name, parts[i])
	}
	return listedValue{glob: strings.Join(parts, "*"), textual: !field.IsNumeric(f.name, f.kind)}
}

// matches reports whether l is a single value or a glob that stands for e.
func (l listedValue) matches(e field.Element) bool {
	if l.glob != "" {
		return matchEndGlob(l.glob, e.Text) || (l.textual && matchEndGlob(l.glob, e.Canonical))
	}
	return len(l.Elements) == 1 && l.Elements[0].Canonical == e.Canonical
}

func (l listedValue) isPartOf(v field.Value) bool {
	switch {
	case l.glob != "":
		return slices.ContainsFunc(v.Elements, l.matches)
	case len(l.Elements) == 0:
		return v.Blank
	}
	return containsAll(v.Elements, l.Elements)
}

// isBelowWildcard reports whether v has a wildcard name that is valid for a host name that l stands for.
func (l listedValue) isBelowWildcard(v field.Value) bool {
	example := strings.ReplaceAll(l.glob, "*", "a")
	if len(l.Elements) == 1 {
		example = l.Elements[0].Canonical
	}
	label, _, _ := strings.Cut(example, ".")
	return slices.ContainsFunc(v.Elements, func(e field.Element) bool {
		wildcard, _, _ := strings.Cut(e.Canonical, ".")
		if !strings.Contains(wildcard, "*") {
			return false
		}
		coversLabel := l.glob != "" || engine.Glob(wildcard, label)
		host := label + e.Canonical[len(wildcard):]
		return coversLabel && l.matches(field.Element{Text: host, Canonical: host})
	})
}

// covers reports whether listed has each element of v, or a list with exactly its elements.
func covers(listed []listedValue, v field.Value) bool {
	equal := func(l listedValue) bool {
		return containsAll(l.Elements, v.Elements) && containsAll(v.Elements, l.Elements)
	}
	unlisted := func(e field.Element) bool {
		return !slices.ContainsFunc(listed, func(l listedValue) bool { return l.matches(e) })
	}
	return !slices.ContainsFunc(v.Elements, unlisted) || slices.ContainsFunc(listed, equal)
}

func containsAll(elements, wanted []field.Element) bool {
	return !slices.ContainsFunc(wanted, func(w field.Element) bool {
		return !slices.ContainsFunc(elements, func(e field.Element) bool { return e.Canonical == w.Canonical })
	})
}

// RestrictsValues reports whether the rule for path, or that of a ceiling, allows or denies certain values
// of a parameter.
func (a *ACL) RestrictsValues(path, name string) bool {
	path = a.ruled(path)
	restricts := func(one *ACL) bool {
		p := one.ownPermission(path, false)
		return len(p.allowed[name])+len(p.denied[name]) > 0
	}
	return restricts(a) || (a.limits != nil && a.anyCeiling(restricts))
}
