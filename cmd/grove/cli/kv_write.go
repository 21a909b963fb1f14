package cli

import (
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

var errNoData = errors.New("must supply data as KEY=VALUE, @file or -")

func newKVPut(env *process.Env) *cobra.Command {
	var cas int
	c := kvCommand(env, "put PATH KEY=VALUE…", "Write a secret, replacing all its values",
		cobra.MinimumNArgs(1), func(s *kvSession, args []string) error {
			if len(args) == 1 {
				return errNoData
			}
			body, err := s.parseFields(args[1:])
			if err != nil {
				return err
			}
			p, err := s.locateSecret(args[0])
			if err != nil {
				return err
			}
			if p.versioned {
				body = versionBody(body, cas)
			} else if cas >= 0 {
				return fmt.Errorf("nothing was written: -cas needs KV version 2, and %s/ is a mount of version 1: "+
					"omit -cas to overwrite the secret", p.mount)
			}
			a, err := s.write(http.MethodPut, p.route("data"), body)
			if err != nil {
				return err
			}
			return s.printNewVersion(p, a)
		})
	c.Flags().IntVar(&cas, "cas", -1,
		"write only if this is the current version; 0: only if the secret does not exist; -1: always")
	return c
}

// versionBody returns the body that writes a version. A negative cas makes the write unconditional.
func versionBody(values map[string]any, cas int) map[string]any {
	options := map[string]any{}
	if cas >= 0 {
		options["cas"] = cas
	}
	return map[string]any{"data": values, "options": options}
}

// printNewVersion prints the response to a write of a secret.
func (s *kvSession) printNewVersion(p kvPath, a *client.Response) error {
	if a.IsEmpty() || !s.print.ForHumans() {
		return s.printOutcome(a, writtenMessage, p.route("data"))
	}
	return errors.Join(s.print.PathSection("Secret Path", p.route("data")), s.print.Section("Metadata", a.Data()))
}

// Messages for a response without content.
const (
	writtenMessage = "Success! Data written to: %s"
	deletedMessage = "Success! Data deleted (if it existed) at: %s"
)

// printOutcome prints the content of a response. If it has none, a table has the message instead.
func (s *kvSession) printOutcome(a *client.Response, message, path string) error {
	switch {
	case !a.IsEmpty():
		return s.print.Response(a)
	case s.print.IsTable():
		return s.printLine(message, output.SingleLine(path))
	}
	return nil
}

// writeAndPrint sends a request with a body, and prints its outcome.
func (s *kvSession) writeAndPrint(method, path string, body map[string]any) error {
	a, err := s.write(method, path, body)
	if err != nil {
		return err
	}
	return s.printOutcome(a, writtenMessage, path)
}

// kvPatch is a change of some values of a secret.
type kvPatch struct {
	method  string // "patch", "rw", or "" for the first that is allowed
	cas     int    // 0: any version
	remove  []string
	changes map[string]any
}

func newKVPatch(env *process.Env) *cobra.Command {
	var patch kvPatch
	c := kvCommand(env, "patch PATH [KEY=VALUE…]", "Change some values of a secret and keep the others",
		cobra.MinimumNArgs(1), func(s *kvSession, args []string) (err error) {
			if len(args) == 1 && len(patch.remove) == 0 {
				return errNoData
			}
			if patch.changes, err = s.parseFields(args[1:]); err != nil {
				return err
			}
			p, err := s.locateForRewrite(args[0], "patch")
			if err != nil {
				return err
			}
			a, err := patch.apply(s, p)
			if err != nil {
				return err
			}
			return s.printNewVersion(p, a)
		})
	c.Flags().IntVar(&patch.cas, "cas", 0, "patch only if this is the current version; 0: always")
	c.Flags().StringVar(&patch.method, "method", "",
		"patch sends a PATCH; rw reads the secret and writes it back (default: patch, and rw if that is refused)")
	c.Flags().StringArrayVar(&patch.remove, "remove-data", nil, "key to remove from the secret; may be repeated")
	return c
}

// locateForRewrite is locateVersioned with the message and exit code that Vault's CLI has for
// patch and rollback.
func (s *kvSession) locateForRewrite(arg, command string) (kvPath, error) {
	p, err := s.locateSecret(arg)
	if err == nil && !p.versioned {
		err = process.Exit(2, fmt.Errorf("K/V engine mount must be version 2 for %s support", command))
	}
	return p, err
}

func (patch kvPatch) apply(s *kvSession, p kvPath) (*client.Response, error) {
	switch patch.method {
	case "patch":
		return patch.merge(s, p)
	case "rw":
		return patch.readAndWrite(s, p)
	case "":
		a, err := patch.merge(s, p)
		if !hasStatus(err, http.StatusForbidden) && !hasStatus(err, http.StatusMethodNotAllowed) {
			return a, err
		}
		if a, err = patch.readAndWrite(s, p); err == nil {
			s.warn(`Data was written to %s by a read and a write. `+
				`Add the capability "patch" to your policy to do it in one step.`, p.route("data"))
		}
		return a, err
	}
	return nil, process.Exit(2,
		fmt.Errorf("unsupported method provided to -method flag: %s; want patch or rw", patch.method))
}

// merge lets the server apply the patch.
func (patch kvPatch) merge(s *kvSession, p kvPath) (*client.Response, error) {
	changes := maps.Clone(patch.changes)
	for _, key := range patch.remove {
		changes[key] = nil
	}
	cas := patch.cas
	if cas == 0 {
		cas = -1
	}
	return s.write(http.MethodPatch, p.route("data"), versionBody(changes, cas))
}

// readAndWrite applies the patch locally. The write fails if another one comes between.
func (patch kvPatch) readAndWrite(s *kvSession, p kvPath) (*client.Response, error) {
	current, err := s.readVersion(p, 0)
	if err != nil {
		return nil, err
	}
	if current.values == nil {
		return nil, process.Exit(2,
			fmt.Errorf("no data found at %s; patch only works on existing data", p.route("data")))
	}
	maps.Copy(current.values, patch.changes)
	for _, key := range patch.remove {
		delete(current.values, key)
	}
	if patch.cas > 0 && patch.cas != current.number {
		return nil, process.Exit(2,
			fmt.Errorf("check-and-set parameter did not match the current version of %s", p.route("data")))
	}
	return s.write(http.MethodPut, p.route("data"), versionBody(current.values, current.number))
}

// kvVersion is a version of a secret.
type kvVersion struct {
	number    int
	destroyed bool
	values    map[string]any // nil if the version is deleted or destroyed
}

// readVersion reads the version that a write builds on, or the current one for 0.
func (s *kvSession) readVersion(p kvPath, number int) (kvVersion, error) {
	reader := *s.session
	reader.client = s.client.Preparatory()
	a, err := reader.read(p.route("data"), p.versionQuery(number))
	if err != nil {
		return kvVersion{}, err
	}
	return decodeVersion(a)
}

// decodeVersion returns the version in the response to a read. Its number is 0 if there is none.
func decodeVersion(a *client.Response) (kvVersion, error) {
	var data struct {
		Metadata struct {
			Version   int
			Destroyed bool
		}
	}
	values, _ := a.Data()["data"].(map[string]any)
	err := a.DecodeData(&data)
	return kvVersion{data.Metadata.Version, data.Metadata.Destroyed, values}, err
}

func newKVRollback(env *process.Env) *cobra.Command {
	var version int
	c := kvCommand(env, "rollback PATH", "Write the values of an earlier version as a new version",
		cobra.ExactArgs(1), func(s *kvSession, args []string) error {
			if version <= 0 {
				return errors.New("version flag must be specified: want -version=N, with N above 0")
			}
			p, err := s.locateForRewrite(args[0], "rollback")
			if err != nil {
				return err
			}
			return s.rollBack(p, version)
		})
	c.Flags().IntVar(&version, "version", 0, "the version whose values become current")
	return c
}

func (s *kvSession) rollBack(p kvPath, version int) error {
	current, err := s.readVersion(p, 0)
	if err != nil {
		return err
	}
	earlier, err := s.readVersion(p, version)
	switch {
	case err != nil:
		return err
	case earlier.destroyed:
		return process.Exit(2, errors.New("cannot roll back to a version that has been destroyed"))
	case earlier.values == nil:
		return process.Exit(2, errors.New("cannot roll back to a version that has been deleted"))
	}
	return s.writeAndPrint(http.MethodPut, p.route("data"), versionBody(earlier.values, current.number))
}
