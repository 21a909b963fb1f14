// Package openapitest checks requests and responses against the OpenAPI document of a server.
//
// The check is stricter than the document: an object must not have a field that its schema omits.
// The published document allows such fields, so that generated clients survive new ones.
package openapitest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"regexp"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// Spec is a valid OpenAPI document. It is safe for concurrent use.
type Spec struct {
	*openapi3.T
	paths []pathPattern
}

// pathPattern matches the paths of a path item. kin-openapi's routers cannot, because some
// variables span several segments.
type pathPattern struct {
	*regexp.Regexp
	item    *openapi3.PathItem
	literal int // the length of the path without its variables
}

// ErrNoOperation reports a successful request that the document does not describe.
var ErrNoOperation = errors.New("the OpenAPI document has no such operation")

// Load parses and validates a document, with its examples and defaults.
func Load(document []byte) (*Spec, error) {
	doc := &openapi3.T{} // the loader would read JSON as YAML, which takes seconds
	err := json.Unmarshal(document, doc)
	if err == nil {
		err = openapi3.NewLoader().ResolveRefsIn(doc, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("loading the OpenAPI document: %w", err)
	}
	s := &Spec{T: doc}
	for path, item := range doc.Paths.Map() {
		s.paths = append(s.paths, compile(path, item))
		for _, op := range item.Operations() {
			closeOperation(op)
		}
	}
	if err := doc.Validate(context.Background()); err != nil {
		return nil, fmt.Errorf("validating the OpenAPI document: %w", err)
	}
	return s, nil
}

func compile(path string, item *openapi3.PathItem) pathPattern {
	path = strings.TrimSuffix(path, "/")
	text, literal := regexp.QuoteMeta(path), len(path)
	for _, p := range item.Parameters {
		variable, pattern := "{"+p.Value.Name+"}", strings.Trim(p.Value.Schema.Value.Pattern, "^$")
		text, literal = strings.Replace(text, regexp.QuoteMeta(variable), pattern, 1), literal-len(variable)
	}
	return pathPattern{regexp.MustCompile("^" + text + "/?$"), item, literal}
}

func closeOperation(op *openapi3.Operation) {
	var contents []openapi3.Content
	if op.RequestBody != nil {
		contents = append(contents, op.RequestBody.Value.Content)
	}
	for _, r := range op.Responses.Map() {
		contents = append(contents, r.Value.Content)
	}
	for _, content := range contents {
		for _, media := range content {
			closeObjects(media.Schema)
		}
	}
}

// closeObjects forbids further fields in all objects that list theirs and do not allow others.
func closeObjects(refs ...*openapi3.SchemaRef) {
	for _, ref := range refs {
		if ref == nil || ref.Value.AdditionalProperties.Has != nil {
			continue
		}
		s := ref.Value
		if len(s.Properties) > 0 && s.AdditionalProperties.Schema == nil {
			s.AdditionalProperties.Has = new(false)
		}
		for _, property := range s.Properties {
			closeObjects(property)
		}
		closeObjects(s.Items, s.AdditionalProperties.Schema)
		closeObjects(s.AllOf...)
		closeObjects(s.AnyOf...)
	}
}

// operation returns the operation that describes a request, or nil.
func (s *Spec) operation(r *http.Request) (found *openapi3.Operation) {
	method, path := r.Method, strings.TrimPrefix(r.URL.Path, "/v1")
	isList := method == "LIST" || method == http.MethodGet && isTrue(r.URL.Query().Get("list"))
	switch {
	case isList:
		method, path = http.MethodGet, strings.TrimSuffix(path, "/")+"/"
	case method == http.MethodPut:
		method = http.MethodPost
	}
	best := -1
	for _, p := range s.paths {
		op := p.item.GetOperation(method)
		if op != nil && p.literal > best && (op.Parameters.GetByInAndName("query", "list") != nil) == isList &&
			p.MatchString(path) {
			best, found = p.literal, op
		}
	}
	return found
}

func isTrue(text string) bool {
	return text == "1" || strings.EqualFold(text, "t") || strings.EqualFold(text, "true")
}

// Check validates the response to a request. A request without an operation must have failed.
func (s *Spec) Check(r *http.Request, status int, contentType string, body []byte) error {
	op := s.operation(r)
	switch {
	case op == nil && status < http.StatusBadRequest:
		return ErrNoOperation
	case op == nil:
		return validate(s.Components.Schemas["error"], body)
	}
	response := op.Responses.Status(status)
	if response == nil {
		response = op.Responses.Default() // an unexpected success does not match its error schema
	}
	if len(body) == 0 && (response.Value.Content == nil || r.Method == http.MethodHead) {
		return nil
	}
	mediaType, _, _ := mime.ParseMediaType(contentType)
	media := response.Value.Content[mediaType]
	switch {
	case media == nil:
		return fmt.Errorf("%s has no content type %q with status %d", op.OperationID, contentType, status)
	case media.Schema == nil:
		return nil
	}
	return validate(media.Schema, body)
}

func validate(schema *openapi3.SchemaRef, body []byte) error {
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return fmt.Errorf("the body is not JSON: %w", err)
	}
	brief := openapi3.SetSchemaErrorMessageCustomizer(func(e *openapi3.SchemaError) string {
		if e.Origin != nil {
			return e.Origin.Error()
		}
		return fmt.Sprintf("at /%s: %s", strings.Join(e.JSONPointer(), "/"), e.Reason)
	})
	return schema.Value.VisitJSON(value, openapi3.MultiErrors(), brief)
}
