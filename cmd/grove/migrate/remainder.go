package migrate

import "errors"

// remainders lists the folders whose entries do not come along, with the advice for them.
var remainders = map[string]string{
	"identity/mfa/login-enforcement/": "MFA secrets cannot be read, so logins at Grove need no second factor. Set up MFA before users log in.",
	"identity/oidc/role/":             "Signing keys cannot be read. Create the keys and roles of identity tokens, and give the verifiers Grove's issuer.",
	"sys/namespaces/":                 "Grove has no namespaces. Only the root namespace is copied.",
	"sys/policies/password/":          "Password policies are not copied. Write them again if a database engine needs them.",
}

// listRemainder notes the objects that no step copies. A server may lack each of these routes.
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
	devices, err := m.read(m.Old, "sys/audit", nil)
	for path := range devices {
		m.note("sys/audit/"+path, "Audit devices name files and sockets of the old machines. Enable them with grove audit enable.")
	}
	if hasStatus(err, 403) {
		m.note("sys/audit", "The token may not list this folder, whose entries do not come along. Look at it yourself.")
		return nil
	}
	return err
}

// listOptional is list for a folder that the old server may lack, or may hide from the token.
func (m *migration) listOptional(folder string) ([]string, error) {
	paths, err := m.list(folder)
	if _, refused := errors.AsType[*objectError](err); err != nil && !refused {
		return nil, err
	}
	if hasStatus(err, 403) {
		m.note(folder, "The token may not list this folder, whose entries do not come along. Look at it yourself.")
	}
	return paths, nil
}
