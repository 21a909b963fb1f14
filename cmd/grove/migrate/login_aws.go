package migrate

import "strings"

// copyAWSEntry copies a configuration, the entry of an account, or a role of the login method aws.
func (m *migration) copyAWSEntry(path string) (outcome, error) {
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	if old.text("auth_type") == "ec2" || old.text("inferred_entity_type") != "" {
		return 0, &objectError{kind: Restriction, text: "These roles need EC2, so they are not copied. " +
			"Bind IAM principals instead, or serve them with the plugin auth-aws."}
	}
	if err := m.checkAWSServerID(path); err != nil {
		return 0, err
	}
	// The inventory does not list configurations, and only this one can be deleted.
	wasDeleted := present == nil && strings.HasSuffix(path, "/config/client") && m.fingerprintOf(path) != nil
	if wasDeleted && !m.Overwrite {
		m.differ(Kept, path, errDeletedInGrove.text)
		return unchanged, nil
	}
	if old.text("access_key") != "" && !present.flag("secret_key_set") {
		m.note(path, "The old server does not reveal secret_key. Write it, because wildcards and new roles "+
			"need it; later runs leave the key alone.")
	}
	if present.flag("secret_key_set") {
		old["access_key"] = present["access_key"] // the secret belongs to it
	}
	if err := m.assumeDefaults(path); err != nil {
		return 0, err
	}
	if strings.HasSuffix(path, "/config/identity") {
		return m.copyAWSIdentity(path, old, present)
	}
	for _, key := range awsCredentialFields {
		if !isUnset(old[key]) {
			m.note(path, "Grove neither rotates an AWS key nor gets one with an identity token. "+
				"Give the nodes an IAM role.")
		}
	}
	return m.copySettings(path, old.without(awsCredentialFields...), present, nil)
}

// awsCredentialFields are the settings of config/client that Grove refuses. They restrict no login.
var awsCredentialFields = []string{"role_arn", "identity_token_audience", "rotation_schedule", "rotation_period"}

// checkAWSServerID refuses a role whose mount lacks the configuration, which may require a server ID.
func (m *migration) checkAWSServerID(path string) error {
	for _, method := range m.methods {
		if strings.HasPrefix(path, method.path+"role/") && m.hasFailed(method.path+"config/client") {
			return conflict("config/client was not copied, so these roles might accept logins " +
				"that were signed for other servers: correct it, and run again")
		}
	}
	return nil
}

// copyAWSIdentity does not use copySettings, which would omit an empty list and so restore its default.
func (m *migration) copyAWSIdentity(path string, old, present object) (outcome, error) {
	fields := []string{"iam_alias", "iam_metadata", "ec2_alias", "ec2_metadata"}
	m.checkFields(path, old, fields)
	want := old.pick(fields...)
	if present != nil {
		m.withholdChanges(path, want, present, fields...)
	}
	return m.writeIfDifferent(path, path, want, present)
}

// writeRoute returns the route that writes an object. An AWS role is imported with its IDs. Its role ID names
// the alias of its clients. If Grove resolved the ARNs again, it would admit a principal that has taken the name
// of a deleted one.
func writeRoute(path string, settings object) string {
	if settings.has("bound_iam_principal_arn") {
		return path + "/import"
	}
	return path
}
