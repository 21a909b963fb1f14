package cli

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

const namespacesPath = "sys/namespaces"

func newNamespace(env *process.Env) *cobra.Command {
	return group("namespace", "Create, list, limit, lock and delete namespaces",
		newNamespaceCreate(env), newNamespaceList(env), newNamespacePatch(env), newNamespaceDelete(env),
		newNamespaceLock(env), newNamespaceUnlock(env), newNamespaceLimits(env), newNamespaceAllow(env),
		clientCommand(env, "lookup NAME", "Show a child namespace", cobra.ExactArgs(1), withChild(lookUpNamespace)))
}

// parseNamespacePath refuses an empty argument, which may be an unset variable, and segments that would
// select another route.
func parseNamespacePath(arg string) (string, error) {
	text := strings.Trim(strings.TrimSpace(arg), "/")
	if slices.ContainsFunc(strings.Split(text, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }) {
		return "", fmt.Errorf("%q is not the name of a namespace", arg)
	}
	return text, nil
}

// withChild passes the name of a direct child, which is the only argument, to do.
func withChild(do func(s *session, name string) error) runFunc {
	return func(s *session, args []string) error {
		name, err := parseNamespacePath(args[0])
		if err != nil {
			return err
		}
		if parent, child := path.Split(name); parent != "" {
			return fmt.Errorf("the name %q has a slash: use -namespace=%s, and the name %s", name, s.namespaceBelow(parent), child)
		}
		return do(s, name)
	}
}

// namespaceBelow returns the full path of a descendant of the session's namespace.
func (s *session) namespaceBelow(relative string) string {
	return path.Join(s.client.Namespace(), relative)
}

// namespaceMetadata returns the body that sets pairs, and removes keys.
func namespaceMetadata(pairs, removed []string) (map[string]any, error) {
	metadata := map[string]any{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, fmt.Errorf("-custom-metadata=%s: want KEY=VALUE", pair)
		}
		metadata[key] = value
	}
	for _, key := range removed {
		metadata[key] = nil
	}
	return map[string]any{"custom_metadata": metadata}, nil
}

const namespaceMetadataUsage = "description of the namespace as KEY=VALUE; may be repeated"

func newNamespaceCreate(env *process.Env) *cobra.Command {
	var pairs []string
	c := clientCommand(env, "create NAME", "Create a child namespace", cobra.ExactArgs(1),
		withChild(func(s *session, name string) error {
			body, err := namespaceMetadata(pairs, nil)
			if err != nil {
				return err
			}
			return s.printNamespace(request{action: "creating namespace", method: http.MethodPut, body: body}, name)
		}))
	c.Flags().StringArrayVar(&pairs, "custom-metadata", nil, namespaceMetadataUsage)
	return c
}

func newNamespacePatch(env *process.Env) *cobra.Command {
	var pairs, removed []string
	c := clientCommand(env, "patch NAME", "Change the metadata of a child namespace", cobra.ExactArgs(1),
		withChild(func(s *session, name string) error {
			if len(pairs)+len(removed) == 0 {
				return errors.New("nothing to change: pass -custom-metadata or -remove-custom-metadata")
			}
			body, err := namespaceMetadata(pairs, removed)
			if err != nil {
				return err
			}
			return s.printNamespace(request{action: "patching namespace", method: http.MethodPatch, body: body}, name)
		}))
	c.Flags().StringArrayVar(&pairs, "custom-metadata", nil, namespaceMetadataUsage)
	c.Flags().StringArrayVar(&removed, "remove-custom-metadata", nil, "key to remove from the metadata; may be repeated")
	return c
}

func lookUpNamespace(s *session, name string) error {
	return s.printNamespace(request{action: "looking up namespace", method: http.MethodGet}, name)
}

// printNamespace sends r to the route of a child, and prints the response.
func (s *session) printNamespace(r request, name string) error {
	r.path = namespacesPath + "/" + name
	a, err := s.do(r)
	return s.printResponse(a, replaceNotFound(err, "namespace not found: %s", s.namespaceBelow(name)))
}

