package cli

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newKVGet(env *process.Env) *cobra.Command {
	var version int
	c := kvCommand(env, "get PATH", "Read a secret", cobra.ExactArgs(1), func(s *kvSession, args []string) error {
		p, err := s.locateSecret(args[0])
		if err != nil {
			return err
		}
		a, err := s.read(p.route("data"), p.versionQuery(version))
		if err != nil {
			return err
		}
		return s.printSecret(p, a)
	})
	c.Flags().IntVar(&version, "version", 0, "the version to read (default: the current one)")
	return c
}

// versionQuery selects a version of a secret, or the current one for 0.
func (p kvPath) versionQuery(version int) url.Values {
	if !p.versioned || version <= 0 {
		return nil
	}
	return url.Values{"version": {strconv.Itoa(version)}}
}

// printSecret prints the response to a read of a secret.
func (s *kvSession) printSecret(p kvPath, a *client.Response) error {
	switch {
	case s.print.Field != "" && p.versioned:
		return s.printSecretField(p, a)
	case !s.print.ForHumans():
		return s.print.Response(a)
	case !p.versioned:
		return s.print.Section("Data", a.Data())
	}
	metadata, _ := a.Data()["metadata"].(map[string]any)
	values, _ := a.Data()["data"].(map[string]any)
	return errors.Join(
		s.print.PathSection("Secret Path", p.route("data")),
		s.print.Section("Metadata", metadata),
		s.printLine(""),
		s.print.Section("Data", values))
}

// printSecretField prints one value of a version. The field "data" stands for all values, unless
// the secret has a key of that name.
func (s *kvSession) printSecretField(p kvPath, a *client.Response) error {
	values, ok := a.Data()["data"].(map[string]any)
	if !ok {
		return process.Exit(2, fmt.Errorf("no data found at %s", p.route("data")))
	}
	value, ok := values[s.print.Field]
	if !ok && s.print.Field == "data" {
		value = values
	}
	if value == nil {
		return fmt.Errorf("field %q not present in secret", s.print.Field)
	}
	return s.print.FieldValue(value)
}

func newKVList(env *process.Env) *cobra.Command {
	var recursive bool
	c := kvCommand(env, "list [FOLDER]", "List the secrets and folders in a folder",
		cobra.MaximumNArgs(1), func(s *kvSession, args []string) error {
			return s.listFolder(args, recursive)
		})
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "list the secrets at all depths, and no folders")
	return c
}

func newKVScan(env *process.Env) *cobra.Command {
	return kvCommand(env, "scan [FOLDER]", "List all secrets below a folder",
		cobra.MaximumNArgs(1), func(s *kvSession, args []string) error {
			return s.listFolder(args, true)
		})
}

// listFolder lists the folder in args, or without one the top of the mount in -mount.
func (s *kvSession) listFolder(args []string, recursive bool) error {
	p, err := s.locate(strings.Join(args, ""))
	if err != nil {
		return err
	}
	path, query := p.route("metadata"), url.Values{}
	if recursive {
		query.Set("recursive", "true")
	}
	a, err := s.list("listing "+path, path, query)
	if isNotFound(err) && !s.print.IsTable() {
		return errors.Join(s.print.Encode(map[string]any{}), process.Exit(2, nil))
	}
	if err != nil {
		return replaceNotFound(err, "no value found at %s", path)
	}
	if !s.print.IsTable() && s.print.Field == "" { // the bare list has no place for warnings
		warnings, _ := a.Fields["warnings"].([]any)
		for _, w := range warnings {
			s.warn("WARNING! %v", w)
		}
	}
	return s.print.List(a.Data()["keys"], "Keys")
}
