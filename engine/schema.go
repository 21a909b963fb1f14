package engine

import (
	"fmt"
	"slices"
)

// Schema defines the fields of an object that operators manage, such as a role. The API decodes
// requests by its Kinds and publishes it at sys/grove/schema, from which forms are generated.
type Schema struct {
	Noun     string `json:"noun"` // such as "static role"; the plural adds an s
	Help     string `json:"help"`
	Deletion string `json:"deletion,omitempty"` // the consequences of a deletion
	// Replaces is true if a write resets all fields that it omits.
	Replaces bool `json:"replaces,omitempty"`
	// Echoes is true if the response to a write only repeats the object.
	Echoes bool    `json:"echoes,omitempty"`
	Groups []Group `json:"groups,omitempty"`
	// Selector names the Text field that selects one of Variants.
	Selector string    `json:"selector,omitempty"`
	Variants []Variant `json:"variants,omitempty"`
	Actions  []Action  `json:"actions,omitempty"`
	// Compat holds the fields that exist only for Vault's clients: deprecated names, and settings
	// that are unsupported or have no effect.
	Compat Fields `json:"compat,omitempty"`
}

// Group is a list of related fields.
type Group struct {
	Title string `json:"title"`
	// Advanced is true if most operators leave the fields at their defaults.
	Advanced bool `json:"advanced,omitempty"`
	// Parent names the field that contains the group's fields, if they are not at the top level.
	Parent     string  `json:"parent,omitempty"`
	ParentKind Kind    `json:"parent_kind,omitempty"` // Object or Pairs
	Fields     []Field `json:"fields"`
}

// Field defines one request field.
type Field struct {
	Name    string   `json:"name"`
	Kind    Kind     `json:"kind"`
	Format  Format   `json:"format,omitempty"`
	Help    string   `json:"help"`
	Default string   `json:"default,omitempty"` // the value in a new object that omits the field
	Choices []string `json:"choices,omitempty"`
	// ReadAs is the dotted path of the value in a read, if that is not Name. Reads omit a Secret,
	// so its ReadAs names another value that shows whether the secret is set.
	ReadAs string `json:"read_as,omitempty"`

	Required   bool `json:"required,omitempty"`
	Secret     bool `json:"secret,omitempty"`    // reads never return it
	Removable  bool `json:"removable,omitempty"` // the empty string removes the Secret
	CreateOnly bool `json:"create_only,omitempty"`
	Resets     bool `json:"resets,omitempty"` // a write that omits the field resets it
}

// Format describes the text of a field, or of each element of a list.
type Format string

// The formats.
const (
	Multiline Format = "multiline"
	Duration  Format = "duration"  // reads return seconds
	Masked    Format = "masked"    // reads replace passwords in the text by Mask
	Verbatim  Format = "verbatim"  // white space at the ends is significant
	Clearable Format = "clearable" // the empty text is a value that differs from Default
)

// Mask stands for a password in a read.
const Mask = "*****"

// Variant holds the additional fields for one value of Schema.Selector.
type Variant struct {
	Name   string  `json:"name"`
	Help   string  `json:"help,omitempty"`
	Groups []Group `json:"groups,omitempty"`
}

// Action is a request about an existing object that needs no fields.
type Action struct {
	Title   string `json:"title"`
	Help    string `json:"help"`
	Result  string `json:"result"`  // such as "New secret ID"
	Pattern string `json:"pattern"` // as Path.Pattern; its variable is the object's name
	Write   bool   `json:"write,omitempty"`
}

// Described is implemented by login methods, lease engines and database plugins that state their
// purpose in one sentence.
type Described interface {
	Description() string
}

// Describe returns the description of v, or "" if it has none.
func Describe(v any) string {
	if d, ok := v.(Described); ok {
		return d.Description()
	}
	return ""
}

// Kinds returns the top-level fields of the schema and of all its variants.
func (s *Schema) Kinds() Fields {
	all, groups := s.Compat.With(), slices.Clone(s.Groups)
	for _, v := range s.Variants {
		groups = append(groups, v.Groups...)
	}
	if s.Selector != "" {
		all[s.Selector] = Text
	}
	for _, g := range groups {
		if g.Parent != "" {
			all[g.Parent] = g.ParentKind
		} else {
			all = all.With(g.Kinds())
		}
	}
	return all
}

// GroupsOf returns the groups of a variant, followed by the common ones.
func (s *Schema) GroupsOf(variant string) []Group {
	for _, v := range s.Variants {
		if v.Name == variant {
			return slices.Concat(v.Groups, s.Groups)
		}
	}
	return s.Groups
}

// Kinds returns the fields of the group.
func (g Group) Kinds() Fields {
	all := make(Fields, len(g.Fields))
	for _, f := range g.Fields {
		all[f.Name] = f.Kind
	}
	return all
}

// Only returns the group with only the named fields.
func (g Group) Only(names ...string) Group {
	g.Fields = slices.DeleteFunc(slices.Clone(g.Fields), func(f Field) bool { return !slices.Contains(names, f.Name) })
	return g
}

// Within returns the group as the content of another field.
func (g Group) Within(parent string, kind Kind) Group {
	g.Parent, g.ParentKind = parent, kind
	return g
}

var kindNames = []string{
	Text: "text", Integer: "integer", Boolean: "boolean", Seconds: "seconds", Strings: "strings",
	Array: "array", Pairs: "pairs", Object: "object", SignedSeconds: "signed_seconds", Batch: "batch",
	TextOrObject: "text_or_object",
}

// MarshalText implements encoding.TextMarshaler.
func (k Kind) MarshalText() ([]byte, error) { return []byte(kindNames[k]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *Kind) UnmarshalText(text []byte) error {
	i := slices.Index(kindNames, string(text))
	if i <= 0 {
		return fmt.Errorf("unknown kind of field %q", text)
	}
	*k = Kind(i)
	return nil
}
