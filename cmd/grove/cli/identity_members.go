package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newGroupAdd(env *process.Env) *cobra.Command {
	return newMemberChange(env, "add", "Add members to a group", func(members, ids []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(members, ids))))
	})
}

func newGroupRemove(env *process.Env) *cobra.Command {
	return newMemberChange(env, "remove", "Remove members from a group", func(members, ids []string) []string {
		return slices.DeleteFunc(members, func(id string) bool { return slices.Contains(ids, id) })
	})
}

// newMemberChange returns a command that replaces the members of a group by the result of change.
func newMemberChange(env *process.Env, verb, short string, change func(members, ids []string) []string) *cobra.Command {
	var subgroups bool
	c := clientCommand(env, verb+" GROUP MEMBER…", short, cobra.MinimumNArgs(2), func(s *session, args []string) error {
		kind := entityKind
		if subgroups {
			kind = groupKind
		}
		ids, err := s.findIdentityIDs(kind, args[1:])
		if err != nil {
			return err
		}
		g, err := s.findIdentity(groupKind, args[0])
		if err != nil {
			return err
		}
		if g.Type == "external" {
			return process.Exit(2,
				fmt.Errorf("the group %q is external: its login method decides about its members", g.Name))
		}
		members, noun := g.MemberEntityIDs, "member"
		if subgroups {
			members, noun = g.MemberGroupIDs, "subgroup"
		}
		before := len(members)
		members = append([]string{}, change(members, ids)...) // the API ignores null
		a, err := s.put("changing the members", groupKind.path(g.ID),
			map[string]any{"member_" + string(kind) + "_ids": members})
		if err != nil {
			return err
		}
		return s.printSuccess(a, "Group %s has %s (before: %d)", g.Name, pluralize(int64(len(members)), noun), before)
	})
	c.Flags().BoolVar(&subgroups, "subgroups", false, "the members are groups")
	return c
}
