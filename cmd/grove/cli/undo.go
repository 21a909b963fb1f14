package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	undoPath = "sys/grove/undo"
	// undoPatience is the time after its first 503 for which a refused undo is repeated.
	undoPatience = time.Minute
	undoPause    = 500 * time.Millisecond
	// These bounds keep a report on one screen.
	undoRows, undoNames = 9, 2
)

var requestIDForm = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// undoFlags describe the undo of one request.
type undoFlags struct {
	dryRun bool
	yes    yesFlag
	to     string
}

func newUndo(env *process.Env) *cobra.Command {
	var list undoListFlags
	var f undoFlags
	var erase bool
	c := clientCommand(env, "undo [ID]", "List the recent destructive requests, or undo one", cobra.MaximumNArgs(1),
		func(s *session, args []string) error {
			switch {
			case len(args) == 0 && (f != undoFlags{} || erase):
				return errors.New("-dry-run, -yes, -to and -erase need the ID of a request: `grove undo` lists them")
			case len(args) == 0:
				return list.print(s)
			case s.flags.Changed("search") || s.flags.Changed("limit") || list.retained:
				return errors.New("-search, -limit and -retained belong to the list: an undo always takes the whole request")
			case erase && (f.dryRun || f.to != ""):
				return errors.New("-erase brings nothing back, so it takes neither -dry-run nor -to")
			}
			id := strings.ToLower(strings.TrimSpace(args[0]))
			if !requestIDForm.MatchString(id) { // the error omits the argument, which may be a token
				return errors.New("want the ID of a request, such as 3f2b8c1e-7a4d-4e9b-b0c6-5d1f2a3e4b5c: `grove undo` lists them")
			}
			if erase {
				return s.eraseRetained(id, f.yes)
			}
			return s.undoRequest(id, f)
		})
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would return, but change nothing")
	f.yes.register(c)
	c.Flags().StringVar(&f.to, "to", "",
		"bring a retained mount back at this path of its namespace, or a retained namespace under this name")
	c.Flags().BoolVar(&erase, "erase", false, "erase the retained mounts of the request now, instead of bringing them back")
	c.Flags().BoolVar(&list.retained, "retained", false, "list only the requests whose mounts are retained")
	c.Flags().StringVar(&list.search, "search", "", "list only the requests whose ID, caller or action has this text")
	c.Flags().IntVar(&list.limit, "limit", 20, "list at most this many requests, up to 1000")
	return c
}

func (s *session) eraseRetained(id string, yes yesFlag) error {
	if err := yes.confirm(s, "Erase the keys and secrets that are retained of this request?", "nothing was erased"); err != nil {
		return err
	}
	if _, err := s.delete("erasing the retained mounts", undoPath+"/"+id, nil); err != nil {
		return err
	}
	return s.printLine("Success! Erased the retained mounts of the request %s. Backups and the archive still have their keys.", id)
}

func (s *session) undoRequest(id string, f undoFlags) error {
	s.client.ExtendDefaultTimeout(fsm.ReplayTimeout)
	if !f.dryRun && f.yes.asks(s) {
		if err := s.confirmUndo(id, f.to); err != nil {
			return err
		}
	}
	a, report, err := s.sendUndo(id, f)
	if err != nil {
		return err
	}
	if s.print.ForHumans() {
		err = s.printLine("%s", formatUndo(report))
	} else {
		err = s.print.Response(a)
	}
	if text := report.Shortfall(); err == nil && text != "" && !f.dryRun {
		return process.Exit(2, errors.New(text))
	}
	return err
}

// confirmUndo shows the plan and asks. It does so even if nothing would return, because an undone
// revocation no longer limits the undo of an earlier one.
func (s *session) confirmUndo(id, to string) error {
	preview := *s
	preview.client = s.client.ForPreparation()
	_, plan, err := preview.sendUndo(id, undoFlags{dryRun: true, to: to})
	if err != nil {
		return err
	}
	if s.warn("%s", formatUndo(plan)); !s.confirm("Undo this request?") {
		return errors.New("nothing was undone")
	}
	return nil
}

// sendUndo repeats an undo only while a node refuses it without effect. A node that stops answering may have died
// of the undo, and a load balancer would take the repeat to the next one.
func (s *session) sendUndo(id string, f undoFlags) (*client.Response, *wire.UndoReport, error) {
	body := map[string]any{"dry_run": f.dryRun}
	if f.to != "" {
		body["to"] = f.to
	}
	var giveUp time.Time
	for {
		a, err := s.post("undoing the request", undoPath+"/"+id, body)
		refusal, answered := errors.AsType[*client.APIError](err)
		switch {
		case err == nil:
			report := new(wire.UndoReport)
			return a, report, a.DecodeData(report)
		case answered && refusal.Status < http.StatusInternalServerError || !answered && !isInterruption(err):
			return nil, nil, err
		case !answered || !refusal.NoEffect:
			return nil, nil, fmt.Errorf("%w\n\n%s", err, undoInterrupted)
		case giveUp.IsZero():
			giveUp = time.Now().Add(undoPatience)
			s.warn("%s\n\nTrying again for up to a minute.", capitalized(err.Error()))
		case time.Now().After(giveUp):
			return nil, nil, fmt.Errorf("%w\n\n%s", err, "It is safe to repeat this command, also at another node.")
		}
		select {
		case <-time.After(undoPause):
		case <-s.ctx.Done():
			return nil, nil, err
		}
	}
}

const undoInterrupted = "The undo has not finished, and a repeat of this command continues it. First check with " +
	"`grove operator raft autopilot state` that all nodes are healthy. If one has run out of memory, raise its limit."

// isInterruption reports whether a connection has broken after the request was sent.
func isInterruption(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "read" || op.Op == "write"
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// formatUndo returns a report or a plan for people.
func formatUndo(r *wire.UndoReport) string {
	lines := []string{"Request " + r.Request}
	if !r.Time.IsZero() {
		lines[0] += " of " + r.Time.UTC().Format(time.RFC3339)
	}
	rows := r.Rows(undoNames)
	for _, row := range rows[:min(len(rows), undoRows)] {
		names := output.Truncate(strings.Join(row.Names, ", "), 100)
		if more := row.Count - len(row.Names); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, fmt.Sprintf("%s: %s (%d): %s", row.Verdict, row.Kind, row.Count, names))
		if row.Reason != "" {
			lines = append(lines, "    "+row.Reason)
		}
	}
	if more := len(rows) - undoRows; more > 0 {
		lines = append(lines, fmt.Sprintf("-dry-run -format=json shows the further groups (%d).", more))
	}
	if command := r.RevokeCommand(); command != "" {
		lines = append(lines, "An undo ends no token. To revoke those that would have ended, with their leases and tied certificates, run:",
			"    "+command)
	}
	switch {
	case r.DryRun:
		lines = append(lines, "Dry run: "+cmp.Or(r.Shortfall(), "nothing was changed")+".")
	case r.Shortfall() != "":
	case len(rows) == 0:
		lines = append(lines, "Success! The request had ended nothing, and no longer limits the undo of an earlier one.")
	case len(r.StaysAway)+len(r.Outside) > 0:
		lines = append(lines, "Success! The request is undone, except for what stays.")
	default:
		lines = append(lines, "Success! The request is undone.")
	}
	for i := range lines {
		lines[i] = output.SingleLine(lines[i])
	}
	return strings.Join(lines, "\n")
}
