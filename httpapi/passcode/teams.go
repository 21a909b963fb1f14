package passcode

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/person"
)

// FindMethod returns a method by its ID or name, or by the name of a team that shares it.
func FindMethod(state fsm.MFA, text string) (mfa.Method, bool) {
	if m, exists := state.Method(text); exists {
		return m, true
	}
	if e, _ := state.Enforcement(text); isTeam(state, &e) {
		return state.Method(person.TeamMethod)
	}
	return mfa.Method{}, false
}

// isTeam reports whether an enforcement names only the method that teams share.
func isTeam(state fsm.MFA, e *mfa.Enforcement) bool {
	m, exists := state.Method(person.TeamMethod)
	return exists && slices.Equal(e.Methods, []string{m.ID})
}

// resolveTeams also files a passcode that names a team under the shared method, unless that has one.
func (c Codes) resolveTeams(state fsm.MFA) Codes {
	resolved := maps.Clone(c)
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if m, exists := FindMethod(state, name); exists && resolved.of(&m) == "" {
			resolved[m.ID] = c[name]
		}
	}
	return resolved
}
