package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/person"
)

func newGroupAdd(env *process.Env) *cobra.Command {
	return newMemberChange(env, "add", "Add members to a group")
}

func newGroupRemove(env *process.Env) *cobra.Command {
	return newMemberChange(env, "remove", "Remove members from a group")
}

func newMemberChange(env *process.Env, verb, short string) *cobra.Command {
	var subgroups bool
	c := clientCommand(env, verb+" GROUP MEMBER…", short, cobra.MinimumNArgs(2), func(s *session, args []string) error {
		kind := entityKind
		if subgroups {
			kind = groupKind
		}
		ids, err := s.findIDsToChange(kind, args[1:])
		if err != nil {
			return err
		}
		g, err := s.findToChange(groupKind, args[0])
		if err != nil {
			return err
		}
		if g.Type == "external" {
			return process.Exit(2,
				fmt.Errorf("the group %q is external: its login method decides about its members", g.Name))
		}
		return s.changeMembers(g.Name, person.MemberChange{
			Group: g.ID, IDs: ids, Subgroups: subgroups, Remove: verb == "remove",
		})
	})
	c.Flags().BoolVar(&subgroups, "subgroups", false, "the members are groups")
	return c
}

func (s *session) changeMembers(group string, change person.MemberChange) error {
	a := new(client.Response) // stays empty if nothing changes
	before, after, err := change.Apply(func(_, path string, body map[string]any, _ any) (err error) {
		a, err = s.put("changing the members", path, body)
		return personError(err)
	}, func() (person.Members, error) {
		g, err := s.findIdentity(groupKind, change.Group)
		if err != nil {
			return person.Members{}, err
		}
		return g.Members, nil
	})
	if err != nil {
		return err
	}
	noun := "member"
	if change.Subgroups {
		noun = "subgroup"
	}
	return s.printSuccess(a, "Group %s has %s (before: %d)", group, pluralize(int64(after), noun), before)
}
