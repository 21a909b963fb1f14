package restore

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
	// sets has the stored fields that the request sets, whether or not that changes them in the history.
	sets []string
	// overridden names the fields that differ between the copy and the history, and that the write changes.
	overridden []string
	// repeated names the fields in which the write gives the copy a value that the history had already.
	repeated []string
}

// storedFields returns the stored fields for Transact.Sets. A setting of tokens is stored under its name with
// "token_", and also under its deprecated name without that.
func storedFields(sets []string, storedNames map[string]string) (names []string) {
	for _, name := range sets {
		names = append(names, strings.TrimPrefix(name, "token_"), "token_"+strings.TrimPrefix(name, "token_"))
		if stored, differs := storedNames[name]; differs {
			names = append(names, stored)
		}
	}
	return names
}

// merge returns own with the changes that lead from before to after. nil is a missing value. isSet reports
// that the request sets the value as a part of another one.
func (f *fieldMerge) merge(name string, own, before, after []byte, isSet bool) []byte {
	if bytes.Equal(own, before) || bytes.Equal(own, after) {
		return after
	}
	isSet = isSet || slices.Contains(f.sets, name)
	changes := !bytes.Equal(before, after)
	if objects, ok := decodeAll[map[string]json.RawMessage](own, before, after); ok {
		switch merged := f.mergeObjects(objects[0], objects[1], objects[2], isSet, changes); {
		case sameFields(merged, objects[2]): // the report compares the bytes
			return after
		case sameFields(merged, objects[0]):
			return own
		default:
			b, _ := json.Marshal(merged) // all values are decoded JSON
			return b
		}
	}
	if !changes && !isSet {
		return own
	}
	merged := after
	// A policy that only an undone write has given never returns with a list that was read and written back.
	lists, ok := decodeAll[[]string](own, before, after)
	if ok && len(lists[2]) > 0 && (changes || isPolicyList(name)) {
		list := mergeLists(name, lists[0], lists[1], lists[2], isSet)
		if slices.Equal(list, lists[0]) {
			return own
		}
		merged, _ = json.Marshal(list) // strings always encode
	} else if changes {
		f.overridden = append(f.overridden, name)
	}
	if !changes {
		f.repeated = append(f.repeated, name)
	}
	return merged
}

func sameFields(a, b map[string]json.RawMessage) bool {
	return maps.EqualFunc(a, b, func(x, y json.RawMessage) bool { return bytes.Equal(x, y) })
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

// mergeObjects merges each field. If the request sets the whole object and changes it, the fields that only
// the copy has stay: they are conditions such as bound claims, which an undone write has dropped.
func (f *fieldMerge) mergeObjects(
	own, before, after map[string]json.RawMessage, isSet, changes bool,
) map[string]json.RawMessage {
	merged := map[string]json.RawMessage{}
	maps.Copy(merged, own)
	maps.Copy(merged, after)
	for _, name := range slices.Sorted(maps.Keys(merged)) {
		merged[name] = f.merge(name, own[name], before[name], after[name], isSet && (!changes || after[name] != nil))
		if merged[name] == nil {
			delete(merged, name)
		}
	}
	return merged
}

func isPolicyList(name string) bool { return strings.HasSuffix(name, "policies") }

// mergeLists adds the elements that the write has added. It removes those that the write has removed, or all
// that it omits if the request sets the list. An empty list of addresses or names allows all of them, so only
// a list of policies may become empty this way.
func mergeLists(name string, own, before, after []string, isSet bool) []string {
	merged := slices.DeleteFunc(slices.Clone(own), func(s string) bool {
		return (isSet || slices.Contains(before, s)) && !slices.Contains(after, s)
	})
	for _, s := range after {
		if !slices.Contains(before, s) && !slices.Contains(merged, s) {
			merged = append(merged, s)
		}
	}
	switch {
	case len(merged) > 0 || isPolicyList(name):
	case isSet:
		merged = after
	default:
		merged = own
	}
	if slices.IsSorted(own) && slices.IsSorted(after) {
		slices.Sort(merged)
	}
	return merged
}
