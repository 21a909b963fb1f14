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
	if old.text("access_key") != "" && !present.flag("secret_key_set") {
		m.note(path, "The old server does not reveal secret_key. Write it, because wildcards and new roles "+
			"need it; later runs leave the key alone.")
	}
	if present.flag("secret_key_set") {
		old["access_key"] = present["access_key"] // the secret belongs to it
	}
	if strings.HasSuffix(path, "/config/identity") {
		return m.copyAWSIdentity(path, old, present)
	}
	return m.copySettings(path, old, present, nil)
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
