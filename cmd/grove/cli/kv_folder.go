package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// folderOperation moves, copies or erases a secret or a folder in one step.
type folderOperation struct {
	route       string // below sys/grove/kv/
	verb, doing string
	done        string
	parameters  []string // the API's names of the arguments

	recursive, dryRun    bool
	expect               int
	asksFirst, confirmed bool
}

// folderResult is the data of the response to a folderOperation.
type folderResult struct {
	Secrets, Versions int64
	Keys              []string // only of a dry run
}

func newKVMove(env *process.Env) *cobra.Command {
	o := &folderOperation{
		route: "move", verb: "move", doing: "moving", done: "Moved", parameters: []string{"from", "to"},
	}
	return o.command(env, "move FROM TO", "Move a secret or a folder with its history")
}

func newKVCopy(env *process.Env) *cobra.Command {
	o := &folderOperation{
		route: "copy", verb: "copy", doing: "copying", done: "Copied", parameters: []string{"from", "to"},
	}
	return o.command(env, "copy FROM TO", "Copy a secret or a folder with its history")
}

func newKVErase(env *process.Env) *cobra.Command {
	o := &folderOperation{
		route: "delete", verb: "erase", doing: "erasing", done: "Erased", parameters: []string{"path"}, asksFirst: true,
	}
	c := o.command(env, "erase PATH", "Erase a secret or a folder with its history")
	c.Flags().BoolVar(&o.confirmed, "yes", false, "do not ask for confirmation")
	return c
}

func (o *folderOperation) command(env *process.Env, use, short string) *cobra.Command {
	c := kvCommand(env, use, short, cobra.ExactArgs(len(o.parameters)), o.run)
	c.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "the arguments name folders, with all secrets below them")
	c.Flags().BoolVar(&o.dryRun, "dry-run", false,
		"check the request and list the affected secrets, but change nothing")
	c.Flags().IntVar(&o.expect, "expect", -1,
		"change nothing unless exactly this many secrets are affected; -1: any number")
	return c
}

func (o *folderOperation) run(s *kvSession, args []string) error {
	if o.expect < -1 {
		return fmt.Errorf("-expect=%d: want the number of secrets", o.expect)
	}
	body, paths := map[string]any{}, make([]string, len(args))
	for i, arg := range args {
		var err error
		if paths[i], err = o.path(s, arg); err != nil {
			return err
		}
		body[o.parameters[i]] = paths[i]
	}
	if o.expect >= 0 {
		body["expect"] = o.expect
	}
	if o.dryRun {
		body["dry_run"] = true
	} else if o.asksFirst && !o.confirmed {
		n, err := o.confirm(s, paths)
		if err != nil {
			return err
		}
		body["expect"] = n
	}
	a, err := s.put(o.doing+" "+paths[0], "sys/grove/kv/"+o.route, body)
	if err != nil {
		return o.explainMissing(err, paths[0])
	}
	return o.print(s, a, paths)
}

// explainMissing replaces the API's advice for a missing secret, a final slash, with that of the command.
func (o *folderOperation) explainMissing(err error, path string) error {
	if !o.recursive && hasStatus(err, http.StatusNotFound) {
		return process.Exit(2, fmt.Errorf("no secret found at %s; add -recursive to %s a folder", path, o.verb))
	}
	return replaceNotFound(err, "no value found at %s", path)
}

// path returns an argument as the API takes it. Only -recursive selects a folder, so an unset
// variable in secret/team/$NAME does not.
func (o *folderOperation) path(s *kvSession, arg string) (string, error) {
	full, err := s.fullPath(arg)
	switch {
	case err != nil:
		return "", err
	case o.recursive:
		return full + "/", nil
	case trimPath(arg) == "" || strings.HasSuffix(strings.TrimSpace(arg), "/"):
		return "", fmt.Errorf("%s/ is a folder: name a secret, or add -recursive to %s a folder", full, o.verb)
	}
	return full, nil
}

// confirm shows a dry run, and returns the number of secrets that the user has confirmed.
func (o *folderOperation) confirm(s *kvSession, paths []string) (int64, error) {
	if !s.canConfirm() {
		return 0, fmt.Errorf("without an archive there is no undo: check it with -dry-run, and add -yes to %s %s", o.verb, paths[0])
	}
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodPut, "sys/grove/kv/"+o.route, nil, map[string]any{
		"path": paths[0], "dry_run": true,
	})
	if hasStatus(err, http.StatusNotFound) {
		return 0, nil // the request erases nothing, but keeps an undo from bringing the secrets back
	} else if err != nil {
		return 0, o.explainMissing(err, paths[0])
	}
	var r folderResult
	if err := a.DecodeData(&r); err != nil {
		return 0, err
	}
	if o.expect >= 0 && r.Secrets != int64(o.expect) {
		return 0, process.Exit(2,
			fmt.Errorf("%s has %s, but -expect is %d; nothing was changed", paths[0], r, o.expect))
	}
	const shown = 20
	for _, key := range r.Keys[:min(len(r.Keys), shown)] {
		s.warn("  %s", output.SingleLine(key))
	}
	if len(r.Keys) > shown {
		s.warn("  and %d more", len(r.Keys)-shown)
	}
	if !s.confirmDestruction(fmt.Sprintf("Erase %s at %s?", r, output.SingleLine(paths[0]))) {
		return 0, errors.New("nothing was erased")
	}
	return r.Secrets, nil
}

// String returns the numbers in words.
func (r folderResult) String() string {
	if r.Versions == 0 { // the token may not read the metadata
		return pluralize(r.Secrets, "secret")
	}
	return pluralize(r.Secrets, "secret") + " with " + pluralize(r.Versions, "version")
}

func (o *folderOperation) print(s *kvSession, a *client.Response, paths []string) error {
	return printDecoded(s.print, a, func(r folderResult) error {
		subject := output.SingleLine(fmt.Sprintf("%s from %s", r, strings.Join(paths, " to ")))
		if !o.dryRun {
			return s.printLine("Success! %s %s", o.done, subject)
		}
		if o.asksFirst {
			defer s.warnOfNoUndo()
		}
		return errors.Join(s.print.List(a.Data()["keys"], "Keys"), s.printLine("\nDry run: would %s %s", o.verb, subject))
	})
}
