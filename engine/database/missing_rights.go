package database

import (
	"context"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/storage"
)

// missingRights asks a RightsChecker. The settings must have been verified.
func (a *account) missingRights(ctx context.Context, outside *remote.Outside, p Plugin) []string {
	c, err := a.connection(outside, p, a.Password)
	if err != nil {
		return nil
	}
	db, err := p.Open(c)
	if err != nil {
		return nil
	}
	defer db.Close()
	if checker, ok := db.(RightsChecker); ok {
		return checker.MissingRights(ctx)
	}
	return nil
}

// MissingRights visits what the account of each connection of a mount lacked when the connection was written.
func (*backend) MissingRights(s storage.Store, visit func(path, text string)) {
	s.Walk(configPrefix, func(key string, e storage.Entry) bool {
		for _, text := range storage.Field[[]string](e.Value, "missing_rights") {
			visit(key, text)
		}
		return true
	})
}
