package apidoc

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// Parameter describes a field of a request, or a variable of its path.
type Parameter struct {
	Name string
	// Parent names the parameter that contains this one, if it is not at the top level.
	Parent string
	// Selector and Variant, if set, are the parameter and its value with which this one applies.
	Selector, Variant string
	Type              ParameterType
	Text              string // Markdown
	Default           string
	Choices           []string
	Required          bool
	// Compat is true for a deprecated name, and for a setting that is unsupported or has no effect.
	Compat bool

	secret, direct bool
	readAs         string
	example        string
	pattern        string // of a variable
}

// FullName returns the name with that of its parent.
func (p *Parameter) FullName() string { return strings.TrimPrefix(p.Parent+"."+p.Name, ".") }

// key returns the name by which a page refers to the parameter, such as "file.options.mode".
func (p *Parameter) key() string { return strings.TrimPrefix(p.Variant+"."+p.FullName(), ".") }

// Meaning returns the text with the allowed values.
func (p *Parameter) Meaning() string {
	if len(p.Choices) == 0 {
		return p.Text
	}
	last := len(p.Choices) - 1
	return p.Text + " The values are `" + strings.Join(p.Choices[:last], "`, `") + "` and `" + p.Choices[last] + "`."
}

// ParameterType is the name of a type of parameter in the manual.
type ParameterType string

// The types of parameters.
const (
	StringParameter   ParameterType = "string"
	IntegerParameter  ParameterType = "integer"
	NumberParameter   ParameterType = "number"
	BooleanParameter  ParameterType = "boolean"
	DurationParameter ParameterType = "duration"
	ListParameter     ParameterType = "list"
	ArrayParameter    ParameterType = "array"
	MapParameter      ParameterType = "map"
	ObjectParameter   ParameterType = "object"
	ObjectsParameter  ParameterType = "objects"
)

var parameterTypes = map[engine.Kind]ParameterType{
	engine.Text: StringParameter, engine.Integer: IntegerParameter, engine.Boolean: BooleanParameter,
	engine.Seconds: DurationParameter, engine.SignedSeconds: DurationParameter, engine.Strings: ListParameter,
	engine.Array: ArrayParameter, engine.Pairs: MapParameter, engine.Object: ObjectParameter,
	engine.Batch: ObjectsParameter, engine.TextOrObject: StringParameter,
}

// addParameters describes the variables and fields that d declares.
func (b *builder) addParameters(op *Operation, ps *pageSource, like *Operation, d *declaration) {
	for _, v := range d.variables {
		p := Parameter{Name: v.name, Type: StringParameter, Required: true, pattern: v.pattern}
		b.describe(op, ps, like, &p)
		op.Variables = append(op.Variables, p)
	}
	for _, p := range declaredParameters(op.source, like, d) {
		_, stated := op.source.Parameters.text(p.FullName())
		ignored := d.sharesWithPost(cmp.Or(p.Parent, p.Name)) && !stated
		if ignored || p.Parent == "" && strings.Contains(d.path, "{"+p.Name+"}") {
			continue
		}
		b.describe(op, ps, like, &p)
		op.Parameters = append(op.Parameters, p)
	}
	slices.SortStableFunc(op.Parameters, func(x, y Parameter) int { return cmp.Compare(x.rank(), y.rank()) })
	for _, e := range op.source.Parameters {
		if op.parameter(e.key) == nil {
			b.problem(op.where(), "the route has no parameter %s", e.key)
		}
	}
}

// rank puts the parameters of variants after the common ones, and those for compatibility last.
func (p *Parameter) rank() int {
	switch {
	case p.Compat:
		return 2
	case p.Variant != "":
		return 1
	}
	return 0
}

// parameter returns the parameter or variable with a key, or nil. op may be nil.
func (op *Operation) parameter(name string) *Parameter {
	if op == nil {
		return nil
	}
	for _, list := range [][]Parameter{op.Variables, op.Parameters} {
		if i := slices.IndexFunc(list, func(p Parameter) bool { return p.key() == name }); i >= 0 {
			return &list[i]
		}
	}
	return nil
}

