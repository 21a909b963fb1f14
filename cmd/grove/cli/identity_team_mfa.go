package cli

import (
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/fsm/mfa"
)

// teamEnforcement is the login enforcement of a team.
type teamEnforcement struct {
	Name      string
	Methods   []string `json:"mfa_method_ids"`
	Groups    []string `json:"identity_group_ids"`
	Entities  []string `json:"identity_entity_ids"`
	Accessors []string `json:"auth_method_accessors"`
	Types     []string `json:"auth_method_types"`
}

// shareAuthenticators makes the enforcement of each team accept the MFA methods of all teams. It reads
// them again after its writes, because a concurrent run may have added a team.
func (s *session) shareAuthenticators() error {
	for changed := true; changed; {
		teams, shared, err := s.findTeams()
		if err != nil {
			return err
		}
		changed = false
		for _, e := range teams {
			methods := mfa.SortedSet(slices.Concat(e.Methods, shared))
			if len(methods) == len(e.Methods) {
				continue
			}
			changed = true
			body := map[string]any{"mfa_method_ids": methods}
			if _, err := s.query("changing an enforcement", http.MethodPost, enforcementsPath+e.Name, body); err != nil {
				return err
			}
			if err := s.printLine("The team %s now accepts the passcodes of the other teams.", e.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// findTeams returns the enforcements that add-team has made and that still select only their team, and
// the methods that they can share. A method with self-enrollment is not shared: a stolen password would
// be enough to pass the enforcements of other teams.
func (s *session) findTeams() (teams []teamEnforcement, shared []string, err error) {
	var list struct {
		Info map[string]teamEnforcement `json:"key_info"`
	}
	a, err := s.list("listing enforcements", enforcementsPath, nil)
	if err == nil {
		err = a.DecodeData(&list)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(list.Info)) {
		e := list.Info[name]
		if len(e.Groups) != 1 || len(e.Entities)+len(e.Accessors)+len(e.Types) > 0 {
			continue
		}
		g, err := s.lookUpIdentity(groupKind, map[string]any{"id": e.Groups[0]})
		if err != nil {
			return nil, nil, err
		}
		method, err := s.findMFAMethod(name)
		if err != nil {
			return nil, nil, err
		}
		id, _ := method["id"].(string)
		if g == nil || g.Name != name || g.Metadata["engine"] != name || !slices.Contains(e.Methods, id) {
			continue
		}
		if teams = append(teams, e); method["enable_self_enrollment"] != true {
			shared = append(shared, id)
		}
	}
	return teams, shared, nil
}
