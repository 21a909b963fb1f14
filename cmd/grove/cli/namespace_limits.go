package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
)

const namespaceLimitsPath = "sys/grove/namespace-limits"

// namespaceLimitFlags are the flags of the limits, with the fields that they set.
var namespaceLimitFlags = []struct{ name, field, usage string }{
	{"memory", "memory_bytes", "memory of all that the child stores, such as 256MiB"},
	{"mounts", "mounts", "number of its mounts and namespaces"},
	{"tokens", "tokens", "number of its service tokens"},
	{"rate", "rate", "its requests per second at each node"},
}

func newNamespaceLimits(env *process.Env) *cobra.Command {
	c := clientCommand(env, "limits [NAME]", "Show limits and usage, or set the limits of a child namespace",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			changes := map[string]any{}
			for _, f := range namespaceLimitFlags {
				if flag := s.flags.Lookup(f.name); flag.Changed {
					changes[f.field] = flag.Value.String()
				}
			}
			switch {
			case len(args) > 0:
				return withChild(func(s *session, name string) error { return limitChild(s, name, changes) })(s, args)
			case len(changes) > 0:
				return errors.New("name the child whose limits to set: only its parent changes the limits of a namespace")
			}
			return showAllLimits(s)
		})
	for _, f := range namespaceLimitFlags {
		c.Flags().String(f.name, "", f.usage+"; 0 restores the default")
	}
	return c
}

// limitChild applies the changes, which may be none, and prints the limits.
func limitChild(s *session, name string, changes map[string]any) error {
	path := namespaceLimitsPath + "/" + name
	if len(changes) > 0 {
		if _, err := s.put("setting limits", path, changes); err != nil {
			return err
		}
	}
	a, err := s.do(request{action: "reading limits", method: http.MethodGet, path: path})
	if err != nil || !s.print.IsTable() || s.print.Field != "" {
		return s.printResponse(a, err)
	}
	return writeLimits(s, []any{a.Data()})
}

// showAllLimits prints the session's namespace, unless that is the root namespace, and its children. Other formats
// than a table have only the former, or in the root namespace the latter.
func showAllLimits(s *session) error {
	var rows []any
	isTable := s.print.IsTable() && s.print.Field == ""
	if s.client.Namespace() != "" {
		a, err := s.do(request{action: "reading limits", method: http.MethodGet, path: namespaceLimitsPath})
		if err != nil || !isTable {
			return s.printResponse(a, err)
		}
		rows = append(rows, a.Data())
	}
	a, err := s.list("listing limits", namespaceLimitsPath, nil)
	switch {
	case len(rows) > 0 && isNotFound(err):
		return writeLimits(s, rows)
	case err != nil || !isTable:
		return s.printResponse(a, replaceNotFound(err, "no namespaces found"))
	}
	children, _ := a.Data()["key_info"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(children)) {
		rows = append(rows, children[name])
	}
	return writeLimits(s, rows)
}

func writeLimits(s *session, answers []any) error {
	var rows []struct {
		Path          string
		Limits, Usage map[string]int64
	}
	text, err := json.Marshal(answers)
	if err == nil {
		err = json.Unmarshal(text, &rows)
	}
	if err != nil {
		return fmt.Errorf("reading limits: %w", err)
	}
	w := tabwriter.NewWriter(s.env.Stdout, 0, 0, 4, ' ', 0)
	fmt.Fprintln(w, "Namespace\tMemory\tMounts\tTokens\tRate\n---------\t------\t------\t------\t----")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s of %s\t%d of %d\t%d of %d\t%d/s\n", r.Path,
			fsm.FormatBytes(r.Usage["memory_bytes"]), fsm.FormatBytes(r.Limits["memory_bytes"]),
			r.Usage["mounts"], r.Limits["mounts"], r.Usage["tokens"], r.Limits["tokens"], r.Limits["rate"])
	}
	return w.Flush()
}
