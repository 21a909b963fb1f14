package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/explainapi"
)

// exitDenied is the exit code of `grove policy test` and `grove token why` for a request that would
// be refused. The codes 1 and 2 mean that the test has failed.
const exitDenied = 3

// policyTestFlags are the flags of `grove policy test` and `grove token why`. texts maps request fields
// to string flags.
type policyTestFlags struct {
	policies []string
	texts    map[string]*string
}

var policyTestTexts = []struct{ flag, field, usage string }{
	{"accessor", "accessor", "test the token with this accessor"},
	{"token", "token", "test this token; - reads it from standard input"},
	{"entity-id", "entity_id", "with -policy: the token belongs to this entity"},
	{"request-wrap-ttl", "wrap_ttl", "the tested request asks for a wrapped response with this TTL"},
}

func newPolicyTest(env *process.Env) *cobra.Command {
	f := &policyTestFlags{texts: map[string]*string{}}
	c := clientCommand(env, "test CAPABILITY PATH [KEY=VALUE...]", "Tell whether a request would be allowed, and why",
		cobra.MinimumNArgs(2), f.run)
	c.Long = "Tell whether a request would be allowed, and name the rule, ancestor, lock, " +
		"budget or quota that decides. The request is not " +
		"carried out. It is that of the current token, unless -accessor, -token or -policy names another. " +
		"KEY=VALUE are its parameters. " +
		"The exit code is 0 if it would be allowed, and 3 if it would be refused."
	c.Flags().StringArrayVar(&f.policies, "policy", nil, "test a token that has exactly these policies; repeatable")
	for _, t := range policyTestTexts {
		f.texts[t.field] = c.Flags().String(t.flag, "", t.usage)
	}
	return c
}

func (f *policyTestFlags) run(s *session, args []string) error {
	body, err := f.body(s, args)
	if err != nil {
		return err
	}
	a, err := s.post("testing the request", explainapi.Path, body)
	if err != nil {
		return err
	}
	var answer explainapi.Answer
	if err := a.DecodeData(&answer); err != nil {
		return err
	}
	if s.print.ForHumans() {
		err = s.printExplanation(args[0], &answer)
	} else {
		err = s.print.Object(a.Data(), nil)
	}
	if err == nil && !answer.Allowed {
		return process.Exit(exitDenied, nil)
	}
	return err
}

// body sends an empty flag too, so that an unset variable does not test the current token.
func (f *policyTestFlags) body(s *session, args []string) (body map[string]any, err error) {
	body = map[string]any{"capability": args[0], "path": strings.TrimPrefix(strings.TrimPrefix(args[1], "/v1/"), "/")}
	for _, t := range policyTestTexts {
		if s.flags.Changed(t.flag) {
			body[t.field] = *f.texts[t.field]
		}
	}
	if body["token"] == "-" {
		if body["token"], err = readLine(s.env.Stdin); err != nil {
			return nil, fmt.Errorf("reading the token: %w", err)
		}
	}
	if len(f.policies) > 0 {
		body["policies"] = f.policies
	}
	if len(args) > 2 {
		body["parameters"], err = s.parseFields(args[2:])
	}
	return body, err
}

// printExplanation prints the decision, its cause, and the matching rules of the ancestor that
// refuses or else of the token.
func (s *session) printExplanation(capability string, a *explainapi.Answer) error {
	rules := a.Rules
	if a.RefusedBy != nil {
		rules = a.RefusedBy.Rules
	}
	return s.printVerdict(a.Allowed, capability+" on "+a.Path, a.Sentence(), rules)
}

func (s *session) printVerdict(allowed bool, question, cause string, rules []acl.MatchedRule) error {
	verdict := output.Line{Text: "Allowed: " + question, Style: output.Green}
	if !allowed {
		verdict = output.Line{Text: "Denied: " + question, Style: output.Red}
	}
	if err := s.print.Lines(verdict, output.Line{Text: cause}); err != nil || len(rules) == 0 {
		return err
	}
	if err := s.printLine(""); err != nil {
		return err
	}
	return output.WriteTable(s.env.Stdout, []string{"Policy", "Line", "Pattern", "Capabilities", "Effect"},
		ruleCells(rules))
}

func ruleCells(rules []acl.MatchedRule) (rows [][]string) {
	for _, r := range rules {
		capabilities, effect := strings.Join(r.Capabilities, ", "), "overruled"
		if r.Conditional {
			capabilities += " (with conditions)"
		}
		if r.Decides {
			effect = "decides"
		}
		rows = append(rows, []string{r.Policy, fmt.Sprint(r.Line), r.Pattern, capabilities, effect})
	}
	return rows
}
