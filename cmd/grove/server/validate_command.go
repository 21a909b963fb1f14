package server

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/livelog"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// NewValidateCommand returns the command `grove validate`.
func NewValidateCommand(env *process.Env) *cobra.Command {
	var configs []string
	command := &cobra.Command{
		Use: "validate PATH...", Short: "Check the configuration of a server without starting it",
		Args: func(_ *cobra.Command, args []string) error {
			if len(configs)+len(args) == 0 {
				return errors.New("name a configuration file or folder, such as /etc/grove")
			}
			return nil
		},
		Long: "Read configuration files or folders as the server does, " +
			"with the certificates and keys that they name. Nothing is started, written or sent. " +
			"Options without an effect, and likely mistakes such as an expired certificate, are warnings; " +
			"an error ends the command with exit code 1. " +
			"A note says what a stolen disk reveals. " +
			"For storage in Consul, a database or a bucket, it prints the configuration that replaces the file.",
		Example: "  grove validate /etc/grove",
		RunE: func(_ *cobra.Command, args []string) error {
			c, _, warnings, err := validateConfig(slices.Concat(configs, args), env)
			if unsupported, ok := errors.AsType[*unsupportedStorageError](err); ok {
				return printReplacement(env, unsupported)
			}
			if err != nil {
				return err
			}
			for _, w := range warnings {
				if _, err := fmt.Fprintln(env.Stderr, "Warning:", w); err != nil {
					return err
				}
			}
			if _, err := fmt.Fprintln(env.Stderr, "Note:", c.describeDisk()); err != nil {
				return err
			}
			_, err = fmt.Fprintln(env.Stdout, "Success! The configuration is valid.")
			return err
		},
	}
	command.Flags().StringArrayVar(&configs, "config", nil, "the same as PATH, as the server takes it; repeatable")
	return command
}

// validateConfig reads a configuration as a starting server does, and returns it with its warnings.
func validateConfig(paths []string, env *process.Env) (*config, *nodeConfig, []string, error) {
	c, warnings, err := loadConfig(paths, env)
	if err != nil {
		return nil, nil, nil, err
	}
	if err := cmp.Or(c.Seal.validate(), c.Seal.checkStored(c.Storage.Path)); err != nil {
		return nil, nil, nil, err
	}
	nc, err := c.nodeConfig(hclog.New(&hclog.LoggerOptions{
		Output: env.Stderr, Level: hclog.Warn, DisableTime: true,
	}))
	if err != nil {
		return nil, nil, nil, err
	}
	plan, err := c.initializePlan()
	if err != nil {
		return nil, nil, nil, err
	}
	if err := c.checkInitializeSeal(c.Storage.Path); err != nil {
		return nil, nil, nil, err
	}
	if err := nc.cluster.Validate(); err != nil {
		return nil, nil, nil, fmt.Errorf("configuration: %w", err)
	}
	if _, err := livelog.New(env.Stderr, c.LogLevel, c.LogFormat); err != nil {
		return nil, nil, nil, err
	}
	return c, nc, slices.Concat(warnings, plan.IgnoredRestrictions(), c.review(time.Now())), nil
}

// printReplacement prints the configuration that replaces a file, and returns the command's error.
func printReplacement(env *process.Env, unsupported *unsupportedStorageError) error {
	text, err := unsupported.replacement()
	if err != nil {
		return err
	}
	if _, err := fmt.Fprint(env.Stdout, text); err != nil {
		return err
	}
	return fmt.Errorf("configuration: Grove has no storage %q. Replace %s with the printed configuration, and copy "+
		`the data from the running old server with "grove migrate"`, unsupported.block.Type, unsupported.block.File)
}
