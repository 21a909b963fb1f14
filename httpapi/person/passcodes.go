package person

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/fsm/mfa"
)

// TeamMethod is the name of the MFA method that new groups share once an operator has written it.
// No group of `grove identity add-team` has this name, because of the dash.
const TeamMethod = "all-teams"

func (a *addition) findMFAMethod() error {
	if a.Passcodes == "" {
		return nil
	}
	var list struct {
		Methods map[string]struct{ Name string } `json:"key_info"`
	}
	if err := a.api("LIST", "identity/mfa/method/totp", nil, &list); err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	advice := "choose one from grove mfa method list, or create it first"
	for id, m := range list.Methods {
		if id == a.Passcodes || m.Name == a.Passcodes {
			a.mfaMethod = id
			return nil
		}
		if m.Name == TeamMethod {
			advice = "choose " + TeamMethod + ", which teams share, or another one from grove mfa method list"
		}
	}
	return refuse("no MFA method is named %q: %s", a.Passcodes, advice)
}

// enforcements returns all login enforcements, sorted by name.
func (a *addition) enforcements() (all []mfa.Enforcement, err error) {
	var list struct {
		Info map[string]struct {
			Methods   []string `json:"mfa_method_ids"`
			Accessors []string `json:"auth_method_accessors"`
			Types     []string `json:"auth_method_types"`
			Groups    []string `json:"identity_group_ids"`
			Entities  []string `json:"identity_entity_ids"`
		} `json:"key_info"`
	}
	if err := a.api("LIST", "identity/mfa/login-enforcement", nil, &list); err != nil && !errors.Is(err, ErrNotFound) {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(list.Info)) {
		e := list.Info[name]
		all = append(all, mfa.Enforcement{
			Name: name, Methods: e.Methods, MountAccessors: e.Accessors, MountTypes: e.Types,
			Groups: e.Groups, Entities: e.Entities,
		})
	}
	return all, nil
}

// enrolledIn returns the first of the methods for which the person has a key, or "".
func (a *addition) enrolledIn(methods []string) (string, error) {
	id := a.entity.ID
	query := map[string]any{"after": id[:len(id)-1], "limit": 16} // all IDs that differ only in the last digit
	for _, method := range methods {
		var list struct{ Keys []string }
		err := a.api("LIST", "identity/mfa/method/totp/"+method+"/entities", query, &list)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return "", err
		}
		if slices.Contains(list.Keys, id) {
			return method, nil
		}
	}
	return "", nil
}

// enroll runs before the person joins a group that could require the key.
func (a *addition) enroll() error {
	if a.mfaMethod == "" {
		return nil
	}
	var key struct{ URL string }
	body := map[string]any{"method_id": a.mfaMethod, "entity_id": a.entity.ID}
	if err := a.api(http.MethodPost, "identity/mfa/method/totp/admin-generate", body, &key); err != nil {
		return err
	}
	if a.result.URL = key.URL; key.URL == "" {
		a.note("The person has a key for an authenticator app already. If it is lost, reset it and repeat this step.")
	}
	return nil
}

// reviewPasscodes warns of a key that no login asks for, and of a login that asks for a missing key.
func (a *addition) reviewPasscodes() error {
	err := a.compareWithEnforcements()
	if !errors.Is(err, errDenied) {
		return err
	}
	if a.mfaMethod != "" {
		a.note("Warning: your token may not list the MFA enforcements and keys, so check that one requires the passcode.")
	}
	return nil
}

func (a *addition) compareWithEnforcements() error {
	all, err := a.enforcements()
	if err != nil {
		return err
	}
	var e entity // with its new groups
	if err := a.api(http.MethodPost, "identity/lookup/entity", map[string]any{"id": a.entity.ID}, &e); err != nil {
		return err
	}
	login := &mfa.Login{MountAccessor: a.accessor, MountType: a.methodType, Entities: append(e.Merged, e.ID), Groups: e.Groups}
	required := false
	for _, enforcement := range all {
		if !enforcement.Selects(login) {
			continue
		}
		required = required || slices.Contains(enforcement.Methods, a.mfaMethod)
		if method, err := a.enrolledIn(enforcement.Methods); err != nil {
			return err
		} else if method == "" {
			a.note("Warning: the MFA enforcement %q requires a passcode, and the person must still enroll for it.",
				enforcement.Name)
		}
	}
	if a.mfaMethod != "" && !required {
		a.note("Warning: no enforcement requires this passcode from the person, so logins do not ask for it. To "+
			"require it, run: %s NAME -method=%s -entity=%s", a.Command("mfa enforcement write"), a.mfaMethod, e.ID)
	}
	return nil
}
