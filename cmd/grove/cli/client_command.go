package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// session is the state of a running client command.
type session struct {
	ctx    context.Context
	env    *process.Env
	client *client.Client
	print  *output.Printer
	reach  tokenReach
	flags  *pflag.FlagSet
	undo   *undoNotices

	tolerated error // a refusal that the command has ignored, and that may explain its later failure

	nonInteractive bool // never prompt
	exactValues    bool // key=value arguments are stored as they are, not read as settings
	reportsMisses  bool // see reportMiss
}

// runFunc is the body of a client command.
type runFunc func(s *session, args []string) error

// clientCommand returns a command that has the common flags and runs do with a new session.
func clientCommand(env *process.Env, use, short string, args cobra.PositionalArgs, do runFunc) *cobra.Command {
	f := &client.Flags{Permission: routePermission}
	c := &cobra.Command{Use: use, Short: short, Args: args}
	f.Register(c)
	format := c.Flags().String("format", "", "output format: table, json or yaml; also GROVE_FORMAT or VAULT_FORMAT")
	field := c.Flags().String("field", "", "print only the value of this field")
	nonInteractive := c.Flags().Bool("non-interactive", false, "fail instead of prompting for a password or token")
	markCommon(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		cl, err := f.NewClient(env)
		if err != nil {
			return err
		}
		cl.UseTokenHelper(cmd.Context(), env)
		p, err := output.NewPrinter(env, *format, *field)
		if err != nil {
			return err
		}
		s := &session{
			ctx: cmd.Context(), env: env, client: cl, print: p, reach: tokenReachOf(cmd),
			flags: cmd.Flags(), nonInteractive: *nonInteractive, undo: &undoNotices{offers: cl.CollectUndoOffers()},
		}
		defer s.printUndoNotices()
		if err := do(s, args); err != nil {
			return &sessionError{err, s}
		}
		return nil
	}
	return c
}

// addFormatCompletions lets shells complete the common flag -format of c and its subcommands.
func addFormatCompletions(c *cobra.Command) {
	if f := c.Flags().Lookup("format"); f != nil && f.Annotations[commonAnnotation] != nil {
		formats := cobra.FixedCompletions([]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp)
		if err := c.RegisterFlagCompletionFunc(f.Name, formats); err != nil {
			panic(err) // the flag exists, and has no other completion
		}
	}
	for _, sub := range c.Commands() {
		addFormatCompletions(sub)
	}
}

// request is an API request of a client command.
type request struct {
	action string // for error messages, such as "looking up token"
	method string
	path   string // below /v1/
	query  url.Values
	body   map[string]any // nil: none
	// success is an optional line that precedes the warnings, so that those are read last.
	success string
}

// do sends a request and prints the response's warnings. If the response is wrapped, the command
// cannot use its content: do then prints the wrapping token and returns an error with exit code 0.
func (s *session) do(r request) (*client.Response, error) {
	a, err := s.call(r)
	if exit, ok := errors.AsType[*process.ExitError](err); ok {
		return a, process.Exit(exit.Code, fmt.Errorf("error %s: %w", r.action, exit.Err))
	}
	if err == nil && r.success != "" && a.WrapInfo() == nil {
		err = s.printLine("%s", r.success)
	}
	if err == nil {
		err = errors.Join(s.print.Warnings(a.Fields), s.print.Advice(a.Advice))
	}
	if err == nil && a.WrapInfo() != nil {
		if err := s.print.Response(a); err != nil {
			return a, err
		}
		return a, process.Exit(0, nil)
	}
	return a, err
}

// put sends a PUT request.
func (s *session) put(what, path string, body map[string]any) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodPut, path: path, body: body})
}

// get sends a GET request.
func (s *session) get(what, path string) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodGet, path: path})
}

// getWithQuery sends a GET request with parameters.
func (s *session) getWithQuery(what, path string, query url.Values) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodGet, path: path, query: query})
}

