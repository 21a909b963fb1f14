package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
	"github.com/tokengrove/grove/fsm/filter"
)

const (
	revokeByFilterPath = "sys/grove/tokens/revoke"
	maxPageSize        = 1000 // the server's limit
	filterUsage        = `select tokens, such as '"ci" in policies and meta.owner == "team-a"'; ` +
		`see grove token list -help`
	dryRunUsage = "show the effect and change nothing"
)

// queryOf returns the parameters that are not empty.
func queryOf(parameters map[string]string) url.Values {
	query := url.Values{}
	for name, value := range parameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}

// listFlags are the flags of `grove token list`.
type listFlags struct {
	filter, sort, after string
	limit               int
	all                 bool
}

func newTokenList(env *process.Env) *cobra.Command {
	f := &listFlags{}
	c := clientCommand(env, "list [TEXT...]", "List and count the tokens that match a text or a filter",
		cobra.ArbitraryArgs, f.run)
	c.Long = filterHelp()
	fl := c.Flags()
	fl.StringVar(&f.filter, "filter", "", "select tokens (default: all)")
	fl.StringVar(&f.sort, "sort", "",
		"created (default), expires, last_used, display_name, path, accessor, or a field of budgets or usage "+
			"such as budget_used; a leading - reverses")
	fl.IntVar(&f.limit, "limit", 100, "number of tokens to show, at most 1000; 0 only counts")
	fl.StringVar(&f.after, "after", "", "continue after this cursor of an earlier list")
	fl.BoolVar(&f.all, "all", false, "show all matching tokens")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	return c
}

func filterHelp() string {
	var b strings.Builder
	b.WriteString(`List and count tokens. Each word of TEXT must be in a token's name, role, owner or metadata, or at
the start of its accessor. -filter takes conditions, such as

  "ci" in policies and meta.owner == "team-a" and not expires < "24h"

A token or an accessor alone selects that token.

Operators: == != < <= > >= in, contains, matches, is empty; and, or, not. Fields:
`)
	for _, f := range filter.Fields() {
		fmt.Fprintf(&b, "\n  %-14s %s", f.Name, f.Help)
	}
	return b.String()
}

func (f *listFlags) run(s *session, args []string) error {
	a, err := f.readPages(s, args)
	if err != nil {
		return err
	}
	type listing struct {
		Tokens []view.Token
		Count  int64
		Next   string
	}
	return printDecoded(s.print, a, func(page listing) error {
		summary := pluralize(page.Count, "token")
		if len(page.Tokens) == 0 {
			return s.printLine("%s", summary)
		}
		if page.Next != "" {
			summary = fmt.Sprintf("%d of %s. For more, add -all or -after=%s", len(page.Tokens), summary, page.Next)
		}
		err = s.print.Lines(view.TokensWithCounts(page.Tokens, f.filter+" "+f.sort, time.Now(), s.print.Width)...)
		fmt.Fprintf(s.env.Stderr, "\n%s\n", output.SingleLine(summary))
		return err
	})
}

// readPages returns one page or, with -all, the last page with the tokens of all pages.
func (f *listFlags) readPages(s *session, args []string) (*client.Response, error) {
	conditions, text, err := s.searchTerms(f.filter, args)
	if err != nil {
		return nil, err
	}
	query := queryOf(map[string]string{
		"filter": conditions, "search": text, "sort": f.sort, "after": f.after, "limit": strconv.Itoa(f.limit),
	})
	if f.all {
		query.Set("limit", strconv.Itoa(maxPageSize))
	}
	lists := map[string][]any{"tokens": {}, "keys": {}}
	for {
		a, err := s.listTokens(query)
		if err != nil || !f.all || a.Data() == nil {
			return a, err
		}
		for name := range lists {
			more, _ := a.Data()[name].([]any)
			lists[name] = append(lists[name], more...)
			a.Data()[name] = lists[name]
		}
		next, _ := a.Data()["next"].(string)
		if next == "" {
			a.Body, err = json.Marshal(a.Fields)
			return a, err
		}
		query.Set("after", next)
	}
}

