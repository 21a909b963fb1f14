package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// The lease engines keep the settings that they no longer use below these keys, for the revocation of leases.
const (
	currentSettings = "config"
	formerSettings  = "former"
)

// keepMeansOfRevocation returns the restored storage of a database or webhook mount, with the present settings
// that the revocation of its leases may need. Those lie among the former ones, so they issue nothing.
func keepMeansOfRevocation(mountType string, restored, present storage.Store, now token.Instant) storage.Store {
	if mountType != "database" && mountType != "webhook" {
		return restored
	}
	present.Walk(currentSettings, func(key string, e storage.Entry) bool {
		if !bytes.Equal(restored.Find(key).Value, e.Value) {
			key = fmt.Sprint(formerSettings, key[len(currentSettings):], "/", connectionGeneration(e))
			e.Value = fmt.Appendf(nil, `{"until":%d,%s`, now, bytes.TrimPrefix(e.Value, []byte("{")))
			restored = restored.Put(fmt.Sprint(key, "-", e.Version), e) // no later restore overwrites this key
			if mountType == "database" {
				restored = restored.Put(key, e) // that of a deleted connection
			}
		}
		return true
	})
	present.Walk(formerSettings, func(key string, e storage.Entry) bool {
		if restored.Find(key).Version == 0 {
			restored = restored.Put(key, e)
		}
		return true
	})
	return restored
}

// connectionGeneration returns the number of the database to which a stored connection points, 0 for a webhook.
func connectionGeneration(e storage.Entry) int {
	var connection struct {
		Generation int `json:"place"`
	}
	json.Unmarshal(e.Value, &connection) // the engine reports a malformed entry
	return connection.Generation
}
