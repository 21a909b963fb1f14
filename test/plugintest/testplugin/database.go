package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	dbplugin "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5"
	"github.com/openbao/openbao/sdk/v2/helper/template"
	"github.com/openbao/openbao/sdk/v2/logical"

	"github.com/tokengrove/grove/test/plugintest/outside"
)

// database manages the users of the outside system as a database plugin.
type database struct{ config atomic.Pointer[object] }

func (db *database) text(name string) string {
	if value, ok := (*db.config.Load())[name]; ok {
		return fmt.Sprint(value)
	}
	return ""
}

func (db *database) system() outside.System { return outside.System(db.text("directory")) }

func (db *database) Type() (string, error) { return "test", nil }
func (db *database) Close() error          { return nil }

func (db *database) PluginVersion() logical.PluginVersion {
	return logical.PluginVersion{Version: version}
}

func (db *database) Initialize(_ context.Context, rq dbplugin.InitializeRequest) (dbplugin.InitializeResponse, error) {
	db.config.Store(&rq.Config)
	rs := dbplugin.InitializeResponse{Config: rq.Config}
	if db.system() == "" {
		return rs, errors.New("directory cannot be empty")
	}
	if rq.VerifyConnection {
		return rs, db.system().Login(db.text("password"))
	}
	return rs, nil
}

// execute logs in, makes a change, and then runs the faults among the statements.
func (db *database) execute(ctx context.Context, statements dbplugin.Statements, password string, change func() error) error {
	if err := db.system().Login(db.text("password")); err != nil {
		return err
	}
	if slices.Contains(statements.Commands, "fail") {
		return fmt.Errorf("syntax error near %q, connected with %s", password, db.text("password"))
	}
	err := change()
	for _, s := range statements.Commands {
		if name, ok := strings.CutPrefix(s, "fault:"); ok && err == nil {
			err = runFault(ctx, name, db.system())
		}
	}
	return err
}

func (db *database) NewUser(ctx context.Context, rq dbplugin.NewUserRequest) (rs dbplugin.NewUserResponse, err error) {
	names, err := template.NewTemplate(template.Template(cmp.Or(db.text("username_template"), "own-{{random 8}}")))
	if err != nil {
		return rs, err
	}
	if rs.Username, err = names.Generate(rq.UsernameConfig); err != nil {
		return rs, err
	}
	if db.text("rename") == "true" {
		rs.Username += "-renamed"
	}
	config := maps.Clone(*db.config.Load())
	delete(config, "password")
	return rs, db.execute(ctx, rq.Statements, rq.Password, func() error {
		return db.system().PutUser(rs.Username, outside.User{
			Password: rq.Password, Expires: rq.Expiration, Statements: rq.Statements.Commands, Version: version, Config: config,
		})
	})
}

func (db *database) UpdateUser(ctx context.Context, rq dbplugin.UpdateUserRequest) (rs dbplugin.UpdateUserResponse, err error) {
	if rq.Password == nil {
		return rs, db.execute(ctx, rq.Expiration.Statements, "", func() error {
			return db.changeUser(rq.Username, rq.Expiration.Statements, func(u *outside.User) {
				u.Expires, u.Renewals = rq.Expiration.NewExpiration, u.Renewals+1
			})
		})
	}
	password := rq.Password.NewPassword
	return rs, db.execute(ctx, rq.Password.Statements, password, func() error {
		if rq.Username == "root" {
			return db.system().SetRoot(password)
		}
		return db.changeUser(rq.Username, rq.Password.Statements, func(u *outside.User) { u.Password = password })
	})
}

func (db *database) changeUser(name string, statements dbplugin.Statements, change func(*outside.User)) error {
	u, err := db.system().User(name)
	if err != nil {
		return err
	}
	change(&u)
	u.Statements, u.Version = statements.Commands, version
	return db.system().PutUser(name, u)
}

func (db *database) DeleteUser(ctx context.Context, rq dbplugin.DeleteUserRequest) (rs dbplugin.DeleteUserResponse, err error) {
	return rs, db.execute(ctx, rq.Statements, "", func() error { return db.system().DeleteUser(rq.Username) })
}
