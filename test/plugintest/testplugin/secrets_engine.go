package main

import (
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/openbao/openbao/sdk/v2/framework"
	"github.com/openbao/openbao/sdk/v2/logical"

	"github.com/tokengrove/grove/test/plugintest/outside"
)

var errNotConfigured = errors.New("the test plugin has no config")

type config struct {
	System   outside.System
	Password string
}

func newSecretsEngine(ctx context.Context, conf *logical.BackendConfig) (logical.Backend, error) {
	if startFault == "refuse" {
		return nil, errors.New("told to refuse the start")
	}
	b := newBackend(logical.TypeLogical, conf)
	creds := textFields("role", "fault")
	creds["ttl"] = &framework.FieldSchema{Type: framework.TypeDurationSecond}
	creds["max_ttl"] = &framework.FieldSchema{Type: framework.TypeDurationSecond}
	b.Paths = append(b.Paths,
		path("creds/"+framework.GenericNameRegex("role"), creds, readOrWrite(b.issue)),
		path("rotate-root", textFields("fault"), handlers{logical.UpdateOperation: b.rotateRoot}),
		path("overwrite/(?P<key>.+)", textFields("key"), handlers{logical.UpdateOperation: overwrite}),
		path("once/(?P<key>.+)", textFields("key", "value"), handlers{
			logical.UpdateOperation: writeData, logical.ReadOperation: b.readOnce,
		}),
	)
	b.Secrets = []*framework.Secret{{Type: "user", Renew: b.renew, Revoke: b.revoke}}
	b.addKeys()
	return b, b.Setup(ctx, conf)
}

func loadConfig(ctx context.Context, rq *logical.Request) (*config, error) {
	c, err := load[config](ctx, rq, "config")
	if c == nil && err == nil {
		err = errNotConfigured
	}
	return c, err
}

func (b *backend) writeConfig(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	b.root.Lock()
	defer b.root.Unlock()
	return nil, save(ctx, rq, "config", config{outside.System(text(d, "directory")), text(d, "password")})
}

func readConfig(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	c, err := load[config](ctx, rq, "config")
	if c == nil {
		return nil, err
	}
	return &logical.Response{Data: object{"directory": c.System}}, err
}

// login returns the outside system if that accepts the stored root password.
func (b *backend) login(ctx context.Context, rq *logical.Request) (outside.System, error) {
	b.root.RLock()
	defer b.root.RUnlock()
	c, err := loadConfig(ctx, rq)
	if err != nil {
		return "", err
	}
	return c.System, c.System.Login(c.Password)
}

func (b *backend) issue(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	system, err := b.login(ctx, rq)
	if err != nil {
		return nil, err
	}
	name, password := text(d, "role")+"-"+strings.ToLower(rand.Text()), rand.Text()
	if err := system.PutUser(name, outside.User{Password: password, RequestID: rq.ID, Version: version}); err != nil {
		return nil, err
	}
	if err := strike(ctx, rq, d); err != nil {
		return nil, err
	}
	rs := b.Secret("user").Response(object{"username": name, "password": password}, object{"username": name})
	rs.Secret.TTL = time.Duration(d.Get("ttl").(int)) * time.Second
	rs.Secret.MaxTTL = time.Duration(d.Get("max_ttl").(int)) * time.Second
	return rs, nil
}

func (b *backend) renew(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	system, err := b.login(ctx, rq)
	if err != nil {
		return nil, err
	}
	name, _ := rq.Secret.InternalData["username"].(string)
	u, err := system.User(name)
	if err != nil {
		return nil, err
	}
	u.Renewals, u.Version = u.Renewals+1, version
	return &logical.Response{Secret: rq.Secret}, system.PutUser(name, u)
}

func (b *backend) revoke(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	system, err := b.login(ctx, rq)
	if err != nil {
		return nil, err
	}
	name, _ := rq.Secret.InternalData["username"].(string)
	if _, err := system.User(name); err != nil && b.options["ignore_missing"] != "" {
		return nil, nil
	}
	return nil, system.DeleteUser(name)
}

func (b *backend) rotateRoot(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	b.root.Lock()
	defer b.root.Unlock()
	c, err := loadConfig(ctx, rq)
	if err == nil {
		err = c.System.Login(c.Password)
	}
	if err != nil {
		return nil, err
	}
	next := config{c.System, rand.Text()}
	if err := c.System.SetRoot(next.Password); err != nil {
		return nil, err
	}
	if err = strike(ctx, rq, d); err == nil {
		err = save(ctx, rq, "config", next)
	}
	if err != nil {
		return nil, errors.Join(err, c.System.SetRoot(c.Password))
	}
	return nil, nil
}

func (b *backend) readOnce(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	b.once.Lock()
	defer b.once.Unlock()
	rs, err := readData(ctx, rq, d)
	if err == nil && rs != nil {
		err = rq.Storage.Delete(ctx, rq.Path)
	}
	if err != nil {
		return nil, err
	}
	return rs, nil
}

// overwrite behaves like the timer of a rotation that has not noticed the loss of its mount: it writes without
// reading, and goes on after an error.
func overwrite(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	const maxErrors = 3
	var errs []string
	for i := 1; len(errs) < maxErrors; i++ {
		if err := save(ctx, rq, "data/"+text(d, "key"), object{"value": strconv.Itoa(i)}); err != nil {
			errs = append(errs, err.Error())
		}
		time.Sleep(5 * time.Millisecond)
	}
	return &logical.Response{Data: object{"errors": errs}}, nil
}
