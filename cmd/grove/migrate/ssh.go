package migrate

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const sshKeyAdvice = "The private keys of SSH authorities cannot be read. If you have a copy, write it to config/ca " +
	"or issuers/import/NAME in Grove. Otherwise generate a key there, and add its public key to every host before " +
	"clients use Grove. A role with an issuer_ref needs an issuer of that name."

func (m *migration) copySSH(mountPath string) error {
	ids, err := m.compareSSHIssuers(mountPath)
	if err != nil {
		return err
	}
	if err := m.copyEngineRoles(mountPath, ids, sshRefusals); err != nil {
		return err
	}
	return m.copyZeroAddress(mountPath + "config/zeroaddress")
}

// copyZeroAddress copies the list of the roles that issue one-time passwords for any address.
func (m *migration) copyZeroAddress(path string) error {
	old, err := m.read(m.Old, path, nil)
	if err != nil {
		return m.ignoreRefusal(path, err)
	}
	present, err := m.read(m.New, path, nil)
	switch {
	case err != nil:
		return err
	case isUnset(old["roles"]) && !isUnset(present["roles"]):
		m.noteNames(nil, []string{path})
	case !isUnset(old["roles"]):
		if err := m.reportExcludedHosts(strings.TrimSuffix(path, "config/zeroaddress"), old.texts("roles")); err != nil {
			return err
		}
		wasCleared := m.fingerprintOf(path) != nil && !m.changedInGrove(path, present.only("roles")) // by a run
		m.notePart(path, present != nil || wasCleared)
		m.copyEach(EngineEntries, []string{path}, func(string) (outcome, error) {
			if m.withholds() && !isSubset(old.texts("roles"), present.texts("roles")) {
				m.reportWithheld(path)
				kept := slices.DeleteFunc(old.texts("roles"), func(role string) bool {
					return !slices.Contains(present.texts("roles"), role)
				})
				if old = (object{"roles": asList(kept)}); len(kept) == 0 {
					return m.clearZeroAddress(path, present)
				}
			}
			want, err := m.rehearseExactly(path, path, old)
			if err != nil {
				return 0, err
			}
			return m.writeIfDifferent(path, path, want, present)
		})
	}
	return nil
}

// reportExcludedHosts names the roles for any address whose exceptions only Grove applies.
func (m *migration) reportExcludedHosts(mountPath string, names []string) error {
	for _, name := range names {
		path := mountPath + "roles/" + name
		role, err := m.readOptional(m.Old, path)
		if err != nil {
			return err
		}
		m.reportRefusals(path, []roleRefusal{{
			applies:  role.text("exclude_cidr_list") != "",
			requests: "the hosts in exclude_cidr_list, also with config/zeroaddress. Clear that list if clients need them.",
		}})
	}
	return nil
}

// clearZeroAddress deletes the list, because a write refuses an empty one.
func (m *migration) clearZeroAddress(path string, present object) (outcome, error) {
	c := compare(path, object{"roles": nil}, present)
	if present == nil || !m.mayUpdate(c) {
		return unchanged, nil
	}
	if m.DryRun {
		return updated, nil
	}
	if _, err := m.call(m.New, http.MethodDelete, path, nil, nil); err != nil {
		return 0, err
	}
	return updated, m.saveCopy(c)
}

// sshIssuer is a key of an SSH authority.
type sshIssuer struct {
	id        string // its path at a server without issuers
	name      string // for the report
	key       string // the public key without its comment
	isDefault bool
}

// compareSSHIssuers names the keys of the old server's authority that Grove lacks, and compares the default.
func (m *migration) compareSSHIssuers(mountPath string) (issuerIDs, error) {
	old, oldErr := m.readSSHIssuers(m.Old, mountPath)
	present, err := m.readSSHIssuers(m.New, mountPath)
	if err := cmp.Or(oldErr, err); err != nil {
		return nil, err
	}
	ids := issuerIDs{}
	for _, o := range old {
		if ids[o.id] = findSSHIssuer(present, func(i sshIssuer) bool { return i.key == o.key }); ids[o.id] == "" {
			m.note(o.name, sshKeyAdvice)
		}
	}
	isDefault := func(i sshIssuer) bool { return i.isDefault }
	m.compareDefaultIssuers(mountPath+"config/issuers", findSSHIssuer(old, isDefault), findSSHIssuer(present, isDefault), ids)
	return ids, nil
}

// findSSHIssuer returns the ID of the first issuer that matches, or "".
func findSSHIssuer(issuers []sshIssuer, matches func(sshIssuer) bool) string {
	if n := slices.IndexFunc(issuers, matches); n >= 0 {
		return issuers[n].id
	}
	return ""
}

func (m *migration) readSSHIssuers(c *client.Client, mountPath string) (issuers []sshIssuer, err error) {
	add := func(id, path string, issuer object, isDefault bool) {
		if words := strings.Fields(issuer.text("public_key")); len(words) > 0 {
			name := withName(path, issuer.text("issuer_name"))
			issuers = append(issuers, sshIssuer{id, name, words[min(1, len(words)-1)], isDefault})
		}
	}
	list, err := m.read(c, mountPath+"issuers/", url.Values{"list": {"true"}})
	for _, id := range list.texts("keys") {
		info := list.object("key_info").object(id)
		add(id, mountPath+"issuer/"+id, info, info.flag("is_default"))
	}
	if err := m.ignoreRefusal(mountPath+"issuers/", err); err != nil || len(issuers) > 0 {
		return issuers, err
	}
	path := mountPath + "config/ca"
	ca, err := m.read(c, path, nil) // Vault has one key, and no issuers
	add(path, path, ca, true)
	return issuers, m.ignoreRefusal(path, err)
}

// withName adds the name of an object, if it has one, to a path with its ID.
func withName(path, name string) string {
	if name == "" {
		return path
	}
	return path + " (" + name + ")"
}
