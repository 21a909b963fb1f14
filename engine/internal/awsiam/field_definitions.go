package awsiam

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "aws", ClusterVersion: 9, Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "Workloads on AWS log in with their IAM role or user."
}

var loginFields = engine.Fields{
	"role": engine.Text, "iam_http_request_method": engine.Text, "iam_request_url": engine.Text,
	"iam_request_body": engine.Text, "iam_request_headers": engine.TextOrObject,
}.With(ec2LoginFields)

var clientSchema = &engine.Schema{
	Noun: "client configuration",
	Help: "The way in which Grove calls STS and IAM.",
	Deletion: "Logins no longer need the server ID. Grove calls the default endpoints of AWS, " +
		"with the credentials of its node.",
	Groups: []engine.Group{
		{Title: "Logins", Fields: []engine.Field{
			{Name: "iam_server_id_header_value", Kind: engine.Text,
				Help: "Value that clients must sign in the header X-Vault-AWS-IAM-Server-ID. " +
					"Without it, a request that was signed for another server is accepted too."},
			{Name: "use_sts_region_from_client", Kind: engine.Boolean,
				Help: "Sends each login to STS in the region for which it was signed, instead of the STS endpoint."},
			{Name: "allowed_sts_header_values", Kind: engine.Strings,
				Help: "Further headers that clients may sign."},
		}},
		{Title: "Credentials for IAM", Fields: []engine.Field{
			{Name: "access_key", Kind: engine.Text,
				Help: "ID of an access key. Without one, each node uses its own credentials."},
			{Name: "secret_key", Kind: engine.Text, Secret: true, Removable: true, ReadAs: "secret_key_set",
				Help: "Secret of the access key."},
		}},
		{Title: "Endpoints", Advanced: true, Fields: []engine.Field{
			{Name: "sts_endpoint", Kind: engine.Text,
				Help: "URL of STS. Defaults to https://sts.amazonaws.com."},
			{Name: "sts_region", Kind: engine.Text,
				Help: "Region of that endpoint, for which Grove signs its own requests to STS."},
			{Name: "iam_endpoint", Kind: engine.Text,
				Help: "URL of IAM. Defaults to that of the principal's partition."},
			{Name: "max_retries", Kind: engine.Integer, Default: "-1",
				Help: "Repetitions of a call that fails or is throttled, within ten seconds. -1 means three."},
		}},
	},
	Compat: engine.Fields{
		"endpoint": engine.Text, "role_arn": engine.Text, "identity_token_audience": engine.Text,
		"identity_token_ttl": engine.Seconds, "rotation_schedule": engine.Text, "rotation_period": engine.Seconds,
		"rotation_window": engine.Seconds, "disable_automated_rotation": engine.Boolean,
	},
}

var identitySchema = &engine.Schema{
	Noun: "identity configuration",
	Help: "The alias and the metadata that a login gets.",
	Groups: []engine.Group{{Title: "Aliases", Fields: []engine.Field{
		{Name: "iam_alias", Kind: engine.Text, Default: aliasRoleID, Choices: iamAliases,
			Help: "The name of the alias. With role_id, all clients of a role are one entity."},
		{Name: "iam_metadata", Kind: engine.Strings, Default: "account_id,auth_type",
			Help: "Metadata of tokens and aliases: account_id, auth_type, canonical_arn, client_arn or client_user_id."},
	}}},
	Compat: engine.Fields{"ec2_alias": engine.Text, "ec2_metadata": engine.Strings},
}

var accountSchema = &engine.Schema{
	Noun:     "account",
	Help:     "Grove assumes an IAM role to look up the principals of another account. The name is the account's ID.",
	Deletion: "Grove can no longer look up this account's principals, for wildcards or for unique IDs.",
	Groups: []engine.Group{{Title: "Access", Fields: []engine.Field{
		{Name: "sts_role", Kind: engine.Text, Required: true, Help: "ARN of the IAM role in that account."},
		{Name: "external_id", Kind: engine.Text, Help: "External ID that the trust policy of that role demands."},
	}}},
}

var roleSchema = &engine.Schema{
	Noun:     "role",
	Help:     "A role lists the IAM principals that can log in and describes their tokens.",
	Deletion: "Logins with this role fail. Existing tokens stay valid until they expire, but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "IAM principals", Fields: []engine.Field{
			{Name: "bound_iam_principal_arn", Kind: engine.Strings, Required: true,
				Help: "ARNs of IAM roles or users. A final * matches the rest of an ARN, including its path."},
			{Name: "resolve_aws_unique_ids", Kind: engine.Boolean, Default: "true",
				Help: "Binds the unique ID that each ARN has when it is written, so that a later principal " +
					"of the same name cannot log in. It cannot be turned off again."},
		}},
		engine.TokenGroup,
	},
	Compat: engine.TokenCompat("policies", "ttl", "max_ttl", "period").With(ec2RoleFields, engine.Fields{
		"auth_type": engine.Text,
	}),
}

var importFields = roleSchema.Kinds().With(engine.Fields{
	"role_id": engine.Text, "bound_iam_principal_id": engine.Strings,
})
