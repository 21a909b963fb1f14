package secrets

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxRows is the largest number of keys that the editor shows as rows.
const maxRows = 200

// draft is the content of the editor: a row for each key, or the whole secret as JSON.
//
// Browsers change the line ends in a form, and drop some control characters. A draft therefore
// shows a text with such characters as a JSON string, in which they are escaped.
type draft struct {
	Rows   []row
	AsJSON bool
	JSON   string
}

// row is a key with its value.
type row struct {
	Key, Value string
	IsJSON     bool // Value is JSON text, not the string itself
}

// Lines returns the height of the value's field.
func (r row) Lines() int { return min(12, strings.Count(r.Value, "\n")+1) }

// newDraft returns rows, or JSON if the keys do not fit into rows.
func newDraft(v values) draft {
	if len(v) > maxRows {
		return jsonDraft(v)
	}
	var d draft
	for _, key := range slices.Sorted(maps.Keys(v)) {
		if key == "" || strings.Contains(key, "\n") || !survivesForm(key) {
			return jsonDraft(v)
		}
		if text, ok := stringValue(v[key]); ok && survivesForm(text) {
			d.Rows = append(d.Rows, row{key, text, false})
		} else {
			d.Rows = append(d.Rows, row{key, indented(v[key]), true})
		}
	}
	if len(d.Rows) == 0 {
		d.Rows = []row{{}}
	}
	return d
}

func jsonDraft(v values) draft {
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(v)) {
		lines = append(lines, "\n  "+string(quote(key))+": "+strings.ReplaceAll(indented(v[key]), "\n", "\n  "))
	}
	return draft{AsJSON: true, JSON: "{" + strings.Join(lines, ",") + "\n}"}
}

// survivesForm reports whether a browser posts a text unchanged, apart from its line feeds. The
// replacement character may stand for an escape that is no valid Unicode.
func survivesForm(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return r == unicode.ReplacementChar || unicode.IsControl(r) && r != '\n' && r != '\t'
	})
}

func quote(text string) json.RawMessage {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.Encode(text) // a string always encodes
	return json.RawMessage(strings.TrimSuffix(b.String(), "\n"))
}

// postedDraft reads the editor's form. It leaves out the rows that are marked for removal.
func postedDraft(form url.Values) (draft, error) {
	lineFeeds := strings.NewReplacer("\r\n", "\n")
	if form.Has("json") {
		return draft{AsJSON: true, JSON: lineFeeds.Replace(form.Get("json"))}, nil
	}
	keys, texts, types := form["key"], form["value"], form["type"]
	if len(texts) != len(keys) || len(types) != len(keys) {
		return draft{}, page.Errorf(http.StatusBadRequest, "The form is incomplete. Nothing was changed.")
	}
	var d draft
	for i, key := range keys {
		if types[i] != "remove" {
			d.Rows = append(d.Rows, row{key, lineFeeds.Replace(texts[i]), types[i] == "json"})
		}
	}
	return d, nil
}

// values returns the secret that the draft describes. Its errors name keys, but no values.
func (d draft) values() (values, error) {
	v := values{}
	if d.AsJSON {
		if json.Unmarshal([]byte(strings.TrimPrefix(d.JSON, "\ufeff")), &v) != nil || v == nil {
			return nil, page.Errorf(http.StatusBadRequest,
				`The text is not a JSON object, such as {"password": "…"}. Nothing was saved.`)
		}
		return v, nil
	}
	for i, r := range d.Rows {
		switch {
		case r.Key == "" && r.Value == "":
		case r.Key == "":
			return nil, page.Errorf(http.StatusBadRequest, "Row %d has a value but no key. Nothing was saved.", i+1)
		case v[r.Key] != nil:
			return nil, page.Errorf(http.StatusBadRequest, "The key %q appears twice. Nothing was saved.", r.Key)
		case !r.IsJSON:
			v[r.Key] = quote(r.Value)
		case !json.Valid([]byte(r.Value)):
			return nil, page.Errorf(http.StatusBadRequest,
				"The value of %q is not JSON. Correct it, or choose the type Text. Nothing was saved.", r.Key)
		default:
			v[r.Key] = json.RawMessage(strings.TrimSpace(r.Value))
		}
	}
	return v, nil
}
