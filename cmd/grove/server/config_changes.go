package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// startOptions holds the encoded values of options that only a start applies, by name.
type startOptions map[string]string

// startOptions returns the options of the top level, the listeners and the storage block.
func (c *config) startOptions() startOptions {
	options := startOptions{}
	add := func(prefix string, values map[string]any) {
		for name, value := range values {
			encoded, _ := json.Marshal(value) // the values are texts, numbers, booleans and lists
			options[prefix+name] = string(encoded)
		}
	}
	var joins []string
	for _, j := range c.Storage.Joins {
		joins = append(joins, j.APIAddr+j.AutoJoin.Text)
	}
	add("", c.topLevelDecoder(nil).values)
	add("", map[string]any{"listener": len(c.Listeners), "storage.retry_join": joins})
	add("storage.", c.Storage.decoder(nil).values)
	for i := range c.Listeners {
		add(fmt.Sprintf("listener[%d].", i), c.Listeners[i].decoder(nil).values)
	}
	for _, name := range []string{
		"log_level", "plugin_auto_register", "plugin_auto_download", "plugin_download_max_size", "plugin_download_behavior",
	} {
		delete(options, name)
	}
	if c.Storage.Type == inmemStorage { // each start makes a folder
		delete(options, "storage.path")
	}
	return options
}

// changedIn returns the sorted names of the options that have another value in later.
func (o startOptions) changedIn(later startOptions) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(name string) bool {
		value, ok := later[name]
		return !ok || value == o[name]
	})
}
