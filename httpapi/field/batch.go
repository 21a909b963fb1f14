package field

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/engine"
)

var itemFields = engine.ItemFields.With(engine.Fields{engine.ReferenceField: engine.Text})

// toBatch converts a list of objects. Unknown fields of an item are ignored, except for near misses. Null is
// no batch.
func toBatch(v any) ([]engine.Values, error) {
	if v == nil {
		return nil, nil
	}
	list, ok := v.([]any)
	if !ok {
		return nil, errors.New("want a list of objects")
	}
	items := make([]engine.Values, len(list))
	for i, e := range list {
		raw, ok := e.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("item %d is not an object", i)
		}
		items[i] = make(engine.Values, min(len(raw), len(itemFields)))
		var ignored []string
		for _, name := range sortedKeys(raw) {
			switch kind := itemFields[name]; {
			case kind == 0:
				ignored = append(ignored, name)
			case raw[name] != nil || !omitsNull(name, kind):
				var err error
				if items[i][name], err = convert(kind, raw[name]); err != nil {
					return nil, fmt.Errorf("%s of item %d: %w", name, i, err)
				}
			}
		}
		if err := CheckNearMisses(itemFields, raw, ignored); err != nil {
			return nil, fmt.Errorf("item %d: %w", i, err)
		}
	}
	return items, nil
}
