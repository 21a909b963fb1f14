package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// trimPath removes surrounding spaces and slashes from a path argument.
func trimPath(arg string) string { return strings.Trim(strings.TrimSpace(arg), "/") }

var (
	builtInRoute = lazyregexp.New(`^(sys|auth|identity)(/|$)`)
	// freelyNamedRoute matches the built-in routes whose final name may end in a space.
	freelyNamedRoute = lazyregexp.New(`^identity/(entity|group)/name/|^sys/(mounts|auth|audit|audit-hash|` +
		`policies/password|(leases/)?revoke-(prefix|force)|grove/(own/)?locks|grove/notices|` +
		`storage/raft/snapshot-auto/\w+)/`)
)

// exactPath is trimPath for a path that may end in a name. It keeps the final spaces of the name,
// because "db " and "db" are two objects.
func exactPath(arg string) string {
	trimmed := trimPath(arg)
	endsInName := !builtInRoute.MatchString(trimmed) || freelyNamedRoute.MatchString(trimmed)
	if !endsInName || strings.HasSuffix(strings.TrimSpace(arg), "/") {
		return trimmed
	}
	return exactName(strings.TrimLeft(arg, " "))
}

// mountPath returns the path of a mount or an audit device. It keeps the spaces around the path,
// because without them the command would act on another mount.
func (s *session) mountPath(arg string) string {
	path := exactName(arg)
	if strings.HasSuffix(strings.TrimSpace(path), "/") { // spaces after the final slash show that all are padding
		path = exactName(strings.TrimSpace(path))
	}
	if path != strings.TrimSpace(path) {
		s.warn("The path %q starts or ends with a space, which is a part of the name.", path)
	}
	return path
}

// exactName removes surrounding slashes, and the line breaks and tabs that no name can contain.
func exactName(arg string) string { return strings.Trim(arg, "/\t\r\n") }

func newRead(env *process.Env) *cobra.Command {
	return clientCommand(env, "read PATH [KEY=VALUE…]", "Read any path",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			path := exactPath(args[0])
			query, err := s.parseQuery(args[1:])
			if err != nil {
				return err
			}
			return s.printResponse(s.read(path, query))
		})
}

func newWrite(env *process.Env) *cobra.Command {
	return writeCommand(env, http.MethodPut, "write", "Write to any path")
}

func newPatch(env *process.Env) *cobra.Command {
	return writeCommand(env, http.MethodPatch, "patch", "Change some fields at any path")
}

// writeCommand returns a command that sends its arguments as the body of a request.
func writeCommand(env *process.Env, method, name, short string) *cobra.Command {
	var force bool
	c := clientCommand(env, name+" PATH [KEY=VALUE…]", short,
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			if len(args) == 1 && !force {
				return errors.New("must supply data as KEY=VALUE, @file or -, or use -force")
			}
			path := exactPath(args[0])
			body, err := s.parseFields(args[1:])
			if err != nil {
				return err
			}
			if err := s.confirmAuthorityRequest(method, path, body); err != nil {
				return err
			}
			a, err := s.write(method, path, body)
			if err != nil {
				return err
			}
			if a.IsEmpty() && warnsOfUnknownSerial(a.Fields["warnings"]) {
				return process.Exit(2, errors.New("nothing was revoked: the mount has no valid certificate with this serial number"))
			}
			if a.IsEmpty() && s.print.Field == "" {
				if !s.print.IsTable() {
					return s.print.IndentedJSON(a.Body)
				}
				return s.printLine("Success! Data written to: %s", path)
			}
			return s.print.Response(a)
		})
	c.Flags().BoolVarP(&force, "force", "f", false, "write without data")
	return c
}

func newList(env *process.Env) *cobra.Command {
	detailed := false
	c := clientCommand(env, "list PATH [KEY=VALUE…]", "List the keys below any path",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			path := exactPath(args[0])
			query, err := s.parseQuery(args[1:])
			if err != nil {
				return err
			}
			a, err := s.list("listing "+path, path, query)
			if !s.print.IsTable() && (isNotFound(err) || err == nil && a.Data()["keys"] == nil) {
				return errors.Join(s.print.Encode(map[string]any{}), process.Exit(2, nil))
			}
			if err != nil {
				return replaceNotFound(err, "no value found at %s", path)
			}
			if s.print.Field != "" {
				return s.print.FieldValue(a.Data()[s.print.Field])
			}
			if info, ok := a.Data()["key_info"].(map[string]any); ok && detailed && s.print.IsTable() {
				return writeDetails(s.env.Stdout, a.Data()["keys"], info)
			}
			return s.print.List(a.Data()["keys"], "Keys")
		})
	c.Flags().BoolVar(&detailed, "detailed", false, "also show the details of each key")
	return c
}

// writeDetails writes a line for each key, with a column for each property that a key has in info.
func writeDetails(w io.Writer, keys any, info map[string]any) error {
	properties := map[string]bool{}
	for _, of := range info { // order: the names are sorted below
		m, _ := of.(map[string]any)
		for name := range m { // order: the names are sorted below
			properties[name] = true
		}
	}
	names := slices.Sorted(maps.Keys(properties))
	list, _ := keys.([]any)
	var rows [][]string
	for _, k := range list {
		cells := []string{output.Text(k)}
		of, _ := info[cells[0]].(map[string]any)
		for _, name := range names {
			cell := ""
			if v := of[name]; v != nil {
				cell = output.Text(v)
			}
			cells = append(cells, cell)
		}
		rows = append(rows, cells)
	}
	slices.SortFunc(rows, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	return output.WriteTable(w, append([]string{"Keys"}, names...), rows)
}

func newDelete(env *process.Env) *cobra.Command {
	return clientCommand(env, "delete PATH [KEY=VALUE…]", "Delete any path",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			path := exactPath(args[0])
			query, err := s.parseQuery(args[1:])
			if err != nil {
				return err
			}
			if err := s.confirmAuthorityRequest(http.MethodDelete, path, nil); err != nil {
				return err
			}
			a, err := s.delete("deleting "+path, path, query)
			if err != nil {
				return err
			}
			if !a.IsEmpty() {
				return s.print.Response(a)
			}
			if !s.print.IsTable() {
				return s.print.IndentedJSON(a.Body)
			}
			return s.printLine("Success! Data deleted (if it existed) at: %s", path)
		})
}

func newUnwrap(env *process.Env) *cobra.Command {
	return clientCommand(env, "unwrap [TOKEN | -]", "Retrieve a wrapped response; a wrapping token works only once",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			s.client.WrapTTL = "" // VAULT_WRAP_TTL must not wrap the response again
			var body map[string]any
			if len(args) > 0 {
				t, err := s.expand(args[0])
				if err != nil {
					return fmt.Errorf("reading the wrapping token: %w", withoutPath(err))
				}
				if err := s.client.LoadToken(); err != nil {
					return err
				}
				if t = strings.TrimSpace(t); s.client.Token == "" {
					s.client.Token = t
				} else if t != s.client.Token {
					body = map[string]any{"token": t}
				}
			}
			a, err := s.put("unwrapping", "sys/wrapping/unwrap", body)
			if err != nil {
				return replaceNotFound(err, "could not find wrapped response")
			}
			return s.print.Response(a)
		})
}
