package person

import (
	"errors"
	"net/http"
	"slices"
)

// TeamMethod is the name of the MFA method that teams share. No team has this name, because of the dash.
const TeamMethod = "all-teams"

// The warnings of a reset start with these texts. The command line needs them, because the status is
// always 204.
const (
	NothingDestroyed = "Nothing was destroyed"
	OtherSecrets     = "The entity still has a secret"
)

// NamesTeam is part of the error for a request that has the name of a team in place of its method.
const NamesTeam = "is a team: set method_id to " + TeamMethod + ", which all teams share"

// SharesMethod reports whether the enforcement of a team names only the method with that ID.
func SharesMethod(api API, team, id string) (bool, error) {
	if id == "" || !userName.MatchString(team) {
		return false, nil
	}
	var e struct {
		Methods []string `json:"mfa_method_ids"`
	}
	err := api(http.MethodGet, "identity/mfa/login-enforcement/"+team, nil, &e)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return slices.Equal(e.Methods, []string{id}), err
}
