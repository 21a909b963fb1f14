package form

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
)

// Input is the state of one field in a form. The browser posts Texts under the name Key, and
// Original under "was." + Key. The checkbox that removes a secret is "remove." + Key.
type Input struct {
	Field engine.Field
	Key   string // NAME, or PARENT.NAME for a nested field
	// Texts has one element, except for a list of multi-line texts. It has none for an empty input.
	Texts    []string
	Original []string // Texts when the form was first shown
	Error    string

	Title string // replaces the label that follows from the field's name
	// Labels describes the choices of the field. For a list, it holds the values to offer as checkboxes.
	Labels map[string]string

	Editing    bool // the object exists
	ReadOnly   bool
	Changed    bool
	Remove     bool
	MustRepeat bool // a secret is stored, and a write without it would remove it
}

func newInput(field engine.Field, parent string, stored map[string]any) *Input {
	in := &Input{Field: field, Key: strings.TrimPrefix(parent+"."+field.Name, "."), Editing: stored != nil}
	value := in.find(stored)
	in.ReadOnly = in.Editing && field.CreateOnly
	in.MustRepeat = field.Secret && field.Resets && value != nil && value != false && value != ""
	in.Texts = format(&field, value)
	in.Original = in.Texts
	return in
}

// find returns the input's value in the data of a read, or nil.
func (in *Input) find(data map[string]any) (value any) {
	for name := range strings.SplitSeq(cmp.Or(in.Field.ReadAs, in.Key), ".") {
		value = data[name]
		data, _ = value.(map[string]any)
	}
	return value
}

// put sets the input's value in the body of a write.
func (in *Input) put(body map[string]any, value any) {
	if parent, _, nested := strings.Cut(in.Key, "."); nested {
		if body[parent] == nil {
			body[parent] = map[string]any{}
		}
		body = body[parent].(map[string]any)
	}
	body[in.Field.Name] = value
}

// submit enters the posted texts, and returns their value if they have changed.
func (in *Input) submit(posted url.Values) (value any) {
	if in.ReadOnly {
		return nil
	}
	texts := normalize(&in.Field, posted[in.Key])
	if len(texts) > 1 && isList(&in.Field) && in.Field.Format != engine.Multiline { // checkboxes
		slices.Sort(texts)
		texts = []string{strings.Join(texts, "\n")}
	}
	if in.Required() && len(texts) == 0 {
		in.Error = "Enter a value."
	}
	if in.Field.Secret {
		in.Remove = in.Field.Removable && posted.Has("remove."+in.Key) && len(texts) == 0
		in.Changed = in.Remove || len(texts) > 0
		return strings.Join(texts, "")
	}
	in.Texts, in.Original = texts, normalize(&in.Field, posted["was."+in.Key])
	if in.Changed = !slices.Equal(in.Texts, in.Original); in.Changed && in.Error == "" {
		value, in.Error = parse(&in.Field, texts)
	}
	return value
}

// normalize drops blank texts, and undoes the browser's conversion of line ends.
func normalize(f *engine.Field, posted []string) (texts []string) {
	for _, text := range posted {
		if strings.TrimSpace(text) != "" || text != "" && f.Format == engine.Verbatim {
			texts = append(texts, strings.ReplaceAll(text, "\r\n", "\n"))
		}
	}
	return texts
}

// Text returns the content of an input with a single control.
func (in *Input) Text() string { return strings.Join(in.Texts, "\n") }

// Required reports whether the input must not be empty.
func (in *Input) Required() bool { return in.Field.Required && !(in.Field.Secret && in.Editing) }

// Discarded reports whether the user typed a secret that the form does not show again.
func (in *Input) Discarded() bool { return in.Field.Secret && in.Changed && !in.Remove }

// Invisible lists the characters in the input that a browser does not show.
func (in *Input) Invisible() string {
	var found []string
	for _, r := range in.Text() {
		if IsInvisible(r) {
			found = append(found, fmt.Sprintf("%U", r))
		}
	}
	slices.Sort(found)
	return strings.Join(slices.Compact(found), ", ")
}

// IsInvisible reports whether r is a direction mark or a control character other than white space.
func IsInvisible(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Cf) && !unicode.IsSpace(r) }

// Control returns checkbox, checkboxes, select, textareas, textarea, password or text.
func (in *Input) Control() string {
	switch f := &in.Field; {
	case f.Kind == engine.Boolean:
		return "checkbox"
	case isList(f) && in.Labels != nil:
		return "checkboxes"
	case len(f.Choices) > 0:
		return "select"
	case isList(f) && f.Format == engine.Multiline:
		return "textareas"
	case isList(f), f.Kind == engine.Pairs, f.Kind == engine.Object, f.Format == engine.Multiline:
		return "textarea"
	case strings.ContainsAny(in.Text(), "\r\n"): // a text input would drop the line breaks
		return "textarea"
	case f.Secret:
		return "password"
	}
	return "text"
}

// Choices returns the options of a select, or the values of checkboxes. The current values are added
// if they are not on offer, so that saving the form does not change them.
func (in *Input) Choices() []string {
	if in.Control() == "checkboxes" {
		all := slices.AppendSeq(Split(in.Text(), "\n"), maps.Keys(in.Labels))
		slices.SortFunc(all, func(a, b string) int {
			return cmp.Or(strings.Compare(in.LabelOf(a), in.LabelOf(b)), strings.Compare(a, b))
		})
		return slices.Compact(all)
	}
	if slices.Contains(in.Field.Choices, in.Text()) {
		return in.Field.Choices
	}
	return append([]string{in.Text()}, in.Field.Choices...)
}

// LabelOf returns the text that stands for a choice.
func (in *Input) LabelOf(choice string) string { return cmp.Or(in.Labels[choice], choice) }

// Has reports whether the checkbox of a choice is checked.
func (in *Input) Has(choice string) bool { return slices.Contains(Split(in.Text(), "\n"), choice) }

// Placeholder returns the meaning or the syntax of an empty input.
func (in *Input) Placeholder() string {
	switch f := &in.Field; {
	case in.Discarded() || in.MustRepeat:
		return "Enter again"
	case f.Secret && in.Editing:
		return "Unchanged"
	case in.Control() == "textareas" && len(in.Texts) > 0 && !in.ReadOnly:
		return "Add another"
	case f.Format == engine.Clearable:
		return "None"
	case f.Default != "" || in.ReadOnly || f.Format == engine.Multiline:
		return f.Default
	case isDuration(f):
		return "Such as 90m, 12h or 7d"
	case isList(f):
		return "One per line"
	case f.Kind == engine.Pairs:
		return "One key=value per line"
	case f.Kind == engine.Object:
		return "JSON object"
	}
	return ""
}

// Label returns the title of the input, or else the field's name in words.
func (in *Input) Label() string {
	return cmp.Or(in.Title, fieldTitles[in.Field.Name], Label(in.Field.Name))
}