func newNamespaceList(env *process.Env) *cobra.Command {
	var detailed bool
	c := clientCommand(env, "list", "List the child namespaces", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing namespaces", namespacesPath, nil)
		switch {
		case isNotFound(err) && !s.print.IsTable():
			return errors.Join(s.print.Encode(map[string]any{}), process.Exit(2, nil))
		case err != nil:
			return replaceNotFound(err, "no namespaces found")
		case s.print.Field != "":
			return s.print.FieldValue(a.Data()[s.print.Field])
		case !detailed:
			return s.print.List(a.Data()["keys"], "Keys")
		case !s.print.IsTable():
			return s.print.Response(a)
		}
		info, _ := a.Data()["key_info"].(map[string]any)
		return writeDetails(s.env.Stdout, a.Data()["keys"], info)
	})
	c.Flags().BoolVar(&detailed, "detailed", false, "also show the ID, the metadata and the lock of each")
	return c
}

func newNamespaceDelete(env *process.Env) *cobra.Command {
	var yes yesFlag
	c := clientCommand(env, "delete NAME", "Delete a child namespace with all that it holds", cobra.ExactArgs(1),
		withChild(func(s *session, name string) error {
			full := s.namespaceBelow(name) + "/"
			question := "Delete the namespace " + full + " with all its secrets, policies and tokens? " +
				"Only an archive or a backup brings all of it back."
			if err := yes.confirm(s, question, "nothing was deleted"); err != nil {
				return err
			}
			a, err := s.delete("deleting namespace", namespacesPath+"/"+name, nil)
			if err != nil || a.Data()["status"] == nil { // a warning has said that it does not exist
				return err
			}
			return s.printLine("Success! Namespace deleted at: %s", full)
		}))
	yes.register(c)
	return c
}

// lockTarget returns the optional argument of lock and unlock, which is "" for the session's own namespace.
func (s *session) lockTarget(args []string) (string, error) {
	if len(args) > 0 {
		return parseNamespacePath(args[0])
	}
	if s.client.Namespace() == "" {
		return "", errors.New("the root namespace has no lock: name another one as the argument, or with -namespace")
	}
	return "", nil
}

func newNamespaceLock(env *process.Env) *cobra.Command {
	var yes yesFlag
	c := clientCommand(env, "lock [PATH]", "Refuse all requests to a namespace and below it", cobra.MaximumNArgs(1),
		func(s *session, args []string) error {
			target, err := s.lockTarget(args)
			if err == nil && yes.asks(s) {
				err = s.mustConfirm("Lock the namespace "+s.namespaceBelow(target)+"/? "+
					"All requests and tokens in it and below it stop working until it is unlocked.", "nothing was locked")
			}
			if err != nil {
				return err
			}
			return s.printResponse(s.put("locking namespace", path.Join(namespacesPath, "api-lock/lock", target), nil))
		})
	yes.register(c)
	return c
}

func newNamespaceUnlock(env *process.Env) *cobra.Command {
	c := clientCommand(env, "unlock [PATH]", "Open the lock of a namespace", cobra.MaximumNArgs(1),
		func(s *session, args []string) error {
			target, err := s.lockTarget(args)
			if err != nil {
				return err
			}
			key, err := s.expand(s.flags.Lookup("unlock-key").Value.String())
			if err != nil {
				return fmt.Errorf("-unlock-key: %w", err)
			}
			_, err = s.do(request{
				action: "unlocking namespace", method: http.MethodPut, path: path.Join(namespacesPath, "api-lock/unlock", target),
				body:    map[string]any{"unlock_key": strings.TrimSpace(key)},
				success: "Success! Namespace unlocked: " + s.namespaceBelow(target) + "/",
			})
			return err
		})
	key := c.Flags().Lookup("unlock-key") // every other command ignores it
	key.Hidden, key.Annotations = false, nil
	key.Usage = "key that the lock has printed, @FILE, or - for standard input"
	return c
}
