package database

import (
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
)

// role holds the statements and TTLs for dynamic users.
type role struct {
	DB         string        `json:"db_name"`
	Creation   []string      `json:"creation,omitempty"`
	Revocation []string      `json:"revocation,omitempty"`
	Renewal    []string      `json:"renewal,omitempty"`
	Rollback   []string      `json:"rollback,omitempty"`
	DefaultTTL time.Duration `json:"default_ttl,omitempty"`
	MaxTTL     time.Duration `json:"max_ttl,omitempty"`
}

func loadRole(rq *engine.Request, name string) (*role, error) {
	r := &role{}
	ok, err := rq.Storage.Load(rolePrefix+name, r)
	if err == nil && !ok {
		err = engine.Invalid("unknown role: %s", name)
	}
	return r, err
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := engine.LoadOrNil(rq.Storage, rolePrefix+rq.Text("name"), &role{})
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: map[string]any{
		"db_name": r.DB, "creation_statements": engine.OrEmpty(r.Creation),
		"revocation_statements": engine.OrEmpty(r.Revocation), "renew_statements": engine.OrEmpty(r.Renewal),
		"rollback_statements": engine.OrEmpty(r.Rollback), "default_ttl": int64(r.DefaultTTL / time.Second),
		"max_ttl": int64(r.MaxTTL / time.Second), "credential_type": "password",
	}}, nil
}

func (d *backend) writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	r := &role{}
	if _, err := rq.Storage.Load(rolePrefix+name, r); err != nil {
		return nil, err
	}
	engine.Set(rq.Values, "db_name", &r.DB)
	engine.Set(rq.Values, "creation_statements", &r.Creation)
	engine.Set(rq.Values, "revocation_statements", &r.Revocation)
	engine.Set(rq.Values, "renew_statements", &r.Renewal)
	engine.Set(rq.Values, "rollback_statements", &r.Rollback)
	engine.Set(rq.Values, "default_ttl", &r.DefaultTTL)
	engine.Set(rq.Values, "max_ttl", &r.MaxTTL)
	switch {
	case r.DB == "":
		return nil, engine.Invalid("db_name is missing: set it to the name of a connection, as in %sconfig/NAME",
			rq.Mount.Path)
	case r.MaxTTL > 0 && r.DefaultTTL > r.MaxTTL:
		return nil, engine.Invalid("default_ttl %s is longer than max_ttl %s", r.DefaultTTL, r.MaxTTL)
	}
	if err := checkCredentialType(rq); err != nil {
		return nil, err
	}
	c := &config{} // a role may precede its connection
	if err := peek(rq, configPrefix+r.DB, c); err != nil {
		return nil, err
	}
	if err := d.checkRoleStatements(c, name, r); err != nil {
		return nil, err
	}
	var rs *engine.Response
	if warnings := revocationWarnings(r.Revocation); warnings != nil {
		rs = &engine.Response{Warnings: warnings}
	}
	return rs, rq.Storage.Save(rolePrefix+name, r)
}

func checkCredentialType(rq *engine.Request) error {
	if t := rq.Text("credential_type"); t != "" && t != "password" {
		return engine.Invalid("credential_type %q is not supported: password is allowed", t)
	}
	return nil
}
