package migrate

import "strings"

const tokenRoleFolder = "auth/token/roles/"

// loginLayouts lists the paths of each type of login method. Those with a final slash are folders.
var loginLayouts = map[string][]string{
	"token":      nil,
	"approle":    {"role/"},
	"aws":        {"config/client", "config/identity", "config/sts/", "role/"},
	"cert":       {"config", "certs/"},
	"github":     {"config", "map/teams/", "map/users/"},
	"jwt":        {"config", "role/"},
	"oidc":       {"config", "role/"},
	"kubernetes": {"config", "role/"},
	"ldap":       {"config", "groups/", "users/"},
	"userpass":   {"users/"},
}

func (m *migration) copyTokenRoles() error {
	paths, err := m.listBoth(tokenRoleFolder)
	m.copyEach(TokenRoles, paths, func(path string) (outcome, error) { return m.copyEntry(path, nil) })
	return err
}

// copyLoginEntries copies the configurations first, because roles may depend on them.
func (m *migration) copyLoginEntries() error {
	var configs, entries []string
	kinds := map[string]string{}
	for _, method := range m.methods {
		if _, isPlugin := m.plugins[method.path]; isPlugin {
			if err := m.copyPluginContent(method.path); err != nil {
				return err
			}
			continue
		}
		if err := m.listCELRoles(method); err != nil {
			return err
		}
		for _, place := range loginLayouts[method.kind] {
			if !strings.HasSuffix(place, "/") {
				configs, kinds[method.path+place] = append(configs, method.path+place), method.kind
				continue
			}
			paths, err := m.listBoth(method.path + place)
			if err != nil {
				return err
			}
			for _, path := range paths {
				entries, kinds[path] = append(entries, path), method.kind
			}
		}
	}
	m.copyEach(LoginEntries, configs, func(path string) (outcome, error) {
		return m.copyLoginConfig(path, kinds[path])
	})
	m.copyEach(LoginEntries, entries, func(path string) (outcome, error) { return m.copyLoginEntry(path, kinds[path]) })
	return nil
}

// copyLoginConfig never replaces a configuration with a secret that the old server does not reveal,
// because that would remove the secret that an operator has added in Grove.
func (m *migration) copyLoginConfig(path, kind string) (outcome, error) {
	if kind == "aws" {
		return m.copyAWSEntry(path)
	}
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	if err := m.assumeDefaults(path); err != nil {
		return 0, err
	}
	var secret string
	configured := present.text("binddn") != "" || present.text("kubernetes_host") != ""
	switch {
	case old.text("oidc_client_id") != "":
		m.note(path, "The old server does not reveal oidc_client_secret, without which this configuration "+
			"is not valid. Write it yourself, before Terraform runs: it would try to enable the method again.")
		m.checkUntouched(path, old, present)
		return unchanged, nil
	case old.text("binddn") != "":
		secret = "bindpass"
	case kind == "kubernetes" && old["token_reviewer_jwt_set"] != false:
		secret = "token_reviewer_jwt"
	}
	if secret != "" {
		m.note(path, "The old server does not reveal "+secret+
			". Write the configuration again with it; later runs leave it alone.")
		if configured {
			m.checkUntouched(path, old, present)
			return unchanged, nil
		}
	}
	return m.copySettings(path, old, present, nil)
}

// checkUntouched reports the differences of a configuration that no run replaces.
func (m *migration) checkUntouched(path string, old, present object) {
	if settings := writableFields(old); m.KeepExisting {
		m.keep(path, settings.differences(present)...)
	} else {
		m.checkValues(path, settings, present)
	}
}

func (m *migration) copyLoginEntry(path, kind string) (outcome, error) {
	switch kind {
	case "userpass":
		m.noteAdopted(path, "The old server does not reveal passwords. A user who logs in during the adoption keeps the "+
			"password; for others, set one at auth/MOUNT/users/NAME/password.")
		if m.inventory[path] && !m.exists(path) {
			m.note(path, "These users were deleted in Grove, so their old passwords stay revoked. Set new ones, "+
				"or write adopt_password=true to them.")
		}
		return m.copyEntry(path, object{"adopt_password": true})
	case "approle":
		return m.copyAppRole(path)
	case "aws":
		return m.copyAWSEntry(path)
	case "ldap":
		if err := m.checkLDAPCase(path); err != nil {
			return 0, err
		}
	case "cert":
		if err := m.checkCRLs(path[:strings.LastIndex(path, "/certs/")] + "/crls/"); err != nil {
			return 0, err
		}
	}
	return m.copyEntry(path, nil)
}

func (m *migration) copyAppRole(path string) (outcome, error) {
	m.noteAdopted(path, "The old server does not reveal secret IDs. Those that log in during the adoption come along; "+
		"issue new ones for the others. The role IDs stay.")
	if m.inventory[path] && !m.exists(path) {
		m.note(path, "These roles were deleted in Grove, so their earlier secret IDs stay revoked. Issue new ones.")
	}
	// A new role gets its role ID at once. After a killed run, a generated one would look like a change in Grove.
	initial, err := m.readOptional(m.Old, path+"/role-id")
	if err != nil {
		return 0, err
	}
	role, err := m.copyEntry(path, initial.pick("role_id"))
	if err != nil {
		return role, err
	}
	old, present, err := m.readBoth(path + "/role-id")
	if old == nil || err != nil {
		return role, err
	}
	if role == created {
		present = nil
	} else if present != nil {
		m.withholdChanges(path, old, present, "role_id")
	}
	id, err := m.writeIfDifferent(path, path+"/role-id", old.pick("role_id"), present)
	return max(role, id), err
}

// checkLDAPCase refuses a name with capitals if the configuration that keeps them was not copied. Grove
// would give the policies to the user or group with the name in lower case.
func (m *migration) checkLDAPCase(path string) error {
	for _, method := range m.methods {
		name, found := strings.CutPrefix(path, method.path)
		if !found || name == strings.ToLower(name) || !m.hasFailed(method.path+"config") {
			continue
		}
		present, err := m.read(m.New, method.path+"config", nil)
		if err == nil && !present.flag("case_sensitive_names") {
			err = conflict("the name has capitals: configure the method with case_sensitive_names, and run again")
		}
		return err
	}
	return nil
}

// checkCRLs refuses the roles of a cert method that would accept revoked certificates in Grove.
func (m *migration) checkCRLs(folder string) error {
	paths, err := m.list(m.Old, folder)
	if hasStatus(err, 405) { // earlier releases cannot list them
		m.note(folder, "The old server cannot list its revocation lists. If it has any, "+
			"upload them to Grove before clients log in.")
		return nil
	}
	for _, path := range paths {
		if _, err := m.call(m.New, "GET", path, nil, nil); hasStatus(err, 400) || hasStatus(err, 404) {
			return conflict("the old server does not reveal the revocation list " + path +
				": upload it under the same name, and run again")
		} else if err != nil {
			return err
		}
	}
	return err
}

// listCELRoles reports the roles that OpenBao's JWT method defines by expressions.
func (m *migration) listCELRoles(method mount) error {
	if method.kind != "jwt" && method.kind != "oidc" {
		return nil
	}
	paths, err := m.listOptional(method.path + "cel/role/")
	for _, path := range paths {
		m.differ(NotCopied, path, "Grove has no CEL roles. Write roles with bound claims for their clients.")
	}
	return err
}
