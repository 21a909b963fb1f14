package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

// fixture sets up mounts of a target and the servers behind them. It implements the part of
// testing.TB that package testservices needs to start its servers.
type fixture struct {
	testing.TB
	ctx      context.Context
	target   target
	dir      string
	cleanups []func()
	err      error
}

// withFixture runs a trial until it returns or calls Fatal, and then stops its servers.
func (l *lab) withFixture(ctx context.Context, t target, trial func(*fixture)) error {
	trialCtx, cancel := context.WithCancel(ctx)
	f := &fixture{ctx: trialCtx, target: t, dir: l.dir}
	var running sync.WaitGroup
	running.Go(func() { trial(f) })
	running.Wait()
	cancel()
	for _, cleanup := range slices.Backward(f.cleanups) {
		cleanup()
	}
	return errors.Join(f.err, ctx.Err())
}

func (f *fixture) Helper()                           {}
func (f *fixture) Context() context.Context          { return f.ctx }
func (f *fixture) Cleanup(cleanup func())            { f.cleanups = append(f.cleanups, cleanup) }
func (f *fixture) Skip(args ...any)                  { f.Fatal(args...) }
func (f *fixture) Fatalf(format string, args ...any) { f.Fatal(fmt.Sprintf(format, args...)) }

// Errorf ignores the complaints of the fakes. They expect exactly Grove's requests, and the peer's differ.
func (f *fixture) Errorf(string, ...any) {}

func (f *fixture) Fatal(args ...any) {
	f.err = errors.New(fmt.Sprint(args...))
	runtime.Goexit()
}

func (f *fixture) TempDir() string {
	dir, err := os.MkdirTemp(f.dir, "service")
	f.check(err)
	return dir
}

func (f *fixture) check(err error) {
	if err != nil {
		f.Fatal(err)
	}
}

// post sends a request of the set-up to the first node.
func (f *fixture) post(path string, body map[string]any) grovetest.Response {
	r, err := f.target.nodes()[0].Call(f.ctx, "POST", path, f.target.token, body)
	if err != nil || r.Status >= 300 {
		f.Fatalf("%s: status %d: %s (%v)", path, r.Status, r.Raw, err)
	}
	return r
}
