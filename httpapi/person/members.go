package person

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// maxMemberWrites bounds the attempts of a change. Each conflict means that another writer has succeeded.
const maxMemberWrites = 200

// Members holds the members in the answer to a read of a group.
type Members struct {
	MemberEntityIDs []string `json:"member_entity_ids"`
	MemberGroupIDs  []string `json:"member_group_ids"`
	Version         uint64   `json:"modify_index"`
}

// MemberChange adds members to an internal group, or removes them.
type MemberChange struct {
	Group     string // ID
	IDs       []string
	Subgroups bool // the IDs are those of groups
	Remove    bool
}

// Apply makes the change without undoing a concurrent one, and returns the numbers of members. The API
// replaces a whole list, so Apply writes with check-and-set, and calls read before each attempt.
func (c MemberChange) Apply(api API, read func() (Members, error)) (before, after int, err error) {
	for range maxMemberWrites {
		g, err := read()
		if err != nil {
			return 0, 0, err
		}
		field, old := "member_entity_ids", g.MemberEntityIDs
		if c.Subgroups {
			field, old = "member_group_ids", g.MemberGroupIDs
		}
		ids, path := c.applyTo(old), "identity/group/id/"+c.Group
		if len(ids) == len(old) && !c.Remove { // an undo must learn of the removal of a deleted member
			return len(old), len(ids), nil
		}
		err = api(http.MethodPost, path, map[string]any{field: ids, "cas": g.Version}, nil)
		if errors.Is(err, errDenied) { // the allowed_parameters of a policy may lack cas
			err = api(http.MethodPost, path, map[string]any{field: ids}, nil)
		}
		if !errors.Is(err, errConflict) {
			return len(old), len(ids), err
		}
	}
	return 0, 0, fmt.Errorf("%w during each of %d attempts: try again later", errConflict, maxMemberWrites)
}

// applyTo never returns nil, which the API would ignore.
func (c MemberChange) applyTo(members []string) []string {
	named := slices.Sorted(slices.Values(c.IDs))
	ids := slices.DeleteFunc(append([]string{}, members...), func(id string) bool {
		_, found := slices.BinarySearch(named, id)
		return found
	})
	if !c.Remove {
		ids = append(ids, c.IDs...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
