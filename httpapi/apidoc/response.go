package apidoc

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// Response describes the successful response of an operation.
type Response struct {
	Status int
	Text   string // further sentences
	// Fields are those of data in the envelope, or those of the body if Plain is true.
	Fields []Field
	Plain  bool
	// Issues is "auth", "lease" or "wrap_info" if the envelope contains a token or a lease.
	Issues     string
	Content    []string // the media types other than JSON
	MayBeEmpty bool     // the status can also be 204
	AnyStatus  bool     // the body is the same for every status
	// Echo is the write whose parameters the response repeats, and Omitted are the exceptions.
	Echo    *Operation
	Omitted []string
}

// Object is a JSON object that several responses contain.
type Object struct {
	Name, Page, Summary string
	Fields              []Field
}

// The names of fields that stand for several.
const (
	OtherFields    = "*" // all names that no other field has
	IncludedFields = "+" // the fields of an object
)

// Field describes a field of a response.
type Field struct {
	Name     string
	Type     Type
	Text     string // Markdown
	Optional bool
	Echoed   bool // it repeats a parameter of Response.Echo
}

// Type is the type of a field.
type Type struct {
	Name     string // of a simple type or an object, or "list" or "map"
	Of       *Type  // the elements of a list or map
	Nullable bool
}

// parseType parses a type such as "list of string or null".
func parseType(text string) (t Type) {
	text, t.Nullable = strings.CutSuffix(text, " or null")
	name, elements, ok := strings.Cut(text, " of ")
	if t.Name = name; ok {
		t.Of = new(parseType(elements))
	}
	return t
}

// Innermost returns the name of the type without its lists and maps.
func (t Type) Innermost() string {
	if t.Of != nil {
		return t.Of.Innermost()
	}
	return t.Name
}

// String returns the type as parseType reads it.
func (t Type) String() string {
	text := t.Name
	if t.Of != nil {
		text += " of " + t.Of.String()
	}
	if t.Nullable {
		text += " or null"
	}
	return text
}

func (b *builder) fields(where string, source entries) (fields []Field) {
	for _, e := range source {
		attributes, text := splitAttributes(e.value.Value)
		if e.key == IncludedFields {
			fields = append(fields, Field{Name: e.key, Type: Type{Name: text}})
			continue
		}
		f := Field{Name: e.key, Text: text, Optional: len(attributes) == 2 && attributes[1] == "optional"}
		if text == "" || len(attributes) != 1 && !f.Optional {
			b.problem(where, "the field %s needs the form (TYPE) Text or (TYPE; optional) Text", e.key)
			continue
		}
		f.Type = parseType(attributes[0])
		fields = append(fields, f)
	}
	return fields
}

func (b *builder) response(op *Operation) Response {
	s := &op.source.responseSource
	r := Response{
		Text: s.Response, Fields: b.fields(op.where(), slices.Concat(s.Data, s.Plain)), Plain: s.Plain != nil,
		Issues: s.Issues, Content: s.Content, MayBeEmpty: s.MayBeEmpty, AnyStatus: s.AnyStatus,
	}
	switch {
	case s.Echo:
		b.addEcho(op, &r)
	case op.Method == List && s.Data == nil:
		r.Fields = []Field{{Name: "keys", Type: parseType("list of string"), Text: "The names."}}
	case op.Summary == "":
		r.Fields, r.MayBeEmpty = []Field{{
			Name: OtherFields, Type: Type{Name: "any"}, Text: "The fields are not documented.",
		}}, true
	}
	r.Status = http.StatusOK
	if r.Fields == nil && !r.Plain && r.Issues == "" && r.Content == nil {
		r.Status = http.StatusNoContent
	}
	r.Status = cmp.Or(s.Status, r.Status)
	return r
}

// echoedTypes maps the type of a parameter to its type in a read.
var echoedTypes = map[ParameterType]string{
	StringParameter: "string", IntegerParameter: "integer", BooleanParameter: "boolean", DurationParameter: "seconds",
	ListParameter: "list of string or null", ArrayParameter: "list of string or null",
	MapParameter: "map of string or null", ObjectParameter: "object or null",
}

// addEcho adds the parameters of the path's write to the fields of its read.
func (b *builder) addEcho(op *Operation, r *Response) {
	if r.Echo = op.Page.operation(Post + " " + op.Path); r.Echo == nil {
		b.problem(op.where(), "echo: the page has no earlier POST of the path")
		return
	}
	for _, p := range r.Echo.Parameters {
		switch {
		case p.Parent != "" || p.Variant != "" ||
			slices.ContainsFunc(r.Fields, func(f Field) bool { return f.Name == p.Name }):
		case p.secret || p.readAs != "" || slices.Contains(op.source.Omit, p.Name):
			r.Omitted = append(r.Omitted, p.Name)
		default:
			r.Fields = append(r.Fields, Field{
				Name: p.Name, Type: parseType(echoedTypes[p.Type]), Text: p.Meaning(), Echoed: true,
				Optional: p.Compat || p.Name == engine.BindCertificateField || p.Name == "allow_unverified_cnf",
			})
		}
	}
}

// Expand replaces the included objects by their fields. A later field replaces one of its name.
func (c *Catalog) Expand(fields []Field) (all []Field) {
	for _, f := range fields {
		if o := c.Objects[f.Type.Name]; f.Name == IncludedFields && o != nil {
			all = append(all, c.Expand(o.Fields)...)
		} else {
			all = append(slices.DeleteFunc(all, func(g Field) bool { return g.Name == f.Name }), f)
		}
	}
	return all
}

// checkTypes reports the fields whose type is unknown.
func (b *builder) checkTypes() {
	check := func(where string, fields []Field) {
		for _, f := range fields {
			name := f.Type.Innermost()
			if _, simple := simpleSchemas[name]; !simple && b.Objects[name] == nil {
				b.problem(where, "the field %s has the unknown type %q", f.Name, f.Type)
			}
		}
	}
	for _, page := range b.Pages {
		for _, o := range page.Objects {
			check(page.Name+": "+o.Name, o.Fields)
		}
		for _, op := range page.Operations {
			check(op.where(), op.Response.Fields)
		}
	}
}

// Sentences describes the response in Markdown, except for its fields. link renders the name of an
// object.
func (r *Response) Sentences(link func(object string) string) string {
	var text string
	switch {
	case r.Issues == "lease":
		text = "The envelope describes the lease in `lease_id`, `lease_duration` and `renewable`."
	case r.Issues != "":
		text = "The envelope contains the token in " + link(r.Issues) + "."
	case r.Status == http.StatusNoContent:
		text = "The status is 204, without a body."
	case r.Echo != nil:
		text = "`data` has the parameters of the `POST` on this path"
		if len(r.Omitted) > 0 {
			text += ", except `" + strings.Join(r.Omitted, "`, `") + "`"
		}
		text += "."
	}
	return joinSentences(text, r.Text)
}
