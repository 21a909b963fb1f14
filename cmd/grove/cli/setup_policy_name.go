package cli

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/output"
)

// policyFolders lists the folders of each type of login method whose entries have policies. The default
// is the folder role.
var policyFolders = map[string][]string{
	"token": {"roles"}, "userpass": {"users"}, "ldap": {"users", "groups"}, "cert": {"certs"},
	"github": {"map/teams", "map/users"},
}

// findPolicyHolder returns a token, role, account, entity or group that lists a policy, and "" if there is
// none. It skips the object at the path except.
func (s *session) findPolicyHolder(name, except string) (string, error) {
	query := url.Values{"filter": {strconv.Quote(name) + " in policies"}, "limit": {"1"}}
	a, err := s.getWithQuery("searching tokens", "sys/grove/tokens", query)
	if err != nil {
		return "", err
	}
	if tokens, _ := a.Data()["tokens"].([]any); len(tokens) > 0 {
		first, _ := tokens[0].(map[string]any)
		return "the token " + output.Text(first["accessor"]), nil
	}
	methods, err := s.readIfExists("sys/auth")
	if err != nil {
		return "", err
	}
	folders := []string{"identity/group/id", "identity/entity/id"}
	for _, path := range slices.Sorted(maps.Keys(methods)) {
		method, _ := methods[path].(map[string]any)
		below, known := policyFolders[output.Text(method["type"])]
		if !known {
			below = []string{"role"}
		}
		if method["type"] == "ldap" || method["type"] == "github" {
			if config, err := s.readIfExists("auth/" + path + "config"); err != nil || listsPolicy(config, name) {
				return "auth/" + path + "config", err
			}
		}
		for _, folder := range below {
			folders = append(folders, "auth/"+path+folder)
		}
	}
	for _, folder := range folders {
		if path, err := s.findPolicyHolderIn(folder, name, except); path != "" || err != nil {
			return path, err
		}
	}
	return "", nil
}

func (s *session) findPolicyHolderIn(folder, name, except string) (string, error) {
	a, err := s.list("listing "+folder, folder, nil)
	if hasStatus(err, http.StatusNotFound) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	keys, _ := a.Data()["keys"].([]any)
	for _, key := range keys {
		path := folder + "/" + output.Text(key)
		object, err := s.readIfExists(path)
		if err != nil {
			return "", err
		}
		if path != except && listsPolicy(object, name) {
			return path, nil
		}
	}
	return "", nil
}

// listsPolicy reads the fields with policies, which are lists or texts with commas.
func listsPolicy(object map[string]any, name string) bool {
	return slices.ContainsFunc([]string{"policies", "token_policies", "allowed_policies", "value"}, func(field string) bool {
		names := strings.FieldsFunc(output.Text(object[field]), func(r rune) bool { return strings.ContainsRune("[], ", r) })
		return slices.Contains(names, name)
	})
}
