// Command testplugin is a login, secrets and database plugin for tests. Package plugintest describes it.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	dbplugin "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5"
	"github.com/openbao/openbao/sdk/v2/plugin"

	"github.com/tokengrove/grove/test/plugintest/outside"
)

var (
	version    = os.Getenv("TESTPLUGIN_VERSION")
	startFault = os.Getenv("TESTPLUGIN_START")
)

func main() {
	switch startFault {
	case "exit":
		exit("told to exit at the start")
	case "hang":
		<-time.After(time.Hour)
	}
	var err error
	switch kind := append(os.Args, "secret")[1]; kind {
	case "secret":
		err = plugin.ServeMultiplex(&plugin.ServeOpts{BackendFactoryFunc: newSecretsEngine})
	case "auth":
		err = plugin.Serve(&plugin.ServeOpts{BackendFactoryFunc: newLoginMethod})
	case "database":
		dbplugin.ServeMultiplex(func() (any, error) { return &database{}, nil })
	case "database-single":
		dbplugin.Serve(&database{})
	default:
		err = fmt.Errorf("unknown type %q", kind)
	}
	if err != nil {
		exit(err.Error())
	}
}

func exit(why string) {
	fmt.Fprintln(os.Stderr, why)
	os.Exit(3)
}

// runFault misbehaves in the named way, or does nothing for the empty name.
func runFault(ctx context.Context, name string, system outside.System) error {
	switch name {
	case "":
		return nil
	case "crash":
		exit("told to crash")
	case "freeze":
		err := syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		<-time.After(100 * time.Millisecond) // the signal may reach another thread first
		return err
	case "hang":
		<-ctx.Done()
		return ctx.Err()
	case "hold":
		if system == "" {
			return errNotConfigured
		}
		id, err := system.Hold()
		for err == nil && slices.Contains(system.Held(), id) {
			time.Sleep(5 * time.Millisecond)
			err = ctx.Err()
		}
		return err
	}
	d, err := time.ParseDuration(name)
	<-time.After(d)
	return err
}
