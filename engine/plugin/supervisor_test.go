package plugin_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/poll"
)

// sendLater returns the error of a request that runs in the background.
func sendLater(ctx context.Context, b *plugin.Backend, rq *plugin.Request) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := b.Handle(ctx, rq)
		done <- err
	}()
	return done
}

func fault(name string) *plugin.Request {
	return request(plugin.Update, "fault", object{"fault": name})
}

func TestFailedProcessIsReplacedWithoutACall(t *testing.T) {
	t.Parallel()
	for name, reason := range map[string]plugin.Reason{"crash": plugin.Crashed, "freeze": plugin.Frozen} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, binary := newRunner(t)
			if name == "freeze" {
				r.DetectFreezeQuickly()
			}
			b := r.Backend(backendConfig(binary, plugin.Secret))
			var err error
			var first plugin.Status
			poll.Until(t, "the fault to reach the plugin", func() bool {
				_, _ = b.Start(t.Context())
				first = r.Status()[0]
				_, err = b.Handle(t.Context(), fault(name))
				return !plugin.NotDispatched(err)
			})
			wantError(t, err, reason, true)
			poll.Until(t, "a new process", func() bool { s := r.Status()[0]; return s.Running && s.PID != first.PID })
			if s := r.Status()[0]; first.Running && exists(first.PID) || s.Starts < 2 || s.Failures == 0 {
				t.Errorf("got %+v, want a second start, a failure and the end of process %d", s, first.PID)
			}
		})
	}
}

func TestProcessThatOnlyTimesOutIsReplaced(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	r.LimitStuck(time.Nanosecond)
	b := r.Backend(backendConfig(binary, plugin.Secret))
	pid := pidOf(t, b)
	poll.Until(t, "the end of the process", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, _ = b.Handle(ctx, fault("hang"))
		return !exists(pid)
	})
}

func TestStartFailuresAreNotDispatched(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*plugin.BackendConfig)
		reason plugin.Reason
		text   string
	}{
		"missing":  {func(c *plugin.BackendConfig) { c.Binary.Command = "nosuch" }, plugin.Missing, "no such file"},
		"altered":  {func(c *plugin.BackendConfig) { c.Binary.SHA256 = strings.Repeat("0", 64) }, plugin.Altered, "SHA-256"},
		"exits":    {func(c *plugin.BackendConfig) { c.Binary.Env = []string{"TESTPLUGIN_START=exit"} }, plugin.StartFailed, "exit status 3"},
		"hangs":    {func(c *plugin.BackendConfig) { c.Binary.Env = []string{"TESTPLUGIN_START=hang"} }, plugin.StartFailed, "not ready after"},
		"refuses":  {func(c *plugin.BackendConfig) { c.Binary.Env = []string{"TESTPLUGIN_START=refuse"} }, plugin.StartFailed, "told to refuse"},
		"login":    {func(c *plugin.BackendConfig) { c.Binary.Args = []string{"auth"} }, plugin.StartFailed, "of the type auth"},
		"database": {func(c *plugin.BackendConfig) { c.Binary.Args = []string{"database"} }, plugin.StartFailed, "of the type database"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, binary := newRunner(t)
			if name == "hangs" {
				r.LimitStart(300 * time.Millisecond)
			}
			cfg := backendConfig(binary, plugin.Secret)
			c.change(&cfg)
			_, err := r.Backend(cfg).Handle(t.Context(), request(plugin.Read, "echo", nil))
			if wantError(t, err, c.reason, false); !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %q, want %q in it", err, c.text)
			}
		})
	}
}

