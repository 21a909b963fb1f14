package plugin_test

import (
	"context"
	"encoding/json"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/plugintest"
)

type object = map[string]any

// newRunner returns a runner whose directory has the test plugin.
func newRunner(t *testing.T) (*plugin.Runner, plugin.Binary) {
	dir := t.TempDir()
	r := plugin.NewRunner(plugin.Config{Directory: dir, Version: "1.2.3"})
	t.Cleanup(r.Close)
	return r, plugintest.Install(t, dir)
}

func backendConfig(b plugin.Binary, kind plugin.Kind) plugin.BackendConfig {
	b.Args = []string{string(kind)}
	return plugin.BackendConfig{
		Binary: b, Kind: kind, Mount: "test/", UUID: "uuid", Storage: &plugin.MemoryStorage{}, System: system{},
	}
}

func request(op plugin.Operation, path string, data object) *plugin.Request {
	text, _ := json.Marshal(data)
	return &plugin.Request{Operation: op, Path: path, Data: text}
}

// send fails the test unless the plugin accepts the request. It returns the response and its data.
func send(t *testing.T, b *plugin.Backend, rq *plugin.Request) (rs *plugin.Response, data object) {
	t.Helper()
	rs, err := b.Handle(t.Context(), rq)
	if err == nil && rs != nil && rs.Data != nil {
		err = json.Unmarshal(rs.Data, &data)
	}
	if err != nil {
		t.Fatalf("%s %s: %v", rq.Operation, rq.Path, err)
	}
	return rs, data
}

func configure(t *testing.T, b *plugin.Backend) plugintest.Outside {
	t.Helper()
	outside := plugintest.NewOutside(t)
	send(t, b, request(plugin.Update, "config", object{"directory": outside, "password": plugintest.RootPassword}))
	return outside
}

func pidOf(t *testing.T, b *plugin.Backend) int {
	t.Helper()
	_, data := send(t, b, request(plugin.Read, "process", nil))
	return int(data["pid"].(float64))
}

func exists(pid int) bool { return syscall.Kill(pid, 0) == nil }

func wantError(t *testing.T, err error, reason plugin.Reason, dispatched bool) {
	t.Helper()
	e, ok := errors.AsType[*plugin.Error](err)
	if !ok || e.Reason != reason || plugin.NotDispatched(err) == dispatched {
		t.Fatalf("got %#v, want the reason %s and dispatched %v", err, reason, dispatched)
	}
	if refusal, ok := errors.AsType[*fsm.Error](err); !ok || refusal.Code != fsm.Unavailable {
		t.Fatalf("got %v, want the code of a 503", err)
	}
}

type system struct{}

func (system) LeaseTTLs() (time.Duration, time.Duration) { return time.Minute, time.Hour }
func (system) Mount() plugin.MountState                  { return plugin.MountState{} }
func (system) Cluster() (string, string)                 { return "name", "cluster-id" }

func (system) Entity(_ context.Context, id string) (*plugin.Entity, error) {
	return &plugin.Entity{ID: id, Name: "ann", Aliases: []plugin.Alias{{Name: "alias-of-ann"}}}, nil
}

func (system) Groups(context.Context, string) ([]plugin.Group, error) {
	return []plugin.Group{{Name: "admins"}}, nil
}

func (system) GeneratePassword(_ context.Context, policy string) (string, error) {
	if policy == "missing" {
		return "", errors.New("no such policy")
	}
	return "password-of-" + policy, nil
}

func (system) Wrap(_ context.Context, data json.RawMessage, ttl time.Duration) (*plugin.Wrapped, error) {
	return &plugin.Wrapped{Token: "token-for-" + string(data), TTL: ttl}, nil
}
