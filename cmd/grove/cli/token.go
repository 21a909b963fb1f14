package cli

import (
	"errors"
	"net/http"
	"sort"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// tokenArg returns the token or accessor argument, or "" if there is none.
func tokenArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return strings.TrimSpace(args[0])
}

func newTokenLookup(env *process.Env) *cobra.Command {
	var accessor bool
	c := clientCommand(env, "lookup [TOKEN | ACCESSOR]", "Show a token (default: the current token)",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			r := request{action: "looking up token", method: http.MethodGet, path: "auth/token/lookup-self"}
			switch id := tokenArg(args); {
			case accessor && id == "":
				return errors.New("-accessor needs an accessor")
			case accessor:
				r.method, r.path, r.body = http.MethodPost, "auth/token/lookup-accessor", map[string]any{"accessor": id}
			case id != "":
				r.method, r.path, r.body = http.MethodPost, "auth/token/lookup", map[string]any{"token": id}
			}
			a, err := s.do(r)
			if err != nil {
				return err
			}
			defer s.print.NoteNarrowedRoot(a.Data()["policies"], a.Data()["limits"])
			return s.print.Response(a)
		})
	c.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	return c
}

func newTokenRenew(env *process.Env) *cobra.Command {
	var accessor bool
	var increment string
	c := clientCommand(env, "renew [TOKEN | ACCESSOR]", "Renew a token (default: the current token)",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			path, body := "auth/token/renew-self", map[string]any{}
			switch id := tokenArg(args); {
			case accessor && id == "":
				return errors.New("-accessor needs an accessor")
			case accessor:
				path, body["accessor"] = "auth/token/renew-accessor", id
			case id != "":
				path, body["token"] = "auth/token/renew", id
			}
			if increment != "" {
				body["increment"] = increment
			}
			return s.printResponse(s.put("renewing token", path, body))
		})
	c.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	c.Flags().StringVarP(&increment, "increment", "i", "", "requested TTL")
	return c
}

func newTokenCapabilities(env *process.Env) *cobra.Command {
	var accessor bool
	c := clientCommand(env, "capabilities [TOKEN | ACCESSOR] PATH", "Show a token's capabilities on a path",
		cobra.RangeArgs(1, 2), func(s *session, args []string) error {
			last := len(args) - 1
			path, body := "sys/capabilities-self", map[string]any{"path": args[last]}
			switch id := tokenArg(args[:last]); {
			case accessor && id == "":
				return errors.New("-accessor needs an accessor and a path")
			case accessor:
				path, body["accessor"] = "sys/capabilities-accessor", id
			case id != "":
				path, body["token"] = "sys/capabilities", id
			}
			a, err := s.post("listing capabilities", path, body)
			if err != nil {
				return err
			}
			return s.printCapabilities(a.Data())
		})
	c.Flags().BoolVar(&accessor, "accessor", false, "the first argument is an accessor")
	return c
}

func (s *session) printCapabilities(data map[string]any) error {
	list, _ := data["capabilities"].([]any)
	words := make([]string, len(list))
	for i, e := range list {
		words[i] = output.Text(e)
	}
	sort.Strings(words)
	if !s.print.IsTable() {
		return s.print.Encode(words)
	}
	return s.printLine("%s", strings.Join(words, ", "))
}
