package apidoc

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Operation describes one method on one path.
type Operation struct {
	Method, Path         string // the path is relative to the mount
	Summary, Description string
	Page                 *Page
	Permission           Permission

	Variables  []Parameter // of the path
	Parameters []Parameter // in the body of a POST without a file, and otherwise in the query
	Body       Body
	Response   Response
	Errors     []Error
	Example    Example

	source  *routeSource
	pattern *regexp.Regexp
	openAPI *encodedOperation
}

// Body is the form of a request body.
type Body string

// The forms of a body. The zero value is a JSON object with the parameters.
const (
	AnyObject Body = "object" // a JSON object of the client's choice
	Form      Body = "form"   // the parameters as a form
	File      Body = "file"
)

// Error describes a status that an operation answers with for reasons of its own.
type Error struct {
	Status int
	Text   string
}

// Example is a request that succeeds.
type Example struct {
	Path    string // relative to the mount
	Fields  []ExampleField
	Headers []ExampleField
}

// ExampleField is a parameter or header of an example.
type ExampleField struct {
	Name string
	Text string // the value, if it is no list or object
	JSON json.RawMessage
}

// Body returns the fields as a JSON object.
func (e *Example) Body() json.RawMessage {
	members := make([]string, len(e.Fields))
	for i, f := range e.Fields {
		members[i] = fmt.Sprintf("%s:%s", marshal(f.Name), f.JSON)
	}
	return json.RawMessage("{" + strings.Join(members, ",") + "}")
}

// HasBody reports whether the method of the operation sends a body.
func (op *Operation) HasBody() bool { return op.Method == Post || op.Method == Patch }

// route returns the name of the operation in its page.
func (op *Operation) route() string { return op.Method + " " + op.Path }

// where returns the place of the operation in a problem.
func (op *Operation) where() string { return op.Page.Name + ": " + op.route() }

func (p *Page) operation(route string) *Operation {
	for _, op := range p.Operations {
		if op.route() == route {
			return op
		}
	}
	return nil
}

// operation joins a declaration with its entry in a page.
func (b *builder) operation(page *Page, ps *pageSource, rs *routeSource, d declaration) *Operation {
	op := &Operation{
		Method: d.method, Path: d.path, Summary: rs.Summary, Description: strings.TrimSpace(rs.Description),
		Page: page, source: rs, pattern: d.compile(), openAPI: new(encodedOperation),
	}
	if rs.Summary == "" {
		b.problem(op.where(), "the route has no entry with a summary in httpapi/apidoc/pages")
	}
	like := page.operation(rs.Like)
	switch {
	case like != nil && like.Method == op.Method:
		rs.inherit(like.source)
	case like == nil && rs.Like != "":
		b.problem(op.where(), "like: the page has no earlier entry %s", rs.Like)
	}
	if d.schema = cmp.Or(d.schema, b.tables.Schemas[rs.Schema]); d.schema == nil && rs.Schema != "" {
		b.problem(op.where(), "there is no schema %s", rs.Schema)
	}
	op.Body, op.Permission = rs.Body, b.permission(op, d.route)
	b.addParameters(op, ps, like, &d)
	op.Response = b.response(op)
	for _, status := range slices.Sorted(maps.Keys(rs.Errors)) {
		op.Errors = append(op.Errors, Error{status, rs.Errors[status]})
	}
	op.Example = b.example(op)
	return op
}

// inherit copies the parts that rs does not set from the entry that it is like.
func (rs *routeSource) inherit(like *routeSource) {
	rs.Schema, rs.Body, rs.Access = cmp.Or(rs.Schema, like.Schema), cmp.Or(rs.Body, like.Body), cmp.Or(rs.Access,
		like.Access)
	if rs.Response == "" && rs.Data == nil && rs.Plain == nil {
		rs.responseSource = like.responseSource
	}
	if rs.Errors == nil {
		rs.Errors = like.Errors
	}
	if rs.Example == nil {
		rs.Example = like.Example
	}
}

func (b *builder) example(op *Operation) Example {
	e := Example{Path: op.Path}
	for _, v := range op.Variables {
		value, _ := op.source.Example.text(v.Name)
		if value = cmp.Or(value, v.example); value == "" {
			b.problem(op.where(), "the variable %s has no example", v.Name)
		}
		e.Path = strings.Replace(e.Path, "{"+v.Name+"}", value, 1)
	}
	for _, f := range op.source.Example {
		if !strings.Contains(op.Path, "{"+f.key+"}") {
			e.Fields = append(e.Fields, ExampleField{f.key, f.value.Value, appendJSON(nil, f.value)})
		}
	}
	for _, h := range op.source.Headers {
		e.Headers = append(e.Headers, ExampleField{Name: h.key, Text: h.value.Value})
	}
	return e
}