// post sends a POST request.
func (s *session) post(what, path string, body map[string]any) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodPost, path: path, body: body})
}

// delete sends a DELETE request.
func (s *session) delete(what, path string, query url.Values) (*client.Response, error) {
	return s.do(request{action: what, method: http.MethodDelete, path: path, query: query})
}

// write sends a request with a body.
func (s *session) write(method, path string, body map[string]any) (*client.Response, error) {
	return s.do(request{action: "writing data to " + path, method: method, path: path, body: body})
}

// read sends a GET request for an object. A 404 with content is no error: the response for a
// deleted version of a secret has its metadata.
func (s *session) read(path string, query url.Values) (*client.Response, error) {
	a, err := s.getWithQuery("reading "+path, path, query)
	if !isNotFoundWithContent(a, err) {
		return a, replaceNotFound(err, "no value found at %s", path)
	}
	if err := s.print.Warnings(a.Fields); err != nil || len(a.Data()) > 0 {
		return a, err
	}
	return a, process.Exit(2, fmt.Errorf("no value found at %s", path))
}

// list sends a GET request with list=true, because some proxies reject the LIST method.
func (s *session) list(what, path string, query url.Values) (*client.Response, error) {
	q := url.Values{"list": {"true"}}
	maps.Copy(q, query)
	return s.getWithQuery(what, path, q)
}

// printLine prints a message to standard output.
func (s *session) printLine(format string, args ...any) error {
	_, err := fmt.Fprintln(s.env.Stdout, output.EscapeControls(fmt.Sprintf(format, args...)))
	return err
}

// printResponse prints the response of a request, unless the request has failed.
func (s *session) printResponse(a *client.Response, err error) error {
	if err != nil {
		return err
	}
	return s.print.Response(a)
}

// printDecoded lets show print the decoded data of a response for people. With -format or -field,
// it prints the response itself.
func printDecoded[T any](p *output.Printer, a *client.Response, show func(T) error) error {
	if !p.ForHumans() {
		return p.Response(a)
	}
	var data T
	if err := a.DecodeData(&data); err != nil {
		return err
	}
	return show(data)
}

// printDecodedData is printDecoded for commands whose JSON and YAML have only the data of the response.
func printDecodedData[T any](p *output.Printer, a *client.Response, show func(T) error) error {
	if !p.ForHumans() {
		return p.Object(a.Data(), nil)
	}
	return printDecoded(p, a, show)
}

// warn prints a message to standard error.
func (s *session) warn(format string, args ...any) {
	fmt.Fprintln(s.env.Stderr, output.EscapeControls(fmt.Sprintf(format, args...)))
}

// printRevoked prints a message and, if the server reports it, the number of revoked tokens.
func (s *session) printRevoked(a *client.Response, format string, args ...any) error {
	if a.Revoked != "" {
		format += "\nTokens revoked: %s, and all below them"
		args = append(args, a.Revoked)
	}
	return s.printLine(format, args...)
}

// isNotFound reports whether err is a 404 response without error messages.
func isNotFound(err error) bool {
	var api *client.APIError
	return errors.As(err, &api) && api.Status == http.StatusNotFound && len(api.Messages) == 0
}

// isNotFoundWithContent reports whether a response is a 404 that has the envelope of a success.
func isNotFoundWithContent(a *client.Response, err error) bool {
	return hasStatus(err, http.StatusNotFound) && a.Fields["request_id"] != nil && a.Fields["errors"] == nil
}

// replaceNotFound replaces a not-found error with the given message and returns other errors
// unchanged.
func replaceNotFound(err error, format string, args ...any) error {
	if isNotFound(err) {
		return process.Exit(2, fmt.Errorf(format, args...))
	}
	return err
}

// column is a table column: its heading and the JSON key of its values.
type column struct{ head, key string }

// printColumns prints a list of JSON objects as a table.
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
