package migrate

import (
	"cmp"
	"net/http"
)

// remainders lists the folders whose entries do not come along, with the advice for them.
var remainders = map[string]string{
	"identity/oidc/role/": "Signing keys cannot be read. Create the keys and roles of identity tokens, " +
		"and give the verifiers Grove's issuer.",
	"identity/mfa/method/totp/": "The secrets of MFA methods cannot be read. Create the methods again.",
}

const (
	sentinelAdvice = "Grove cannot enforce Sentinel policies, so the requests that they restrict are allowed."
	hiddenAdvice   = "The token may not list this folder, whose entries do not come along. Look at it yourself."
)

// uncopiedFolders lists the folders whose entries are differences.
var uncopiedFolders = []struct {
	path string
	kind DifferenceKind
	text string
}{
	{"sys/policies/egp/", Restriction, sentinelAdvice},
	{"sys/policies/rgp/", Restriction, sentinelAdvice},
}

// uncopiedSettings lists the settings that are differences if their field has a value that Grove lacks.
var uncopiedSettings = []struct{ path, field, text string }{
	{
		"sys/config/cors", "enabled",
		"Grove sends no CORS headers. Add them in a proxy if browsers call the API from other origins.",
	},
	{
		"sys/config/auditing/request-headers", "headers",
		"The headers that audit devices record are not copied. Write them in Grove.",
	},
	{"identity/oidc/config", "issuer", "The issuer of identity tokens is not copied. Write it in Grove."},
}

// listRemainder reports the objects that no step copies. A server may lack each of these routes.
func (m *migration) listRemainder() error {
	for folder, advice := range remainders {
		paths, err := m.listOptional(folder)
		if err != nil {
			return err
		}
		for _, path := range paths {
			m.note(path, advice)
		}
	}
	for _, folder := range uncopiedFolders {
		paths, err := m.listOptional(folder.path)
		if err != nil {
			return err
		}
		for _, path := range paths {
			m.differ(folder.kind, path, folder.text)
		}
	}
	if m.oldIsGrove && !m.isChild {
		m.note("sys/grove/",
			"Grove's own objects, such as locks, budgets, gateways and switches, are not copied. A snapshot has them.")
	}
	return cmp.Or(m.listUncopiedSettings(), m.listAuditDevices())
}

func (m *migration) listUncopiedSettings() error {
	for _, s := range uncopiedSettings {
		old, oldErr := m.readOptional(m.Old, s.path)
		present, err := m.readOptional(m.New, s.path)
		if err := cmp.Or(oldErr, err); err != nil {
			return err
		}
		if !isUnset(old[s.field]) && !sameSetting(old[s.field], present[s.field]) {
			m.differ(NotCopied, s.path, s.text)
		}
	}
	return nil
}

func (m *migration) listAuditDevices() error {
	devices, err := m.read(m.Old, "sys/audit", nil)
	for path := range devices {
		m.note("sys/audit/"+path,
			"Audit devices name files and sockets of the old machines. Enable them with grove audit enable.")
	}
	return m.ignoreRefusal("sys/audit", err)
}

// listOptional lists a folder that the old server may lack, or may hide from the token.
func (m *migration) listOptional(folder string) ([]string, error) {
	paths, err := m.list(m.Old, folder)
	return paths, m.ignoreRefusal(folder, err)
}

func (m *migration) ignoreRefusal(path string, err error) error {
	if hasStatus(err, http.StatusForbidden) {
		m.note(path, hiddenAdvice)
	}
	if isRefusal(err) {
		return nil
	}
	return err
}
