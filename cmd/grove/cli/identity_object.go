package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// identityFlags set the fields that entities and groups have in common.
type identityFlags struct {
	policies, metadata []string
	changed            func(flag string) bool
}

func (f *identityFlags) register(c *cobra.Command, policyUsage, metadataUsage string) {
	c.Flags().StringArrayVar(&f.policies, "policy", nil, policyUsage)
	c.Flags().StringArrayVar(&f.metadata, "metadata", nil, metadataUsage)
	f.changed = c.Flags().Changed
}

// body returns the fields whose flags are set. The API replaces all metadata, so the result
// includes the stored keys.
func (f *identityFlags) body(stored map[string]string) (map[string]any, error) {
	body := map[string]any{}
	if f.changed("policy") {
		body["policies"] = slices.DeleteFunc(f.policies, func(name string) bool { return name == "" })
	}
	if !f.changed("metadata") {
		return body, nil
	}
	metadata := map[string]string{}
	maps.Copy(metadata, stored)
	for _, pair := range f.metadata {
		switch key, value, ok := strings.Cut(pair, "="); {
		case !ok || key == "":
			return nil, fmt.Errorf("-metadata=%s: want key=value", pair)
		case value == "":
			delete(metadata, key)
		default:
			metadata[key] = value
		}
	}
	body["metadata"] = metadata
	return body, nil
}

func newIdentityRead(env *process.Env, kind identityKind) *cobra.Command {
	return clientCommand(env, "read "+kind.argument(), "Show the stored fields",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			o, err := s.findIdentity(kind, args[0])
			if err != nil {
				return err
			}
			return s.print.Response(o.response)
		})
}

func newIdentityCreate(env *process.Env, kind identityKind) *cobra.Command {
	var f identityFlags
	var external bool
	c := clientCommand(env, "create NAME", "Create a new "+string(kind),
		cobra.ExactArgs(1), func(s *session, args []string) error {
			body, err := f.body(nil)
			if err != nil {
				return err
			}
			if err := s.checkNameIsFree(kind, args[0]); err != nil {
				return err
			}
			if body["name"] = args[0]; external {
				body["type"] = "external"
			}
			return s.printResponse(s.put("creating the "+string(kind), "identity/"+string(kind), body))
		})
	f.register(c, "policy to attach; repeatable", "metadata as key=value; repeatable")
	if kind == groupKind {
		c.Flags().BoolVar(&external, "external", false, "take the members from a login method")
	}
	return c
}

// checkNameIsFree keeps a creation from changing an existing object, as the API would.
func (s *session) checkNameIsFree(kind identityKind, name string) error {
	if strings.TrimSpace(name) == "" {
		return errors.New("the name is empty")
	}
	o, err := s.lookUpIdentity(kind, map[string]any{"name": name})
	if o != nil {
		return process.Exit(2,
			fmt.Errorf("the %s %q exists already: change it with %s"+orAsk, kind, o.Name,
				s.command(fmt.Sprintf("identity %s update", kind))))
	}
	return err
}

func newIdentityUpdate(env *process.Env, kind identityKind) *cobra.Command {
	var f identityFlags
	var name string
	c := clientCommand(env, "update "+kind.argument(), "Change the name, policies or metadata",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			if f.changed("name") && strings.TrimSpace(name) == "" {
				return errors.New("-name is empty")
			}
			o, err := s.findToChange(kind, args[0])
			if err != nil {
				return err
			}
			body, err := f.body(o.Metadata)
			if err != nil {
				return err
			}
			if name != "" {
				body["name"], o.Name = name, name
			}
			a, err := s.put("updating the "+string(kind), kind.path(o.ID), body)
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Updated %s: %s", kind, o.Name)
		})
	f.register(c, "replace the policies; repeatable; an empty value removes all",
		"set a key as key=value, or remove it with key=; repeatable")
	c.Flags().StringVar(&name, "name", "", "new name")
	c.MarkFlagsOneRequired("name", "policy", "metadata")
	return c
}

func newIdentityDelete(env *process.Env, kind identityKind) *cobra.Command {
	return clientCommand(env, "delete "+kind.argument(), "Delete one "+string(kind),
		cobra.ExactArgs(1), func(s *session, args []string) error {
			o, err := s.findToChange(kind, args[0])
			if err != nil {
				return err
			}
			a, err := s.delete("deleting the "+string(kind), kind.path(o.ID), nil)
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Deleted %s: %s", kind, o.Name)
		})
}

func newIdentityDisable(env *process.Env) *cobra.Command {
	return clientCommand(env, "disable ENTITY", "Refuse the tokens and logins of an entity",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			return s.setDisabled(args[0], true, "Disabled")
		})
}

func newIdentityEnable(env *process.Env) *cobra.Command {
	return clientCommand(env, "enable ENTITY", "Accept a disabled entity again",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			return s.setDisabled(args[0], false, "Enabled")
		})
}

func (s *session) setDisabled(entity string, disabled bool, done string) error {
	find := s.findIdentityID
	if disabled {
		find = s.findIDToChange
	}
	id, err := find(entityKind, entity)
	if err != nil {
		return err
	}
	a, err := s.put("updating the entity", entityKind.path(id), map[string]any{"disabled": disabled})
	if err != nil {
		return err
	}
	return s.printSuccess(a, "%s entity: %s", done, entity)
}

func newIdentityMerge(env *process.Env) *cobra.Command {
	var into string
	var keep []string
	c := clientCommand(env, "merge ENTITY…", "Merge entities into another one",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			if into == "" {
				return errors.New("-into is needed: it names the entity that remains")
			}
			ids, err := s.findIDsToChange(entityKind, append([]string{into}, args...))
			if err != nil {
				return err
			}
			body := map[string]any{"to_entity_id": ids[0], "from_entity_ids": ids[1:]}
			if len(keep) > 0 {
				body["conflicting_alias_ids_to_keep"] = keep
			}
			a, err := s.put("merging entities", "identity/entity/merge", body)
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Merged %s into %s", strings.Join(args, ", "), into)
		})
	c.Flags().StringVar(&into, "into", "", "the entity that remains")
	c.Flags().StringArrayVar(&keep, "keep-alias", nil,
		"ID of the alias to keep if two entities have one at the same login method; repeatable")
	return c
}

// findIDsToChange looks for all arguments, so that the server learns of each miss, and returns the first error.
func (s *session) findIDsToChange(kind identityKind, args []string) (ids []string, first error) {
	for _, arg := range args {
		id, err := s.findIDToChange(kind, arg)
		ids, first = append(ids, id), cmp.Or(first, err)
	}
	return ids, first
}
