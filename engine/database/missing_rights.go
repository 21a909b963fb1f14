package database

import (
	"context"
	"math"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/storage"
)

// missingRights asks a RightsChecker and a RotationChecker. The settings must have been verified.
func (a *account) missingRights(ctx context.Context, outside *remote.Outside, p Plugin, staticUsers []string) (missing []string) {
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
		missing = checker.MissingRights(ctx)
	}
	if checker, ok := db.(RotationChecker); ok {
		for _, name := range staticUsers {
			if text := checker.MissingRotationRight(ctx, name); text != "" {
				missing = append(missing, text)
			}
		}
	}
	return missing
}

// staticUsersOf returns the users whose passwords a connection rotates with the built-in statements.
func staticUsersOf(rq *engine.Request, connection string) (users []string, err error) {
	for _, name := range rq.Storage.Names(staticPrefix, "", math.MaxInt) {
		s := &staticRole{}
		if err := peek(rq, staticPrefix+name, s); err != nil {
			return nil, err
		}
		if s.DB == connection && len(DecodeStatements(s.Rotation, nil)) == 0 {
			users = append(users, s.Username)
		}
	}
	return users, nil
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