func TestEachStartChecksTheFile(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	b, other := r.Backend(backendConfig(binary, plugin.Secret)), r.Backend(backendConfig(binary, plugin.Secret))
	pidOf(t, b)
	pid := pidOf(t, other)
	path := filepath.Join(r.Directory(), binary.Command)
	if err := os.Rename(path, path+".good"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("altered"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, err := b.Handle(t.Context(), fault("crash"))
	wantError(t, err, plugin.Crashed, true)
	_, err = b.Start(t.Context())
	wantError(t, err, plugin.Altered, false)
	if got := pidOf(t, other); got != pid {
		t.Errorf("the other mount has process %d, want %d", got, pid)
	}
	if err := os.Rename(path+".good", path); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a start with the restored file", func() bool { _, err := b.Start(t.Context()); return err == nil })
}

func TestCallsAreBoundedAndCloseDrainsThem(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	r.LimitCalls(1, 1)
	b := r.Backend(backendConfig(binary, plugin.Secret))
	outside, echo := configure(t, b), request(plugin.Read, "echo", nil)
	held := sendLater(t.Context(), b, fault("hold"))
	poll.Until(t, "a running call", func() bool { return len(outside.Held()) == 1 })
	ctx, cancel := context.WithCancel(t.Context())
	waiting := sendLater(ctx, b, echo)
	poll.Until(t, "a waiting call", func() bool { return r.Status()[0].InFlight == 2 })
	wantError(t, <-sendLater(t.Context(), b, echo), plugin.Busy, false)
	cancel()
	wantError(t, <-waiting, plugin.TimedOut, false)

	closed := make(chan struct{})
	go func() { b.Close(t.Context()); close(closed) }()
	poll.Until(t, "the refusal of new calls", func() bool {
		_, err := b.Handle(ctx, echo)
		return err.(*plugin.Error).Reason == plugin.Closed
	})
	outside.Release()
	if err := <-held; err != nil {
		t.Errorf("the running call got %v, want its answer", err)
	}
	if <-closed; len(r.Status()) != 0 {
		t.Errorf("got %+v, want no plugin", r.Status())
	}
}

// blockedStorage holds each write until it is released.
type blockedStorage struct {
	plugin.MemoryStorage
	entered, release chan struct{}
}

func (s *blockedStorage) Put(ctx context.Context, key string, value []byte) error {
	close(s.entered)
	if <-s.release; ctx.Err() != nil {
		return ctx.Err()
	}
	return s.MemoryStorage.Put(ctx, key, value)
}

func TestNextProcessSeesTheLastWriteOfAKilledOne(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	cfg := backendConfig(binary, plugin.Secret)
	storage := &blockedStorage{entered: make(chan struct{}), release: make(chan struct{})}
	cfg.Storage = storage
	b := r.Backend(cfg)
	write := sendLater(t.Context(), b, request(plugin.Update, "data/a", object{"value": "last"}))
	<-storage.entered
	wantError(t, <-sendLater(t.Context(), b, fault("crash")), plugin.Crashed, true)
	wantError(t, <-write, plugin.Crashed, true)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	_, err := b.Start(ctx)
	close(storage.release)
	wantError(t, err, plugin.TimedOut, false)
	if _, data := send(t, b, request(plugin.Read, "data/a", nil)); data["value"] != "last" {
		t.Errorf("got %v, want the last write", data)
	}
}

func TestPluginGetsOnlyItsEnvironmentAndLeavesNothing(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	binary.Env = []string{"REGISTERED=a=b"}
	b := r.Backend(backendConfig(binary, plugin.Secret))
	_, data := send(t, b, request(plugin.Read, "process", nil))
	env := map[string]string{}
	for _, entry := range data["env"].([]any) {
		name, value, _ := strings.Cut(entry.(string), "=")
		env[name] = value
		known := []string{"TMPDIR", "REGISTERED", "PATH", "TZ", "VAULT_VERSION", "BAO_VERSION"}
		if !strings.Contains(name, "PLUGIN") && !strings.HasPrefix(name, "KUBERNETES_") && !slices.Contains(known, name) {
			t.Errorf("the plugin got the variable %s", name)
		}
	}
	if info, err := os.Stat(env["TMPDIR"]); err != nil || info.Mode().Perm() != 0o700 || env["REGISTERED"] != "a=b" {
		t.Fatalf("got %v, %v, want a private folder and the registered variable", env, err)
	}
	outside := configure(t, b)
	held := sendLater(t.Context(), b, fault("hold"))
	poll.Until(t, "a running call", func() bool { return len(outside.Held()) == 1 })
	r.Close()
	wantError(t, <-held, plugin.Closed, true)
	if _, err := os.Stat(env["TMPDIR"]); err == nil || exists(int(data["pid"].(float64))) {
		t.Error("the folder or the process exists after Close")
	}
	_, err := r.Backend(backendConfig(binary, plugin.Secret)).Start(t.Context())
	wantError(t, err, plugin.Closed, false)
}

func TestProbe(t *testing.T) {
	t.Parallel()
	r, b := newRunner(t)
	b.Env = []string{"TESTPLUGIN_VERSION=v1.2.3"}
	for arg, kind := range map[string]plugin.Kind{
		"auth": plugin.Auth, "secret": plugin.Secret, "database": plugin.Database, "database-single": plugin.Database,
	} {
		b.Args = []string{arg}
		if got, err := r.Probe(t.Context(), b); err != nil || got != (plugin.Info{Kind: kind, Version: "v1.2.3"}) {
			t.Errorf("%s: got %+v, %v, want %s v1.2.3", arg, got, err, kind)
		}
	}
	for name, content := range map[string]string{"text": "not a program", "script": "#!/bin/sh\necho hello\nsleep 60\n"} {
		if err := os.WriteFile(filepath.Join(r.Directory(), name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
		sum, _ := r.Sum(name)
		_, err := r.Probe(t.Context(), plugin.Binary{Name: name, Command: name, SHA256: sum})
		wantError(t, err, plugin.StartFailed, false)
	}
}

// flakyStorage fails its first read.
type flakyStorage struct {
	plugin.MemoryStorage
	failed atomic.Bool
}

func (s *flakyStorage) Get(ctx context.Context, key string) ([]byte, bool, error) {
	if !s.failed.Swap(true) {
		return nil, false, errors.New("no leader")
	}
	return s.MemoryStorage.Get(ctx, key)
}

func TestInitializationIsRepeatedOnlyAfterAFailureOfTheStorage(t *testing.T) {
	t.Parallel()
	r, binary := newRunner(t)
	binary.Env = []string{"TESTPLUGIN_START=initialize"}
	cfg := backendConfig(binary, plugin.Secret)
	cfg.Storage = &flakyStorage{}
	b := r.Backend(cfg)
	poll.Until(t, "a process that serves", func() bool { _, err := b.Start(t.Context()); return err == nil })
	if configure(t, b); r.Status()[0].Starts != 2 {
		t.Errorf("got %+v, want two starts", r.Status())
	}
}
