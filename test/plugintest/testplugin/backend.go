package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/openbao/openbao/sdk/v2/framework"
	"github.com/openbao/openbao/sdk/v2/helper/wrapping"
	"github.com/openbao/openbao/sdk/v2/logical"
)

type (
	fields   = map[string]*framework.FieldSchema
	handlers = map[logical.Operation]framework.OperationFunc
	object   = map[string]any
)

// backend has what the login method and the secrets engine share.
type backend struct {
	*framework.Backend
	options                  map[string]string
	initialized              atomic.Bool
	rollbacks, invalidations atomic.Int64
	root                     sync.RWMutex // guards the root password
	once                     sync.Mutex   // guards single-use secrets
	lookaheads               atomic.Int64
}

func newBackend(kind logical.BackendType, conf *logical.BackendConfig) *backend {
	b := &backend{options: conf.Config}
	echo := handlers{logical.ReadOperation: echo, logical.UpdateOperation: echo, logical.HeaderOperation: echo}
	b.Backend = &framework.Backend{
		BackendType: kind, RunningVersion: version, Help: "A plugin for the tests of Grove.",
		PathsSpecial: &logical.Paths{Root: []string{"admin"}, Unauthenticated: []string{"public/*"}},
		Paths: []*framework.Path{
			path("config", textFields("directory", "password"), handlers{
				logical.ReadOperation: readConfig, logical.UpdateOperation: b.writeConfig,
			}),
			path("data/?", fields{"after": {Type: framework.TypeString}, "limit": {Type: framework.TypeInt}},
				handlers{logical.ListOperation: listData}),
			dataPath(),
			path("echo", nil, echo), path("public/echo", nil, echo), path("admin", nil, echo),
			path("process", nil, readOrWrite(b.describeProcess)),
			path("system", textFields("policy", "wrap"), readOrWrite(b.describeSystem)),
			path("answer/(?P<kind>.+)", textFields("kind"), readOrWrite(answer)),
			path("fault", textFields("fault"), readOrWrite(onlyFault)),
			path("log", fields{"text": {Type: framework.TypeString}, "count": {Type: framework.TypeInt}}, readOrWrite(writeLog)),
		},
		InitializeFunc: func(ctx context.Context, rq *logical.InitializationRequest) error {
			if b.initialized.Store(true); startFault != "initialize" {
				return nil
			}
			_, _ = rq.Storage.Get(ctx, "config")
			return errors.New("told to fail the initialization")
		},
		PeriodicFunc: func(context.Context, *logical.Request) error { b.rollbacks.Add(1); return nil },
		Invalidate:   func(context.Context, string) { b.invalidations.Add(1) },
		Clean: func(ctx context.Context) {
			if b.options["mark_cleanup"] != "" {
				_ = conf.StorageView.Put(ctx, &logical.StorageEntry{Key: "cleaned", Value: []byte("true")})
			}
		},
	}
	return b
}

func path(pattern string, f fields, h handlers) *framework.Path {
	p := &framework.Path{
		Pattern: pattern, Fields: f, TakesArbitraryInput: f == nil, HelpSynopsis: "A path of the test plugin.",
		Operations: map[logical.Operation]framework.OperationHandler{},
	}
	for op, handler := range h { // order: fills a map
		p.Operations[op] = &framework.PathOperation{Callback: handler}
	}
	return p
}

func textFields(names ...string) fields {
	f := fields{}
	for _, name := range names {
		f[name] = &framework.FieldSchema{Type: framework.TypeString, Description: "The " + name + "."}
	}
	return f
}

func readOrWrite(h framework.OperationFunc) handlers {
	return handlers{logical.ReadOperation: h, logical.UpdateOperation: h}
}

func text(d *framework.FieldData, name string) string { return d.Get(name).(string) }

// load returns nil if the key does not exist.
func load[T any](ctx context.Context, rq *logical.Request, key string) (*T, error) {
	entry, err := rq.Storage.Get(ctx, key)
	if entry == nil {
		return nil, err
	}
	v := new(T)
	return v, entry.DecodeJSON(v)
}

func save(ctx context.Context, rq *logical.Request, key string, v any) error {
	entry, err := logical.StorageEntryJSON(key, v)
	if err != nil {
		return err
	}
	return rq.Storage.Put(ctx, entry)
}

