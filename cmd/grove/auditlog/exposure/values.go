package exposure

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unique"

	"github.com/tokengrove/grove/engine"
)

// values holds one value of a secret in the forms that devices have recorded. It is empty if the value is
// unknown.
type values []recordedValue

// recordedValue is an object in JSON, with the hashes of one device.
type recordedValue struct {
	device string
	json   unique.Handle[string]
}

// newValues ignores data that a device has shortened.
func newValues(device string, data map[string]any) values {
	text, _ := json.Marshal(data) // it was decoded from JSON
	if data == nil || strings.Contains(string(text), ` left out]"`) {
		return nil
	}
	return values{{device, unique.Make(string(text))}}
}

func decodeValue(text string) (data map[string]any) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&data) // nil stands for an unknown value
	return data
}

// union adds the forms of further devices.
func (v values) union(other values) values {
	for _, o := range other {
		if !slices.ContainsFunc(v, func(own recordedValue) bool { return own.device == o.device }) {
			v = append(slices.Clip(v), o)
		}
	}
	return v
}

// pairs yields the two values for each device that has recorded both.
func (v values) pairs(other values, yield func(device string, own, other map[string]any)) {
	for _, a := range v {
		for _, b := range other {
			if a.device == b.device {
				yield(a.device, decodeValue(a.json.Value()), decodeValue(b.json.Value()))
			}
		}
	}
}

func (v values) patched(patch values) (result values) {
	v.pairs(patch, func(device string, own, patch map[string]any) {
		result = append(result, newValues(device, engine.MergePatch(own, patch))...)
	})
	return result
}

// compare sets known for each field of v: to true if other has its text under any name, and otherwise to
// false unless it is set. It returns false if the two values cannot be compared.
func (v values) compare(other values, known map[string]bool) (comparable bool) {
	v.pairs(other, func(_ string, own, other map[string]any) {
		texts, forms, sameForms := map[string]bool{}, map[bool]bool{}, true
		byName := map[string]string{}
		eachField("", other, func(name, text string) { texts[text], forms[isHashed(text)], byName[name] = true, true, text })
		eachField("", own, func(name, text string) {
			known[name] = known[name] || texts[text]
			// The tuning of a mount can exempt a field from hashing in only one direction.
			if old, ok := byName[name]; ok && isHashed(old) != isHashed(text) || len(forms) > 0 && !forms[isHashed(text)] {
				sameForms = false
			}
		})
		comparable = comparable || sameForms
	})
	return comparable
}

// fields yields the fields in all forms of v.
func (v values) fields(yield func(name, text string)) {
	for _, form := range v {
		eachField("", decodeValue(form.json.Value()), yield)
	}
}

// addRemoved adds the names of the fields that have a value in old, and none in v.
func (v values) addRemoved(old values, removed map[string]bool) {
	v.pairs(old, func(_ string, own, old map[string]any) {
		present := map[string]bool{}
		eachField("", own, func(name, _ string) { present[name] = true })
		eachField("", old, func(name, _ string) {
			if !present[name] {
				removed[name] = true
			}
		})
	})
}

// eachField yields the texts and numbers at any depth. Empty texts and flags are no secrets.
func eachField(name string, value any, yield func(name, text string)) {
	switch value := value.(type) {
	case map[string]any:
		for key, inner := range value {
			eachField(strings.TrimPrefix(name+"."+key, "."), inner, yield)
		}
	case []any:
		for i, inner := range value {
			eachField(fmt.Sprintf("%s[%d]", name, i), inner, yield)
		}
	case json.Number:
		yield(name, value.String())
	case string:
		if value != "" {
			yield(name, value)
		}
	}
}

func isHashed(text string) bool { return strings.HasPrefix(text, "hmac-sha256:") }

// joinSome lists the first names, and counts the others.
func joinSome(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
