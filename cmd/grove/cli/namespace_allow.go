package cli

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/engine/remote"
)

const allowancesPath = "sys/grove/namespace-allowances"

// allowanceEdit holds the flags of `grove namespace allow`.
type allowanceEdit struct {
	addresses, plugins []string
	remove             bool
}

func newNamespaceAllow(env *process.Env) *cobra.Command {
	var e allowanceEdit
	c := clientCommand(env, "allow PATH", "Show or change the guarded addresses and the plugins that a namespace may use",
		cobra.ExactArgs(1), e.run)
	c.Flags().StringArrayVar(&e.addresses, "destination", nil,
		"IP address or CIDR block, with an optional port, that its engines may call; may be repeated")
	c.Flags().StringArrayVar(&e.plugins, "plugin", nil,
		"plugin that it may run with the rights of the nodes, as TYPE/NAME; may be repeated")
	c.Flags().BoolVar(&e.remove, "remove", false, "withdraw the named entries instead of adding them")
	return c
}

func (e *allowanceEdit) run(s *session, args []string) error {
	target, err := parseNamespacePath(args[0])
	if err != nil {
		return err
	}
	changes := len(e.addresses)+len(e.plugins) > 0
	if e.remove && !changes {
		return errors.New("nothing to remove: pass -destination or -plugin")
	}
	for i, text := range e.addresses {
		d, err := remote.ParseDestination(text)
		if err != nil {
			return fmt.Errorf("-destination: %w", err)
		}
		e.addresses[i] = d.String() // as the server lists it
	}
	route := allowancesPath + "/" + target
	a, err := s.do(request{action: "reading the allowance", method: http.MethodGet, path: route})
	if err != nil || !changes {
		return s.printResponse(a, replaceNotFound(err, "namespace not found: %s", target))
	}
	body := map[string]any{"cas": a.Data()["digest"]} // the old lists must not undo a concurrent edit
	if err := errors.Join(e.apply(body, a.Data(), "addresses", e.addresses),
		e.apply(body, a.Data(), "plugins", e.plugins)); err != nil {
		return err
	}
	return s.printResponse(s.put("changing the allowance", route, body))
}

// apply puts one of the present lists into body, with or without the entries.
func (e *allowanceEdit) apply(body, present map[string]any, field string, entries []string) error {
	listed, _ := present[field].([]any)
	list := slices.Clone(listed)
	for _, entry := range entries {
		switch {
		case !e.remove:
			list = append(list, entry)
		case !slices.Contains(listed, any(entry)):
			return fmt.Errorf("nothing was changed: %s is not among the namespace's own %s, which are %v", entry, field, listed)
		default:
			list = slices.DeleteFunc(list, func(other any) bool { return other == entry })
		}
		body[field] = list
	}
	return nil
}
