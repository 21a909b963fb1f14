// Package form turns a schema of the API into the inputs of an HTML form, and a submitted form into
// the body of a write. It knows no field by name.
//
// Contract: a form carries the values that it first showed, and the body has only the fields that
// the user changed. So an untouched form writes nothing, and a change that another operator made to
// a different field survives. The API resets some fields when a write omits them, so the body
// repeats their stored values. An input never holds a secret.
package form

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// Form holds the inputs for one object.
type Form struct {
	Sections []Section
	inputs   []*Input
	stored   map[string]any // nil for a new object
}

// Section holds the inputs for one group of the schema.
type Section struct {
	Title    string
	Advanced bool
	Inputs   []*Input
}

// Open reports whether the section has an error or a value other than the default.
func (s Section) Open() bool {
	return slices.ContainsFunc(s.Inputs, func(in *Input) bool {
		return in.Error != "" || in.Changed || in.Text() != "" && in.Text() != in.Field.Default
	})
}

// New returns the form for a variant of a schema. stored is the data of a read, with numbers as
// json.Number, or nil for a new object.
func New(schema *engine.Schema, variant string, stored map[string]any) *Form {
	f := &Form{stored: stored}
	for _, g := range schema.GroupsOf(variant) {
		section := Section{Title: g.Title, Advanced: g.Advanced}
		for _, field := range g.Fields {
			field.Resets = field.Resets || schema.Replaces
			if in := newInput(field, g.Parent, stored); !in.ReadOnly || in.Text() != "" {
				section.Inputs = append(section.Inputs, in)
			}
		}
		f.Sections, f.inputs = append(f.Sections, section), append(f.inputs, section.Inputs...)
	}
	return f
}

// Inputs returns the inputs of all sections.
func (f *Form) Inputs() []*Input { return f.inputs }

// Input returns the input with a key, or nil.
func (f *Form) Input(key string) *Input {
	if i := slices.IndexFunc(f.inputs, func(in *Input) bool { return in.Key == key }); i >= 0 {
		return f.inputs[i]
	}
	return nil
}

// SetTitles replaces the labels of the inputs with the given keys.
func (f *Form) SetTitles(titles map[string]string) {
	for _, in := range f.inputs {
		in.Title = titles[in.Key]
	}
}

// Prefill enters the values of another object, as if the user had typed them.
func (f *Form) Prefill(other map[string]any) {
	for _, in := range f.inputs {
		in.Texts = format(&in.Field, in.find(other))
	}
}

// SetReadOnly disables all inputs.
func (f *Form) SetReadOnly() {
	for _, in := range f.inputs {
		in.ReadOnly = true
	}
}

// Submit enters the posted values and returns the body of the write. The body is empty if nothing
// has changed. It must not be sent if Invalid returns an input.
func (f *Form) Submit(posted url.Values) map[string]any {
	body := map[string]any{}
	for _, in := range f.inputs {
		if value := in.submit(posted); in.Changed {
			in.put(body, value)
		}
	}
	if len(body) > 0 {
		f.repeat(body, false)
	}
	return body
}

// RepeatAll adds the stored values of all unchanged inputs to the result of Submit. It is for routes
// at which only some writes reset the fields that they omit.
func (f *Form) RepeatAll(body map[string]any) { f.repeat(body, true) }

func (f *Form) repeat(body map[string]any, all bool) {
	for _, in := range f.inputs {
		switch value := in.find(f.stored); {
		case in.Changed || !in.Field.Resets && !all || value == nil:
		case in.MustRepeat:
			in.Error = "Saving replaces all settings. Enter this value again, or remove it."
		case !in.Field.Secret:
			in.put(body, value)
		}
	}
}

// Invalid returns the inputs that have an error.
func (f *Form) Invalid() []*Input {
	return slices.DeleteFunc(slices.Clone(f.inputs), func(in *Input) bool { return in.Error == "" })
}

// AttachError puts a refusal of the API beside the first input that it mentions. Changed inputs
// take precedence, because the others have been accepted before. The result is false if the message
// mentions no editable input.
func (f *Form) AttachError(message string) bool {
	var best *Input
	first := 0
	for _, in := range f.inputs {
		at := in.mentionIn(message)
		if at < 0 || in.ReadOnly {
			continue
		}
		if !in.Changed {
			at += len(message)
		}
		if best == nil || at < first {
			best, first = in, at
		}
	}
	if best != nil {
		best.Error = message
	}
	return best != nil
}

// mentionIn returns the offset at which a message mentions the input, or -1. The API keeps Vault's
// messages, which name a field, spell its name with spaces, or only quote its value.
func (in *Input) mentionIn(message string) int {
	name := `(?i)\b` + strings.ReplaceAll(regexp.QuoteMeta(in.Field.Name), "_", "[_ ]") + `\b`
	if match := regexp.MustCompile(name).FindStringIndex(message); match != nil {
		return match[0]
	}
	for _, line := range Split(in.Text(), "\n") {
		if at := strings.Index(message, `"`+line+`"`); at >= 0 && in.Changed {
			return at
		}
	}
	return -1
}
