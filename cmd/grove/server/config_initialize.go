package server

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/selfinit"
)

// initializeBlock is `initialize "NAME"`. It is decoded only by a node that may run it, because
// earlier releases let a member start with any content in it.
type initializeBlock struct {
	item
	file string
}

func (c *config) recordInitialize(it item) error {
	c.Initialize = append(c.Initialize, initializeBlock{item: it})
	return nil
}

// nameInitializeBlocks records the file of the blocks that were just read.
func (c *config) nameInitializeBlocks(file string) {
	for i := range c.Initialize {
		if c.Initialize[i].file == "" {
			c.Initialize[i].file = file
		}
	}
}

// initializePlan decodes and checks the initialize blocks.
func (c *config) initializePlan() (selfinit.Plan, error) {
	var plan selfinit.Plan
	for i, b := range c.Initialize {
		// JSON turns one block into several items with its position.
		continues := i > 0 && c.Initialize[i-1].file == b.file && c.Initialize[i-1].position == b.position &&
			c.Initialize[i-1].label() == b.label()
		if !continues {
			plan = append(plan, selfinit.Block{Name: b.label()})
		}
		if err := decodeInitialize(b.item, &plan[len(plan)-1]); err != nil {
			return nil, fmt.Errorf("configuration: %s:%w", b.file, err)
		}
	}
	if len(plan) > 0 && slices.ContainsFunc(c.Storage.Joins, func(j joinBlock) bool { return j.APIAddr == "" }) {
		return nil, errors.New("configuration: initialize needs the leader_api_addr of every node in retry_join: " +
			"with discovered nodes, several could create a cluster")
	}
	if err := plan.Validate(); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return plan, nil
}

func decodeInitialize(it item, block *selfinit.Block) error {
	items, ok := it.below(2).([]item)
	if !ok || len(it.keys) < 2 {
		return it.errorf(`initialize: want a block with a name: initialize "NAME" { … }`)
	}
	for _, it := range items {
		switch it.keys[0] {
		case "when":
			block.When = plainValue(it.below(1))
		case "request":
			fields, ok := plainValue(it.below(2)).(map[string]any)
			if !ok || len(it.keys) < 2 {
				return it.errorf(`initialize %q: want a block with a name: request "NAME" { … }`, block.Name)
			}
			block.Requests = append(block.Requests, selfinit.Request{Name: it.label(), Fields: fields})
		default:
			return it.errorf("unknown option %q in initialize %q: want request or when", it.keys[0], block.Name)
		}
	}
	return nil
}

// below returns the value under the first n keys of it. Further keys are nested blocks.
func (it item) below(n int) any {
	if len(it.keys) <= n {
		return it.value
	}
	return []item{{position: it.position, keys: it.keys[n:], value: it.value}}
}

// plainValue converts the value of an item to the types of encoding/json.
func plainValue(v any) any {
	switch v := v.(type) {
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = plainValue(v[i])
		}
		return list
	case []item:
		return plainObject(v)
	}
	return v
}

// plainObject reverses the flattening of the parsers: labeled blocks with the same first key form
// one object, and repeated blocks form a list.
func plainObject(items []item) map[string]any {
	labeled, values := map[string][]item{}, map[string][]any{}
	for _, it := range items {
		if key := it.keys[0]; len(it.keys) > 1 {
			labeled[key] = append(labeled[key], it.below(1).([]item)...)
		} else {
			values[key] = append(values[key], it.value)
		}
	}
	for key, nested := range labeled { // order: fills a map
		values[key] = append(values[key], nested)
	}
	object := make(map[string]any, len(values))
	for key, list := range values { // order: fills a map
		last := list[len(list)-1]
		if _, isBlock := last.([]item); isBlock && len(list) > 1 {
			last = list
		}
		object[key] = plainValue(last)
	}
	return object
}
