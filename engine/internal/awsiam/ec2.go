package awsiam

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// usePlugin ends the refusals of what only the plugin can do.
const usePlugin = "the built-in login method has only the auth_type iam, without inference: " +
	"register the plugin auth-aws of openbao-plugins to use EC2"

// ec2LoginFields are those of a login by the identity document of an instance.
var ec2LoginFields = engine.Fields{
	"pkcs7": engine.Text, "identity": engine.Text, "signature": engine.Text, "nonce": engine.Text,
}

// ec2RoleFields are the settings of a role that need EC2. Clients send and expect their zero values.
var ec2RoleFields = engine.Fields{
	"bound_account_id": engine.Strings, "bound_ami_id": engine.Strings, "bound_ec2_instance_id": engine.Strings,
	"bound_iam_instance_profile_arn": engine.Strings, "bound_iam_role_arn": engine.Strings,
	"bound_region": engine.Strings, "bound_subnet_id": engine.Strings, "bound_vpc_id": engine.Strings,
	"inferred_entity_type": engine.Text, "inferred_aws_region": engine.Text, "role_tag": engine.Text,
	"allow_instance_migration": engine.Boolean, "disallow_reauthentication": engine.Boolean,
}

// refuseEC2 returns an error if one of the fields has a value.
func refuseEC2(v engine.Values, fields engine.Fields) error {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if v.Text(name) != "" || len(v.Strings(name)) > 0 || v.Boolean(name) {
			return engine.Invalid("%s is not supported, because %s", name, usePlugin)
		}
	}
	return nil
}

// showEC2 adds the zero values of ec2RoleFields to the read of a role.
func showEC2(data map[string]any) {
	zero := map[engine.Kind]any{engine.Strings: []string{}, engine.Text: "", engine.Boolean: false}
	for name, kind := range ec2RoleFields { // order: fills a map
		data[name] = zero[kind]
	}
}
