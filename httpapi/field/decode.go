// Package field reads request bodies and queries, and converts their values to typed fields.
//
// The conversions are as lenient as Vault's: numbers and booleans may be strings and vice versa,
// and a single value may stand for a list. Error messages follow Vault's decoder.
package field

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Decode converts raw to the kinds in s. Variables captured from the path override fields of the
// same name. It also returns the sorted names of the unknown and of the overridden fields.
//
// A field that was not sent is absent from the result. A null becomes the zero value, except that a
// null duration or input counts as not sent.
func Decode(
	s engine.Fields, raw map[string]any, captured map[string]string,
) (out engine.Values, ignored, replaced []string, err error) {
	if len(raw) == 0 && len(captured) == 0 {
		return nil, nil, nil, nil
	}
	out = make(engine.Values, len(raw)+len(captured))
	var invalid string // the first in alphabetical order
	for name, sent := range raw {
		k, known := s[name]
		_, inPath := captured[name]
		switch {
		case inPath:
			if sent != nil {
				replaced = append(replaced, name)
			}
		case !known:
			ignored = append(ignored, name)
		case sent != nil || !omitsNull(name, k):
			var failure error
			if out[name], failure = convert(k, sent); failure != nil && (err == nil || name < invalid) {
				invalid, err = name, failure
			}
		}
	}
	if err != nil {
		return nil, nil, nil, apierror.BadRequest("Field validation failed: error converting input for field %q: %v", invalid, err)
	}
	slices.Sort(ignored)
	slices.Sort(replaced)
	for name, v := range captured {
		out[name] = v
	}
	return out, ignored, replaced, nil
}

// omitsNull reports whether a null counts as not sent. The zero of a duration would lift a limit, and an empty
// input would have a signature that a client with the same mistake accepts for any document.
func omitsNull(name string, k engine.Kind) bool {
	return k == engine.Seconds || k == engine.SignedSeconds || name == "input"
}

func sortedKeys(m map[string]any) []string {
	names := make([]string, 0, len(m))
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// IgnoredWarning is Vault's warning about unknown fields.
func IgnoredWarning(names []string) string {
	return fmt.Sprintf("Endpoint ignored these unrecognized parameters: %v", names)
}

// ReplacedWarning is Vault's warning about fields that the path overrides.
func ReplacedWarning(names []string) string {
	return fmt.Sprintf(
		"Endpoint replaced the value of these parameters with the values captured from the endpoint's path: %v", names)
}

// IfSent returns a pointer to the value of a field, or nil if the field was not sent.
func IfSent[T any](fields engine.Values, name string, value func(string) T) *T {
	if !fields.Has(name) {
		return nil
	}
	v := value(name)
	return &v
}
