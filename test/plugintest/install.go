package plugintest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/plugintest/outside"
)

// Command is the name of the file that Install writes.
const Command = "testplugin"

// Package is the import path of the plugin's main package.
const Package = "github.com/tokengrove/grove/test/plugintest/testplugin"

// Build writes the plugin to a file. env holds further variables of the compiler. Unlike go build, go run keeps the
// binary in the build cache, so the test binaries of a run share one link step.
func Build(file string, env ...string) error {
	cmd := exec.Command("go", "run", "-exec", "cp", Package, file)
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building the test plugin: %w\n%s", err, out)
	}
	return nil
}

// build returns the binary.
var build = sync.OnceValues(func() ([]byte, error) {
	dir, err := os.MkdirTemp("", "plugintest")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, Command)
	if err := Build(path); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
})

// Install writes the plugin into a directory, and returns its registration as a secrets engine. For another type,
// set Args.
func Install(t testing.TB, dir string) plugin.Binary {
	t.Helper()
	content, err := build()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, Command), content, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	return plugin.Binary{Name: Command, Command: Command, SHA256: fmt.Sprintf("%x", sha256.Sum256(content))}
}

// RootPassword is the first root password of a NewOutside.
const RootPassword = "first-root-password"

// Outside is the folder that stands for the plugin's outside system.
type Outside = outside.System

// User is an account in an Outside.
type User = outside.User

// NewOutside returns an outside system without users.
func NewOutside(t testing.TB) Outside {
	t.Helper()
	o := Outside(t.TempDir())
	if err := o.Init(RootPassword); err != nil {
		t.Fatal(err)
	}
	return o
}
