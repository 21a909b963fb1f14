package migrate

const passwordPolicyFolder = "sys/policies/password/"

// copyPasswordPolicies copies the password policies. Terraform's provider cannot plan at all while one
// that it manages is missing.
func (m *migration) copyPasswordPolicies() error {
	paths, err := m.listOptional(passwordPolicyFolder)
	if err != nil {
		return err
	}
	present, err := m.list(m.New, passwordPolicyFolder)
	if err != nil && (m.inRoot() || !isRefusal(err)) {
		return err
	}
	m.noteNames(paths, present)
	m.copyEach(Policies, paths, m.copyPasswordPolicy)
	return nil
}

// copyPasswordPolicy only notes a policy that cannot come along, because it restricts no client.
func (m *migration) copyPasswordPolicy(path string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err == nil {
		_, err = m.rehearse(path, path, old.pick("policy"))
	}
	switch {
	case isRefusal(err):
		m.note(path, "Write this password policy yourself if a database engine or Terraform needs it: "+err.Error())
		return unchanged, nil
	case err != nil:
		return 0, err
	}
	m.checkFields(path, old, []string{"policy"})
	return m.writeIfDifferent(path, path, old.pick("policy"), present)
}
