package apidoc

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"

	"go.yaml.in/yaml/v3"
)

//go:embed pages/*.yaml
var pageFiles embed.FS

// commonSource is the content of pages/common.yaml.
type commonSource struct {
	Pages      []string `yaml:"pages"` // the names of the other files, in the order of the manual
	Parameters entries  `yaml:"parameters"`
}

// pageSource is the content of a page.
type pageSource struct {
	Title   string `yaml:"title"`
	Summary string `yaml:"summary"`
	Intro   string `yaml:"intro"`
	// Types are the types of mount that the page describes. Its routes are relative to the mount.
	// The page of an engine.MountType omits them.
	Types      []string       `yaml:"types"`
	Parameters entries        `yaml:"parameters"`
	Routes     []routeSource  `yaml:"routes"`
	Objects    []objectSource `yaml:"objects"`
}

// routeSource describes one operation.
type routeSource struct {
	Route       string `yaml:"route"` // GET, LIST, POST, PATCH, DELETE or HEAD, and the path
	Summary     string `yaml:"summary"`
	Description string `yaml:"description"`
	// Like names an earlier entry with the same parameters. If it has the same method, it also
	// supplies the response, the errors and the example.
	Like string `yaml:"like"`

	// Access corrects the access of a route whose handler checks the caller itself.
	Access Access `yaml:"access"`
	// Permission holds sentences about further conditions.
	Permission string `yaml:"permission"`

	Parameters entries `yaml:"parameters"`
	// Schema names the entry of Tables.Schemas from which the route takes its fields.
	Schema string `yaml:"schema"`
	Body   Body   `yaml:"body"`

	responseSource `yaml:",inline"`
	Errors         map[int]string `yaml:"errors"`

	// Example holds parameters and path variables, and Headers the further headers of the example.
	Example entries `yaml:"example"`
	Headers entries `yaml:"headers"`
}

// responseSource describes a successful response. The zero value is an empty response, or the list
// of keys for LIST.
type responseSource struct {
	Response string  `yaml:"response"` // further sentences
	Status   int     `yaml:"status"`
	Data     entries `yaml:"data"`  // the fields of data in the envelope
	Plain    entries `yaml:"plain"` // the fields of a response without the envelope
	// Echo adds the parameters of the path's POST to Data, except secrets and those in Omit.
	Echo bool     `yaml:"echo"`
	Omit []string `yaml:"omit"`
	// Issues names the part of the envelope with the result: auth, lease or wrap_info.
	Issues     string   `yaml:"issues"`
	Content    []string `yaml:"content"` // the media types other than JSON
	MayBeEmpty bool     `yaml:"may_be_empty"`
	AnyStatus  bool     `yaml:"any_status"` // the body is the same for every status
}

// objectSource describes a JSON object that several responses contain.
type objectSource struct {
	Name    string  `yaml:"name"`
	Summary string  `yaml:"summary"`
	Fields  entries `yaml:"fields"`
}

// readSource decodes a file of pages/. An unknown key is an error.
func readSource[T commonSource | pageSource](files fs.FS, name string) (*T, error) {
	text, err := fs.ReadFile(files, "pages/"+name+".yaml")
	if err != nil {
		return nil, err
	}
	return parseSource[T](name, text)
}

func parseSource[T commonSource | pageSource](name string, text []byte) (*T, error) {
	source, d := new(T), yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(source); err != nil {
		return nil, fmt.Errorf("page %s: %w", name, err)
	}
	return source, nil
}

// entries is a YAML mapping that keeps its order.
type entries []entry

type entry struct {
	key   string
	value *yaml.Node
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (es *entries) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: want a mapping", n.Line)
	}
	*es = entries{}
	for i := 0; i < len(n.Content); i += 2 {
		*es = append(*es, entry{n.Content[i].Value, n.Content[i+1]})
	}
	return nil
}

// text returns the value of a key.
func (es entries) text(key string) (string, bool) {
	for _, e := range es {
		if e.key == key {
			return e.value.Value, true
		}
	}
	return "", false
}

// appendJSON appends a YAML value as JSON, with its keys in their order.
func appendJSON(b []byte, n *yaml.Node) []byte {
	switch {
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str":
		return append(b, marshal(n.Value)...)
	case n.Kind == yaml.ScalarNode:
		return append(b, n.Value...)
	}
	brackets, separators := "[]", ",,"
	if n.Kind == yaml.MappingNode {
		brackets, separators = "{}", ",:"
	}
	b = append(b, brackets[0])
	for i, child := range n.Content {
		if i > 0 {
			b = append(b, separators[i%2])
		}
		b = appendJSON(b, child)
	}
	return append(b, brackets[1])
}

// marshal encodes a value of this package, which cannot fail. It leaves angle brackets readable.
func marshal(v any) json.RawMessage {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSpace(b.Bytes())
}

// splitAttributes splits "(a; b) Text." into its attributes and its text.
func splitAttributes(text string) (attributes []string, rest string) {
	inside, ok := strings.CutPrefix(text, "(")
	if !ok {
		return nil, text
	}
	inside, rest, _ = strings.Cut(inside, ")")
	return strings.Split(inside, "; "), strings.TrimSpace(rest)
}
