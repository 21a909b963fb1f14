package fsm

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// The lease engines keep the settings that they no longer use below these keys, for the revocation of leases.
const (
	currentSettings = "config"
	formerSettings  = "former"
)

// keepMeansOfRevocation returns the restored storage of a mount, with the present settings that the revocation of
// its later leases needs. They get the form that the engine gives them after a deletion, so they issue nothing.
func keepMeansOfRevocation(mountType string, restored, present storage.Store, now token.Instant) storage.Store {
	keep := func(key string, e storage.Entry) bool {
		if restored.Find(key).Version == 0 {
			restored = restored.Put(key, e)
		}
		return true
	}
	switch mountType {
	case "webhook":
		if e := present.Find(currentSettings); e.Version != 0 && restored.Find(currentSettings).Version == 0 {
			restored = restored.Put(formerSettings, e)
		}
	case "database":
		present.Walk(currentSettings+"/", func(key string, e storage.Entry) bool {
			generation := connectionGeneration(e)
			if own := restored.Find(key); own.Version == 0 || connectionGeneration(own) != generation {
				e.Value = fmt.Appendf(nil, `{"until":%d,%s`, now, strings.TrimPrefix(string(e.Value), "{"))
				restored = restored.Put(fmt.Sprint(formerSettings, key[len(currentSettings):], "/", generation), e)
			}
			return true
		})
	}
	present.Walk(formerSettings, keep)
	return restored
}

// connectionGeneration returns the number of the database to which a stored connection points.
func connectionGeneration(e storage.Entry) int {
	var connection struct {
		Generation int `json:"place"`
	}
	json.Unmarshal(e.Value, &connection) // the engine reports a malformed entry
	return connection.Generation
}