func dataPath() *framework.Path {
	p := path("data/(?P<key>.*[^/])", textFields("key", "value"), handlers{
		logical.CreateOperation: writeData, logical.UpdateOperation: writeData, logical.PatchOperation: writeData,
		logical.ReadOperation: readData, logical.DeleteOperation: deleteData,
	})
	p.ExistenceCheck = func(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (bool, error) {
		entry, err := rq.Storage.Get(ctx, rq.Path)
		return entry != nil, err
	}
	return p
}

func writeData(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	return nil, save(ctx, rq, rq.Path, object{"value": text(d, "value"), "operation": rq.Operation})
}

func readData(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	data, err := load[object](ctx, rq, rq.Path)
	if data == nil {
		return nil, err
	}
	return &logical.Response{Data: *data}, err
}

func deleteData(ctx context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	return nil, rq.Storage.Delete(ctx, rq.Path)
}

func listData(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	keys, err := rq.Storage.ListPage(ctx, "data/", text(d, "after"), d.Get("limit").(int))
	return logical.ListResponse(keys), err
}

func echo(_ context.Context, rq *logical.Request, _ *framework.FieldData) (*logical.Response, error) {
	return &logical.Response{Headers: map[string][]string{"X-Echo": {"yes"}}, Data: object{
		"id": rq.ID, "operation": rq.Operation, "path": rq.Path, "data": rq.Data, "headers": rq.Headers,
		"token": rq.ClientToken, "accessor": rq.ClientTokenAccessor, "display_name": rq.DisplayName,
		"entity_id": rq.EntityID, "mount_point": rq.MountPoint, "mount_type": rq.MountType,
		"mount_accessor": rq.MountAccessor, "remote_addr": rq.Connection.RemoteAddr, "tls": rq.Connection.ConnState != nil,
	}}, nil
}

func (b *backend) describeProcess(context.Context, *logical.Request, *framework.FieldData) (*logical.Response, error) {
	executable, _ := os.Executable()
	directory, _ := os.Getwd()
	return &logical.Response{Data: object{
		"name": os.Args[0], "executable": executable, "directory": directory, "lookaheads": b.lookaheads.Load(),
		"pid": os.Getpid(), "args": os.Args[1:], "env": os.Environ(), "options": b.options, "version": version,
		"initialized": b.initialized.Load(), "rollbacks": b.rollbacks.Load(), "invalidations": b.invalidations.Load(),
	}}, nil
}

func (b *backend) describeSystem(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	system := b.System()
	data := object{"default_ttl": system.DefaultLeaseTTL().Seconds(), "max_ttl": system.MaxLeaseTTL().Seconds()}
	var errs [6]error
	data["cluster_id"], errs[0] = system.ClusterID(ctx)
	data["server_version"], errs[1] = system.VaultVersion(ctx)
	if rq.EntityID != "" {
		data["entity"], errs[2] = system.EntityInfo(rq.EntityID)
		data["groups"], errs[3] = system.GroupsForEntity(rq.EntityID)
	}
	if policy := text(d, "policy"); policy != "" {
		data["password"], errs[4] = system.GeneratePasswordFromPolicy(ctx, policy)
	}
	if value := text(d, "wrap"); value != "" {
		data["wrapped"], errs[5] = system.ResponseWrapData(ctx, object{"value": value}, time.Minute, false)
	}
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	return &logical.Response{Data: data}, nil
}

func answer(_ context.Context, _ *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	switch text(d, "kind") {
	case "raw":
		return &logical.Response{Data: object{
			logical.HTTPStatusCode: http.StatusUnauthorized, logical.HTTPContentType: "application/octet-stream",
			logical.HTTPRawBody: []byte{0, 1, 0xff}, logical.HTTPWWWAuthenticateHeader: "Negotiate",
		}}, nil
	case "redirect":
		return &logical.Response{Redirect: "https://example.com/next"}, nil
	case "wrapped":
		return &logical.Response{Data: object{"value": "wrapped"}, WrapInfo: &wrapping.ResponseWrapInfo{TTL: time.Minute}}, nil
	case "warning":
		return &logical.Response{Warnings: []string{"a warning"}}, nil
	case "invalid":
		return logical.ErrorResponse("told to refuse"), nil
	case "denied":
		return nil, logical.ErrPermissionDenied
	case "coded":
		return nil, logical.CodedError(http.StatusTeapot, "told to be a teapot")
	}
	return nil, errors.New("told to fail")
}

func onlyFault(ctx context.Context, rq *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	return nil, strike(ctx, rq, d)
}

// strike runs the fault that a request names.
func strike(ctx context.Context, rq *logical.Request, d *framework.FieldData) error {
	name, c := text(d, "fault"), &config{}
	if name == "hold" {
		var err error
		if c, err = loadConfig(ctx, rq); err != nil {
			return err
		}
	}
	return runFault(ctx, name, c.System)
}

func writeLog(_ context.Context, _ *logical.Request, d *framework.FieldData) (*logical.Response, error) {
	for range max(1, d.Get("count").(int)) {
		fmt.Fprintln(os.Stderr, text(d, "text"))
	}
	return nil, nil
}
