package field

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/engine"
)

var itemFields = engine.ItemFields.With(engine.Fields{engine.ReferenceField: engine.Text})

// toBatch converts a list of objects. Unknown fields of an item are ignored. Null is no batch.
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
		for _, name := range sortedKeys(raw) {
			if kind := itemFields[name]; kind != 0 {
				var err error
				if items[i][name], err = convert(kind, raw[name]); err != nil {
					return nil, fmt.Errorf("%s of item %d: %w", name, i, err)
				}
			}
		}
	}
	return items, nil
}
