package database

import (
	"encoding/json"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/storage"
)

// BuiltinPlugins returns the sorted values of plugin_name that need no registration.
func (d *backend) BuiltinPlugins() []string { return d.pluginNames() }

// ExternalConnection is a connection that a plugin of the catalog serves.
type ExternalConnection struct {
	Name    string
	Plugin  catalog.Ref
	Retired bool // it was deleted or redirected, and only revokes its earlier leases
}

// ExternalConnections lists those of a mount. It decrypts nothing, and skips entries that it cannot read.
func ExternalConnections(s storage.Store) (all []ExternalConnection) {
	for _, prefix := range []string{configPrefix, retiredPrefix} {
		s.Walk(prefix, func(key string, e storage.Entry) bool {
			var c struct {
				Plugin   string `json:"plugin"`
				Version  string `json:"plugin_version"`
				External bool   `json:"external"`
			}
			if json.Unmarshal(e.Value, &c) == nil && c.External {
				name, _, _ := strings.Cut(key[len(prefix):], "/")
				ref := catalog.Ref{Type: catalog.Database, Name: c.Plugin, Version: c.Version}
				all = append(all, ExternalConnection{Name: name, Plugin: ref, Retired: prefix == retiredPrefix})
			}
			return true
		})
	}
	return all
}
