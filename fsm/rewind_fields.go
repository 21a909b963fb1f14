package fsm

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// fieldMerge repeats the write of an engine on an entry of the copy. Engines write whole entries, as JSON
// objects. Repeating the whole entry would also bring back the fields that an undone write has set.
type fieldMerge struct {
	// overridden names the fields that differ between the copy and the history, and that the write sets.
	overridden []string
}

// merge returns own with the changes that lead from before to after. nil is a missing value.
func (f *fieldMerge) merge(name string, own, before, after []byte) []byte {
	switch {
	case bytes.Equal(before, after):
		return own
	case bytes.Equal(own, before) || bytes.Equal(own, after):
		return after
	}
	if objects, ok := decodeAll[map[string]json.RawMessage](own, before, after); ok {
		return f.mergeObjects(objects[0], objects[1], objects[2])
	}
	if lists, ok := decodeAll[[]string](own, before, after); ok && len(lists[2]) > 0 {
		return mergeLists(name, lists[0], lists[1], lists[2])
	}
	f.overridden = append(f.overridden, name)
	return after
}

// decodeAll decodes JSON values, and returns false if one is no T. A missing value is the zero T.
func decodeAll[T any](values ...[]byte) ([]T, bool) {
	decoded := make([]T, len(values))
	for i, value := range values {
		if value != nil && json.Unmarshal(value, &decoded[i]) != nil {
			return nil, false
		}
	}
	return decoded, true
}

func (f *fieldMerge) mergeObjects(own, before, after map[string]json.RawMessage) []byte {
	merged := map[string]json.RawMessage{}
	maps.Copy(merged, own)
	maps.Copy(merged, after)
	for _, name := range slices.Sorted(maps.Keys(merged)) {
		if merged[name] = f.merge(name, own[name], before[name], after[name]); merged[name] == nil {
			delete(merged, name)
		}
	}
	b, _ := json.Marshal(merged) // all values are decoded JSON
	return b
}

// mergeLists adds and removes the elements that the write has added and removed. An empty list of
// addresses or names allows all of them, so only a list of policies may become empty this way.
func mergeLists(name string, own, before, after []string) []byte {
	merged := slices.DeleteFunc(slices.Clone(own), func(s string) bool {
		return slices.Contains(before, s) && !slices.Contains(after, s)
	})
	for _, s := range after {
		if !slices.Contains(before, s) && !slices.Contains(merged, s) {
			merged = append(merged, s)
		}
	}
	if len(merged) == 0 && !strings.HasSuffix(name, "policies") {
		merged = own
	}
	if slices.IsSorted(own) && slices.IsSorted(after) {
		slices.Sort(merged)
	}
	b, _ := json.Marshal(merged) // strings always encode
	return b
}

// textField returns a string field of an entry, "" if it has none.
func textField(entry []byte, name string) (text string) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(entry, &fields) == nil {
		_ = json.Unmarshal(fields[name], &text)
	}
	return text
}
