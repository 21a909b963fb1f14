package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// session is one client command under way.
type session struct {
	ctx    context.Context
	env    *process.Env
	client *client.Client
	print  *output.Printer

	nonInteractive bool // ask for nothing
}

// runFunc is what a client command does.
type runFunc func(s *session, args []string) error

// clientCommand makes a client command with the flags that all have.
func clientCommand(env *process.Env, use, short string, args cobra.PositionalArgs, do runFunc) *cobra.Command {
	f := &client.Flags{}
	c := &cobra.Command{Use: use, Short: short, Args: args}
	f.Register(c)
	format := c.Flags().String("format", "", "output format: table, json or yaml; also GROVE_FORMAT or VAULT_FORMAT")
	field := c.Flags().String("field", "", "print only the value of this field")
	nonInteractive := c.Flags().Bool("non-interactive", false, "fail instead of prompting for a password or token")
	formats := cobra.FixedCompletions([]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp)
	if err := c.RegisterFlagCompletionFunc("format", formats); err != nil {
		panic(err) // the flag is registered above
	}
	markCommon(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		cl, err := f.NewClient(env)
		if err != nil {
			return err
		}
		p, err := output.NewPrinter(env, *format, *field)
		if err != nil {
			return err
		}
		return do(&session{ctx: cmd.Context(), env: env, client: cl, print: p, nonInteractive: *nonInteractive}, args)
	}
	return c
}

// request is what a client command asks of the server.
type request struct {
	action string // was tried, for the error: "looking up token"
	method string
	path   string // below /v1/
	query  url.Values
	body   map[string]any // nil: none
}

// do calls the server, and names what was tried when that fails. A wrapped answer is printed, and
// ends the command: there is nothing in it that it could go on with.
func (s *session) do(r request) (*client.Response, error) {
	var body any
	if r.body != nil {
		body = r.body
	}
	a, err := s.client.Call(s.ctx, r.method, r.path, r.query, body)
	var exit *process.ExitError
	if errors.As(err, &exit) {
		return a, process.Exit(exit.Code, fmt.Errorf("error %s: %w", r.action, exit.Err))
	}
	if err == nil {
		err = s.print.Warnings(a.Fields)
	}
	if err == nil && a.WrapInfo() != nil {
		if err := s.print.Response(a); err != nil {
			return a, err
		}
		return a, process.Exit(0, nil)
	}
	return a, err
}

// put is do with a body.
func (s *session) put(what, path string, body map[string]any) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodPut, path: path, body: body})
}

// get is do without one.
func (s *session) get(what, path string) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodGet, path: path})
}

// list asks for a list, whatever proxy is between.
func (s *session) list(what, path string, query url.Values) (*client.Response, error) {
	q := url.Values{"list": {"true"}}
	maps.Copy(q, query)
	return s.do(request{action: what, method: http.MethodGet, path: path, query: q})
}

// printLine prints a line for people.
func (s *session) printLine(format string, args ...any) error {
	_, err := fmt.Fprintf(s.env.Stdout, format+"\n", args...)
	return err
}

// printRevoked prints a line, and how many tokens were revoked if the server says it.
func (s *session) printRevoked(a *client.Response, format string, args ...any) error {
	if a.Revoked != "" {
		format += "\nTokens revoked: %s, and all below them"
		args = append(args, a.Revoked)
	}
	return s.printLine(format, args...)
}

// isNotFound reports whether the API said that there is nothing: an empty 404.
func isNotFound(err error) bool {
	var api *client.APIError
	return errors.As(err, &api) && api.Status == http.StatusNotFound && len(api.Messages) == 0
}

// replaceNotFound says so plainly.
func replaceNotFound(err error, format string, args ...any) error {
	if isNotFound(err) {
		return process.Exit(2, fmt.Errorf(format, args...))
	}
	return err
}

// column is one of a table of objects: its head, and the key of its cells.
type column struct{ head, key string }

// printColumns prints a list of objects.
func (s *session) printColumns(list any, cs []column) error {
	heads := make([]string, len(cs))
	for i, c := range cs {
		heads[i] = c.head
	}
	var rows [][]string
	objects, _ := list.([]any)
	for _, o := range objects {
		m, _ := o.(map[string]any)
		cells := make([]string, len(cs))
		for i, c := range cs {
			cells[i] = output.Text(m[c.key])
		}
		rows = append(rows, cells)
	}
	return output.WriteTable(s.env.Stdout, heads, rows)
}
