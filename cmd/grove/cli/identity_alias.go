package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newIdentityLookup(env *process.Env) *cobra.Command {
	return clientCommand(env, "lookup METHOD NAME", "Find the entity of an account",
		cobra.ExactArgs(2), func(s *session, args []string) error {
			entity, _, err := s.findAliasOwner(args[0], args[1])
			if err != nil {
				return err
			}
			return s.print.Response(entity.response)
		})
}

// findAliasOwner is lookUpAlias for an alias of an entity that must exist.
func (s *session) findAliasOwner(method, name string) (entity *identityObject, accessor string, err error) {
	entity, accessor, err = s.lookUpAlias(entityKind, method, name)
	if entity == nil && err == nil {
		err = process.Exit(2, fmt.Errorf("no entity has the alias %q at the login method %q", name, method))
	}
	return entity, accessor, err
}

func newAliasList(env *process.Env) *cobra.Command {
	return clientCommand(env, "list ENTITY", "List the aliases of an entity",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			entity, err := s.findIdentity(entityKind, args[0])
			if err != nil {
				return err
			}
			if !s.print.IsTable() {
				return s.print.Encode(entity.response.Data()["aliases"])
			}
			var rows [][]string
			for _, a := range entity.Aliases {
				rows = append(rows, []string{a.ID, a.MountPath, a.Name})
			}
			return s.print.Lines(output.FitTable(s.print.Width, []string{"ID", "Login Method", "Name"}, rows)...)
		})
}

func newAliasAdd(env *process.Env) *cobra.Command {
	var move bool
	c := clientCommand(env, "add ENTITY METHOD NAME", "Add an account to an entity",
		cobra.ExactArgs(3), func(s *session, args []string) error {
			id, err := s.findIDToChange(entityKind, args[0])
			if err != nil {
				return err
			}
			other, accessor, err := s.lookUpAlias(entityKind, args[1], args[2])
			if err != nil {
				return err
			}
			if other != nil && other.ID != id && !move {
				return process.Exit(2,
					fmt.Errorf("the alias belongs to the entity %q: take it over with its tokens by "+
						"%s %s -into=%s"+orAsk+", or without them by -move",
						other.Name, s.command("identity merge"), other.ID, id))
			}
			a, err := s.put("adding the alias", "identity/entity-alias", map[string]any{
				"canonical_id": id, "mount_accessor": accessor, "name": args[2],
			})
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Added alias %s:%s to %s", args[1], args[2], args[0])
		})
	c.Flags().BoolVar(&move, "move", false,
		"take the alias from another entity, which keeps the tokens of earlier logins")
	return c
}

func newAliasCreate(env *process.Env) *cobra.Command {
	return clientCommand(env, "create METHOD NAME", "Create the entity of an account before its login",
		cobra.ExactArgs(2), func(s *session, args []string) error {
			other, accessor, err := s.lookUpAlias(entityKind, args[0], args[1])
			if err != nil {
				return err
			}
			if other != nil {
				return process.Exit(2, fmt.Errorf("the alias exists already, and belongs to the entity %q", other.Name))
			}
			return s.printResponse(s.put("creating the alias", "identity/entity-alias", map[string]any{
				"mount_accessor": accessor, "name": args[1],
			}))
		})
}

func newAliasRemove(env *process.Env) *cobra.Command {
	return clientCommand(env, "remove METHOD NAME", "Remove an account from its entity",
		cobra.ExactArgs(2), func(s *session, args []string) error {
			entity, accessor, err := s.findAliasOwner(args[0], args[1])
			if err != nil {
				s.reportMiss(entityKind, args[0]+":"+args[1])
				return err
			}
			// An entity has at most one alias at a login method.
			i := slices.IndexFunc(entity.Aliases, func(a identityAlias) bool { return a.MountAccessor == accessor })
			if i < 0 {
				return fmt.Errorf("the response for the entity %q lacks the alias", entity.Name)
			}
			a, err := s.delete("removing the alias", entityAliasPath+entity.Aliases[i].ID, nil)
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Removed alias %s:%s from %s", args[0], args[1], entity.Name)
		})
}

func newGroupLink(env *process.Env) *cobra.Command {
	return clientCommand(env, "link GROUP METHOD NAME", "Take the members from a login method",
		cobra.ExactArgs(3), func(s *session, args []string) error {
			g, err := s.findToChange(groupKind, args[0])
			if err != nil {
				return err
			}
			other, accessor, err := s.lookUpAlias(groupKind, args[1], args[2])
			if err != nil {
				return err
			}
			if other != nil && other.ID != g.ID {
				return process.Exit(2,
					fmt.Errorf("the group %q is linked to this name already: unlink it first, or make it a subgroup",
						other.Name))
			}
			path := "identity/group-alias"
			if g.Alias.ID != "" {
				path = groupAliasPath + g.Alias.ID
			}
			a, err := s.put("linking the group", path, map[string]any{
				"canonical_id": g.ID, "mount_accessor": accessor, "name": args[2],
			})
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Linked group %s to %s:%s", g.Name, args[1], args[2])
		})
}

func newGroupUnlink(env *process.Env) *cobra.Command {
	return clientCommand(env, "unlink GROUP", "Stop taking the members from a login method",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			g, err := s.findToChange(groupKind, args[0])
			if err != nil {
				return err
			}
			if g.Alias.ID == "" {
				return process.Exit(2, fmt.Errorf("the group %q is not linked to a login method", g.Name))
			}
			a, err := s.delete("unlinking the group", groupAliasPath+g.Alias.ID, nil)
			if err != nil {
				return err
			}
			return s.printSuccess(a, "Unlinked group: %s", g.Name)
		})
}
