package apidoc

import (
	"encoding/json"
	"slices"
	"strconv"
)

// jsonSchema is a schema object of OpenAPI 3.0.
type jsonSchema struct {
	Ref         string                 `json:"$ref,omitempty"`
	Type        string                 `json:"type,omitempty"`
	Format      string                 `json:"format,omitempty"`
	Pattern     string                 `json:"pattern,omitempty"`
	Description string                 `json:"description,omitempty"`
	Nullable    bool                   `json:"nullable,omitempty"`
	Deprecated  bool                   `json:"deprecated,omitempty"`
	Default     json.RawMessage        `json:"default,omitempty"`
	Enum        []string               `json:"enum,omitempty"`
	Items       *jsonSchema            `json:"items,omitempty"`
	Properties  map[string]*jsonSchema `json:"properties,omitempty"`
	Required    []string               `json:"required,omitempty"`
	Additional  *jsonSchema            `json:"additionalProperties,omitempty"`
	AllOf       []*jsonSchema          `json:"allOf,omitempty"`
	AnyOf       []*jsonSchema          `json:"anyOf,omitempty"`
}

var (
	anySchema    = jsonSchema{Nullable: true}
	stringSchema = jsonSchema{Type: "string"}
	objectSchema = jsonSchema{Type: "object", Additional: &anySchema}
)

var simpleSchemas = map[string]jsonSchema{
	"string": stringSchema, "integer": {Type: "integer", Format: "int64"}, "number": {Type: "number"},
	"boolean": {Type: "boolean"},
	"seconds": {Type: "integer", Format: "int64"}, "time": {Type: "string", Format: "date-time"},
	"object": objectSchema, "any": anySchema,
}

var parameterSchemas = map[ParameterType]jsonSchema{
	StringParameter: stringSchema, IntegerParameter: simpleSchemas["integer"],
	BooleanParameter:  simpleSchemas["boolean"],
	NumberParameter:   simpleSchemas["number"],
	DurationParameter: {Type: "string", Format: "duration"},
	ListParameter:     {Type: "array", Items: &stringSchema}, ArrayParameter: {Type: "array", Items: &stringSchema},
	MapParameter: {Type: "object", Additional: &stringSchema}, ObjectParameter: objectSchema,
	ObjectsParameter: {Type: "array", Items: &objectSchema},
}

// schemaBuilder converts types to schemas, and collects the objects that these refer to.
type schemaBuilder struct {
	catalog *Catalog
	objects map[string]*jsonSchema
}

// ref returns a reference to an object.
func (b *schemaBuilder) ref(name string) *jsonSchema {
	if o := b.catalog.Objects[name]; o != nil && b.objects[name] == nil {
		b.objects[name] = new(jsonSchema) // ends a recursion
		*b.objects[name] = *b.ofFields(o.Fields)
		b.objects[name].Description = withoutLinks(o.Summary)
	}
	return &jsonSchema{Ref: "#/components/schemas/" + name}
}

func (b *schemaBuilder) ofType(t Type) *jsonSchema {
	s, simple := simpleSchemas[t.Name]
	switch {
	case t.Name == "list":
		s = jsonSchema{Type: "array", Items: b.ofType(*t.Of)}
	case t.Name == "map":
		s = jsonSchema{Type: "object", Additional: b.ofType(*t.Of)}
	case !simple: // OpenAPI 3.0 ignores the siblings of a reference
		s = jsonSchema{Type: "object", AllOf: []*jsonSchema{b.ref(t.Name)}}
	}
	s.Nullable = s.Nullable || t.Nullable
	return &s
}

func (b *schemaBuilder) ofFields(fields []Field) *jsonSchema {
	s := &jsonSchema{Type: "object", Properties: map[string]*jsonSchema{}}
	for _, f := range b.catalog.Expand(fields) {
		property := b.ofType(f.Type)
		property.Description = withoutLinks(f.Text)
		if f.Name == OtherFields {
			s.Additional = property
			continue
		}
		if s.Properties[f.Name] = property; !f.Optional {
			s.Required = append(s.Required, f.Name)
		}
	}
	return s
}

// ofResponse returns the schema of a JSON body. data is null in a wrapped response.
func (b *schemaBuilder) ofResponse(r *Response) *jsonSchema {
	switch {
	case r.Plain:
		return b.ofFields(r.Fields)
	case r.Fields == nil:
		return b.ref("envelope")
	}
	data := b.ofFields(r.Fields)
	data.Nullable = true
	return &jsonSchema{AllOf: []*jsonSchema{
		b.ref("envelope"), {Type: "object", Properties: map[string]*jsonSchema{"data": data}, Additional: &anySchema},
	}}
}

// schema returns the schema of a parameter's value.
func (p *Parameter) schema() *jsonSchema {
	s := parameterSchemas[p.Type]
	s.Deprecated = p.Compat
	if p.pattern != "" {
		s.Pattern = "^(?:" + p.pattern + ")$"
	}
	_, notInteger := strconv.Atoi(p.Default)
	switch {
	case p.Default == "":
	case s.Type == "string":
		s.Default = marshal(p.Default)
	case s.Type == "boolean", s.Type == "integer" && notInteger == nil:
		s.Default = json.RawMessage(p.Default)
	}
	return &s
}

// bodySchema returns the schema of a body with the parameters. A parameter of several variants has
// the texts of all. None is required that an update may omit.
func bodySchema(op *Operation) *jsonSchema {
	body := &jsonSchema{Type: "object", Properties: map[string]*jsonSchema{}}
	updates := slices.ContainsFunc(op.Page.Operations, func(read *Operation) bool { return read.Response.Echo == op })
	for _, p := range op.Parameters {
		parent, text := body, withoutLinks(p.Meaning())
		if p.Parent != "" {
			parent = body.Properties[p.Parent]
		}
		if p.Variant != "" {
			text = "With " + p.Selector + " " + p.Variant + ": " + text
		}
		if parent.Properties == nil {
			parent.Properties = map[string]*jsonSchema{}
		}
		if parent.Properties[p.Name] == nil {
			parent.Properties[p.Name] = p.schema()
		}
		parent.Properties[p.Name].Description = joinSentences(parent.Properties[p.Name].Description, text)
		if p.Required && p.Variant == "" && !updates {
			parent.Required = append(parent.Required, p.Name)
		}
	}
	return body
}
