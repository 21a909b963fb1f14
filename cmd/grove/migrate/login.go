package migrate

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
)

// loginLayouts lists the paths of each type of login method. Those with a final slash are folders.
var loginLayouts = map[string][]string{
	"token":      nil,
	"approle":    {"role/"},
	"cert":       {"config", "certs/"},
	"github":     {"config", "map/teams/", "map/users/"},
	"jwt":        {"config", "role/"},
	"oidc":       {"config", "role/"},
	"kubernetes": {"config", "role/"},
	"ldap":       {"config", "groups/", "users/"},
	"userpass":   {"users/"},
}

func (m *migration) copyTokenRoles() error {
	paths, err := m.list("auth/token/roles/")
	m.copyEach(TokenRoles, paths, func(path string) (outcome, error) { return m.copyEntry(path, nil) })
	return err
}

// copyLoginEntries copies the configurations first, because roles may depend on them.
func (m *migration) copyLoginEntries() error {
	var configs, entries []string
	kinds := map[string]string{}
	for _, method := range m.methods {
		for _, place := range loginLayouts[method.kind] {
			if place == "config" {
				configs, kinds[method.path+place] = append(configs, method.path+place), method.kind
				continue
			}
			paths, err := m.list(method.path + place)
			if err != nil {
				return err
			}
			for _, path := range paths {
				entries, kinds[path] = append(entries, path), method.kind
			}
		}
	}
	m.copyEach(LoginEntries, configs, func(path string) (outcome, error) { return m.copyLoginConfig(path, kinds[path]) })
	m.copyEach(LoginEntries, entries, func(path string) (outcome, error) { return m.copyLoginEntry(path, kinds[path]) })
	return nil
}

// copyLoginConfig never replaces a configuration with a secret that the old server does not reveal,
// because that would remove the secret that an operator has added in Grove.
func (m *migration) copyLoginConfig(path, kind string) (outcome, error) {
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	var secret string
	switch {
	case old.text("oidc_client_id") != "":
		m.note(path, "The old server does not reveal oidc_client_secret, without which this configuration is not valid. Write it yourself.")
		return unchanged, nil
	case old.text("binddn") != "":
		secret = "bindpass"
	case kind == "kubernetes" && old["token_reviewer_jwt_set"] != false:
		secret = "token_reviewer_jwt"
	}
	if secret != "" {
		m.note(path, "The old server does not reveal "+secret+". Write the configuration again with it; later runs leave it alone.")
		if present.text("binddn") != "" || present.text("kubernetes_host") != "" {
			return unchanged, nil
		}
	}
	return m.copyEntry(path, nil)
}

func (m *migration) copyLoginEntry(path, kind string) (outcome, error) {
	switch kind {
	case "userpass":
		m.note(path, "The old server does not reveal passwords, so new users get a random one. Set it at auth/MOUNT/users/NAME/password.")
		return m.copyEntry(path, object{"password": rand.Text()})
	case "approle":
		return m.copyAppRole(path)
	case "cert":
		if err := m.checkCRLs(path[:strings.LastIndex(path, "/certs/")] + "/crls/"); err != nil {
			return 0, err
		}
	}
	return m.copyEntry(path, nil)
}

func (m *migration) copyAppRole(path string) (outcome, error) {
	m.note(path, "The old server does not reveal secret IDs. Issue new ones, or register the known ones at custom-secret-id; the role IDs stay.")
	role, err := m.copyEntry(path, nil)
	if err != nil {
		return role, err
	}
	old, present, err := m.readBoth(path + "/role-id")
	if old == nil || err != nil {
		return role, err
	}
	if role == created {
		present = nil
	}
	id, err := m.writeIfDifferent(path+"/role-id", old.pick("role_id"), present)
	return max(role, id), err
}

// checkCRLs refuses the roles of a cert method that would accept revoked certificates in Grove.
func (m *migration) checkCRLs(folder string) error {
	paths, err := m.list(folder)
	if hasStatus(err, 405) { // earlier releases cannot list them
		m.note(folder, "The old server cannot list its revocation lists. If it has any, upload them to Grove before clients log in.")
		return nil
	}
	for _, path := range paths {
		if _, err := m.call(m.New, "GET", path, nil, nil); hasStatus(err, 400) || hasStatus(err, 404) {
			return conflict("the old server does not reveal the revocation list " + path + ": upload it under the same name, and run again")
		} else if err != nil {
			return err
		}
	}
	return err
}

// copyEntry copies an object whose read has the fields of its write. A new one also gets initial.
func (m *migration) copyEntry(path string, initial object) (outcome, error) {
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	settings := writableFields(old)
	if settings["callback_mode"] == "client" { // OpenBao's default is Grove's only mode
		delete(settings, "callback_mode")
	}
	want := settings.asWrite(present)
	if present == nil {
		maps.Copy(want, initial)
	}
	o, err := m.writeIfDifferent(path, want, present)
	if o != unchanged && err == nil && !m.DryRun {
		present, err = m.read(m.New, path, nil)
	}
	for key, v := range settings {
		if _, kept := present[key]; present != nil && !kept && !isUnset(v) {
			m.note(path, "Grove does not have the setting "+key+". Check whether you rely on it.")
		}
	}
	return o, err
}

// writableFields drops the fields of a read that only describe the object, and the deprecated twins
// of the token_ fields.
func writableFields(o object) object {
	w := maps.Clone(o)
	maps.DeleteFunc(w, func(key string, v any) bool {
		_, hasTwin := o["token_"+key]
		return hasTwin || slices.Contains([]string{"name", "key", "status", "token_reviewer_jwt_set"}, key) || key == "local_secret_ids" && v == false
	})
	return w
}