// declaredParameters returns the fields of d in the order of its schema, or else of its entry.
func declaredParameters(rs *routeSource, like *Operation, d *declaration) (all []Parameter) {
	if d.schema != nil {
		all = slices.DeleteFunc(schemaParameters(d.schema), func(p Parameter) bool {
			return d.fields[cmp.Or(p.Parent, p.Name)] == 0
		})
	}
	add := func(p Parameter) {
		if !slices.ContainsFunc(all, func(q Parameter) bool { return q.FullName() == p.FullName() }) {
			all = append(all, p)
		}
	}
	var names []string
	for _, e := range rs.Parameters {
		names = append(names, e.key)
	}
	if like != nil {
		for _, p := range like.Parameters {
			names = append(names, p.Name)
		}
	}
	for _, name := range append(names, slices.Sorted(maps.Keys(d.fields))...) {
		text, _ := rs.Parameters.text(name)
		attributes, _ := splitAttributes(text)
		if kind := d.fields[name]; kind != 0 {
			add(Parameter{
				Name: name, Type: parameterTypes[kind], Compat: d.schema != nil && d.schema.Compat[name] != 0,
			})
		} else if slices.Contains(attributes, "direct") {
			add(Parameter{Name: name, direct: true})
		}
	}
	return all
}

// schemaParameters returns the selector and the fields of all groups and variants.
func schemaParameters(s *engine.Schema) (all []Parameter) {
	if s.Selector != "" {
		selector := Parameter{Name: s.Selector, Type: StringParameter, Required: true}
		for _, v := range s.Variants {
			selector.Choices = append(selector.Choices, v.Name)
		}
		all = append(all, selector)
	}
	for _, v := range append([]engine.Variant{{Groups: s.Groups}}, s.Variants...) {
		for _, g := range v.Groups {
			if g.Parent != "" && !slices.ContainsFunc(all, func(p Parameter) bool { return p.FullName() == g.Parent }) {
				all = append(all, Parameter{Name: g.Parent, Type: parameterTypes[g.ParentKind]})
			}
			for _, f := range g.Fields {
				p := Parameter{
					Name: f.Name, Parent: g.Parent, Selector: s.Selector, Variant: v.Name, Type: parameterTypes[f.Kind],
					Text:    plainToMarkdown(f.Help),
					Default: f.Default, Choices: f.Choices, Required: f.Required, secret: f.Secret, readAs: f.ReadAs,
				}
				if f.Format == engine.Duration {
					p.Type = DurationParameter
				}
				all = append(all, p)
			}
		}
	}
	return all
}

// describe fills in the text and the attributes of p.
func (b *builder) describe(op *Operation, ps *pageSource, like *Operation, p *Parameter) {
	name := p.key()
	shared := func(page string, parameters entries) string {
		text, ok := parameters.text(name)
		if ok {
			b.texts[sharedText{page, name}] = true
		}
		return text
	}
	text, stated := op.source.Parameters.text(name)
	if same := like.parameter(name); !stated && same != nil && same.pattern == p.pattern {
		*p = *same
		return
	}
	if !stated {
		text = shared(op.Page.Name, ps.Parameters)
	}
	if text == "" && (p.Text == "" || strings.HasPrefix(name, "token_")) {
		text = shared("common", b.common.Parameters)
	}
	attributes, text := splitAttributes(text)
	for _, a := range attributes {
		if !p.setAttribute(a) {
			b.problem(op.where(), "the parameter %s cannot have the attribute %q", name, a)
		}
	}
	if p.Text = cmp.Or(text, p.Text); p.Text == "" || p.Type == "" {
		b.problem(op.where(), "the parameter %s is not described", name)
	}
}

func (p *Parameter) setAttribute(attribute string) (ok bool) {
	switch key, value, _ := strings.Cut(attribute, " "); key {
	case "required":
		p.Required = true
	case "compat":
		p.Compat = true
	case "secret":
		p.secret = true
	case "default":
		p.Default = value
	case "example":
		p.example = value
	case "direct":
		return p.direct
	case "type":
		ok = (p.Type == "" || p.Type == StringParameter) && parameterSchemas[ParameterType(value)].Type != ""
		p.Type = ParameterType(value)
		return ok
	default:
		return false
	}
	return true
}
