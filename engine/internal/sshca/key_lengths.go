package sshca

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/engine"
)

// keyLengths maps names of keyTypes to the sizes that a role signs. An empty one allows all keys.
type keyLengths map[string][]int

// parseKeyLengths takes a size, a list of sizes, or a text of sizes with commas for each type.
func parseKeyLengths(sent map[string]any) (keyLengths, error) {
	lengths := keyLengths{}
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		values, isList := sent[name].([]any)
		if !isList {
			values = []any{sent[name]}
		}
		lengths[name] = []int{}
		for _, value := range values {
			for _, text := range splitList(fmt.Sprint(value)) {
				bits, err := strconv.Atoi(text)
				if err != nil || bits < 0 {
					return nil, engine.Invalid("allowed_user_key_lengths needs numbers of bits for %s, "+
						"such as [3072, 4096]", name)
				}
				lengths[name] = append(lengths[name], bits)
			}
		}
	}
	return lengths, nil
}

// check refuses a kind of key that is not listed. If the name of a type implies the size, any number
// allows it.
func (l keyLengths) check(spec keySpec) error {
	for name, sizes := range l { // order: any match will do
		listed := keyTypes[name]
		if listed == spec && len(sizes) > 0 ||
			listed == (keySpec{family: spec.family}) && slices.Contains(sizes, spec.bits) {
			return nil
		}
	}
	if len(l) == 0 {
		return nil
	}
	return engine.Invalid("a key of the type %s is not allowed: allowed_user_key_lengths of the role is %v",
		spec, map[string][]int(l))
}