// listTokens reads one page. A text may be a token that the caller cannot look up, so it travels in
// a body. Other lists use GET, which earlier servers also accept.
func (s *session) listTokens(query url.Values) (*client.Response, error) {
	r := request{action: "listing tokens", method: http.MethodGet, path: "sys/grove/tokens", query: query}
	if !query.Has("search") {
		return s.do(r)
	}
	r.method, r.query, r.body = http.MethodPost, nil, map[string]any{}
	for name := range query {
		r.body[name] = query.Get(name)
	}
	a, err := s.do(r)
	if hasStatus(err, http.StatusMethodNotAllowed) {
		return nil, process.Exit(2,
			errors.New("the server is too old to search for a text: use -filter, or upgrade the server"))
	}
	return a, err
}

// revokeByFilter runs `grove token revoke -filter`.
func (f *revokeFlags) revokeByFilter(s *session, args []string) error {
	switch {
	case len(args) > 0 || f.self || f.accessor || f.mode != "":
		return errors.New("-filter cannot be combined with an argument, -self, -accessor or -mode; " +
			"is the filter in quotes?")
	case strings.TrimSpace(f.filter) == "":
		return errors.New("-filter is empty")
	case s.flags.Changed("expect") && !f.yes:
		return errors.New("-expect needs -yes")
	case !f.dryRun && !f.yes && !s.canConfirm():
		return errors.New("cannot ask for confirmation without a terminal: preview with -dry-run, and revoke with -yes")
	}
	text, err := s.withoutTokens(f.filter)
	if err != nil {
		return err
	}
	body := map[string]any{"filter": text}
	if s.flags.Changed("expect") {
		body["expect"] = f.expect
	}
	switch {
	case f.dryRun:
		return s.printDryRun(revokeByFilterPath, body)
	case !f.yes:
		confirmed, err := s.confirmRevocation(body)
		if err != nil {
			return err
		}
		body["expect"] = confirmed
	}
	a, err := s.put("revoking tokens", revokeByFilterPath, body)
	if err != nil {
		return err
	}
	return printReport(s.print, a, f.yes)
}

// confirmRevocation shows a dry run, and returns the number of tokens that the user confirmed.
func (s *session) confirmRevocation(body map[string]any) (int64, error) {
	a, err := s.dryRun(revokeByFilterPath, body)
	if err != nil {
		return 0, err
	}
	var r view.Report
	hasUncounted := bytes.Contains(a.Body, []byte("not adopted yet")) || bytes.Contains(a.Body, []byte("batch tokens would end"))
	if err := a.DecodeData(&r); err != nil || (r.Tokens == 0 && !hasUncounted) {
		return 0, err
	}
	// The preview belongs to the question, so it must be visible if standard output is redirected.
	terminal := *s.env
	terminal.Stdout = terminal.Stderr
	p, err := output.NewPrinter(&terminal, "table", "")
	if err != nil {
		return 0, err
	}
	if err := errors.Join(printReport(p, a, true), p.Warnings(a.Fields)); err != nil {
		return 0, err
	}
	question := "Revoke " + pluralize(r.Tokens, "token") + "?"
	if r.Tokens == 0 {
		question = "Revoke the matches that are not counted?"
	}
	if !s.confirmDestruction(question) {
		return 0, errors.New("nothing was revoked")
	}
	return r.Tokens, nil
}

// printDryRun shows the effect that a request to a revocation endpoint would have.
func (s *session) printDryRun(path string, body map[string]any) error {
	a, err := s.dryRun(path, body)
	if err != nil {
		return err
	}
	if s.print.ForHumans() {
		defer s.warnOfNoUndo()
	}
	return errors.Join(printReport(s.print, a, true), s.print.Warnings(a.Fields))
}

// printReport prints the response to a dry run or to a revocation by filter.
func printReport(p *output.Printer, a *client.Response, withTables bool) error {
	return printDecoded(p, a, func(r view.Report) error {
		effect := pluralize(r.Tokens, "token")
		if r.Tokens > r.Matched {
			effect += fmt.Sprintf(" (%d selected, %s)", r.Matched, pluralize(r.Tokens-r.Matched, "descendant"))
		}
		effect += leasesAndCertificates(&r)
		summary := output.Line{Text: "Success! Revoked " + effect}
		if r.DryRun {
			summary = output.Line{Text: "Would revoke " + effect, Style: output.Bold}
		} else if r.Tokens == 0 {
			summary.Text = "No token matches among the stored ones, which exclude batch tokens"
		}
		if !withTables {
			return p.Lines(summary)
		}
		return p.Lines(append(r.Tables(time.Now(), p.Width), summary)...)
	})
}
