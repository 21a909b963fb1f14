package selfinit

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/field"
)

// Plan holds the initialize blocks in the order of the configuration. Its values have the types of
// encoding/json, and each may be a source: an object with the key eval_source.
type Plan []Block

// Block is `initialize "NAME"`.
type Block struct {
	Name     string
	When     any // nil means true
	Requests []Request
}

// Request is `request "NAME"`.
type Request struct {
	Name   string
	Fields map[string]any
}

// requestID identifies a request in a plan.
type requestID struct{ block, request string }

func (id requestID) String() string {
	return fmt.Sprintf("initialize %q, request %q", id.block, id.request)
}

var (
	validName     = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_-]*$`)
	requestFields = []string{"operation", "path", "data", "token", "headers", "when", "allow_failure"}
	methods       = map[string]string{
		"create": http.MethodPost, "update": http.MethodPost, "patch": http.MethodPatch,
		"read": http.MethodGet, "list": "LIST", "delete": http.MethodDelete,
	}
	errInvalidName = errors.New("want a unique name of letters, digits, _ and - that starts with a letter or _")
)

// Validate checks all that does not depend on the environment, on files or on responses.
func (p Plan) Validate() error {
	blocks, earlier := map[string]bool{}, map[requestID]bool{}
	checkSources := func(v any) error {
		_, err := replaceSources(v, func(s *source) (any, error) { return nil, s.validate(earlier) })
		return err
	}
	for _, b := range p {
		if !validName.MatchString(b.Name) || blocks[b.Name] {
			return fmt.Errorf("initialize %q: %w", b.Name, errInvalidName)
		}
		blocks[b.Name] = true
		if err := checkSources(b.When); err != nil {
			return fmt.Errorf("initialize %q: when: %w", b.Name, err)
		}
		for _, r := range b.Requests {
			id := requestID{b.Name, r.Name}
			if !validName.MatchString(r.Name) || earlier[id] {
				return fmt.Errorf("%s: %w", id, errInvalidName)
			}
			if err := errors.Join(r.validateFields(), checkSources(r.Fields)); err != nil {
				return fmt.Errorf("%s: %w", id, err)
			}
			earlier[id] = true
		}
	}
	return nil
}

// IgnoredRestrictions returns a warning for each field by which a request asks for a restriction that
// Grove lacks. A founder stops at such a request, but earlier releases have sent it without the restriction.
// It evaluates no sources. A diagnosis finds the restrictions of policies in the stored ones.
func (p Plan) IgnoredRestrictions() (warnings []string) {
	for _, b := range p {
		for _, r := range b.Requests {
			data := r.Fields["data"]
			if list, _ := data.([]any); len(list) == 1 {
				data = list[0]
			}
			fields, _ := data.(map[string]any)
			for _, name := range field.Unenforceable(fields) {
				warnings = append(warnings, fmt.Sprintf("%s: Grove cannot enforce %s", requestID{b.Name, r.Name}, name))
			}
		}
	}
	return warnings
}

func (r *Request) validateFields() error {
	for _, name := range slices.Sorted(maps.Keys(r.Fields)) {
		if !slices.Contains(requestFields, name) {
			return fmt.Errorf("unknown option %q: want %s", name, strings.Join(requestFields, ", "))
		}
	}
	if r.Fields["operation"] == nil || r.Fields["path"] == nil {
		return errors.New("operation and path are needed")
	}
	if operation, isLiteral := r.Fields["operation"].(string); isLiteral {
		_, err := methodOf(operation)
		return err
	}
	return nil
}

func methodOf(operation string) (string, error) {
	method, ok := methods[operation]
	if !ok {
		return "", fmt.Errorf("operation %q: want create, read, update, patch, delete or list", operation)
	}
	return method, nil
}
