title: AWS login method
intro: |
  A workload signs a `GetCallerIdentity` request with its AWS credentials. Grove sends that request to
  STS, which names the caller. A *role* lists the IAM principals that may log in, and describes the
  tokens that they get. Logins by EC2 document, and roles that infer an instance, need the plugin
  `auth-aws`.
parameters:
  role: (example web) The name of the role. Grove converts it to lower case.
  account_id: (example 444455556666) The ID of the AWS account.
routes:
  - route: POST config/client
    summary: Changes the way in which Grove calls STS and IAM.
    description: Logins work without this configuration. Grove needs credentials only to resolve unique
      IDs and to match wildcards, with the rights `iam:GetRole` and `iam:GetUser`.
    parameters:
      endpoint: The URL of EC2. It is stored, and has no effect.
      role_arn: Any value is refused. Give the nodes an IAM role.
      identity_token_audience: Any value is refused.
      identity_token_ttl: It has no effect.
      rotation_schedule: Any value is refused, because Grove does not rotate the key.
      rotation_period: Any value but 0 is refused.
      rotation_window: It has no effect.
      disable_automated_rotation: It has no effect.
    example: {iam_server_id_header_value: grove.example.com, access_key: <ID of the access key>, secret_key: <secret of the access key>,
      sts_endpoint: "https://sts.us-east-1.amazonaws.com", sts_region: us-east-1, iam_endpoint: "https://iam.amazonaws.com"}

  - route: GET config/client
    summary: Reads that configuration.
    echo: true
    data:
      secret_key_set: (boolean) Whether a `secret_key` is stored.
      endpoint: (string) The URL of EC2, as it was written.

  - route: POST config/identity
    summary: Chooses the alias and the metadata of logins.
    description: "`unique_id` is the ID of the IAM role or user, and `canonical_arn` its ARN without a path.
      `full_arn` also has the name of the session, which the client may choose. The metadata `default`
      restores the default."
    parameters:
      ec2_alias: It is stored, and has no effect.
      ec2_metadata: It is stored, and has no effect.
    example: {iam_alias: unique_id, iam_metadata: [account_id, canonical_arn]}

  - route: GET config/identity
    summary: Reads that choice.
    echo: true
    data:
      ec2_alias: (string) The value that was written.
      ec2_metadata: (list of string) The value that was written.

  - route: POST config/sts/{account_id}
    summary: Names the IAM role with which Grove reads the IAM of another account.
    example: {sts_role: "arn:aws:iam::444455556666:role/grove"}

  - route: GET config/sts/{account_id}
    summary: Reads the entry of an account.
    echo: true
    data:
      external_id: (string; optional) The external ID, if the entry has one.

  - route: LIST config/sts
    summary: Lists the accounts that have an entry.

  - route: DELETE config/sts/{account_id}
    summary: Deletes the entry of an account.

  - route: POST role/{role}
    summary: Creates or changes a role.
    description: Each write of `bound_iam_principal_arn` resolves the unique IDs again.
    parameters:
      auth_type: Only `iam` is allowed.
      bound_account_id: It needs EC2, so any value is refused.
      bound_ami_id: It needs EC2, so any value is refused.
      bound_ec2_instance_id: It needs EC2, so any value is refused.
      bound_iam_instance_profile_arn: It needs EC2, so any value is refused.
      bound_iam_role_arn: It needs EC2, so any value is refused.
      bound_region: It needs EC2, so any value is refused.
      bound_subnet_id: It needs EC2, so any value is refused.
      bound_vpc_id: It needs EC2, so any value is refused.
      inferred_entity_type: It needs EC2, so any value is refused.
      inferred_aws_region: It needs EC2, so any value is refused.
      role_tag: It needs EC2, so any value is refused.
      allow_instance_migration: It needs EC2, so `true` is refused.
      disallow_reauthentication: It needs EC2, so `true` is refused.
    errors:
      400: IAM does not show one of the principals to Grove.
      503: IAM is unreachable, or the node has no credentials.
    example: {bound_iam_principal_arn: ["arn:aws:iam::111122223333:role/web"], token_policies: [web], token_ttl: 1h}

  - route: GET role/{role}
    summary: Reads a role.
    echo: true
    data:
      auth_type: (string) Always `iam`.
      role_id: (string) The ID of the role, which is the default name of its alias.
      bound_iam_principal_id: (list of string) The unique IDs of the ARNs without a wildcard, if the role resolves them.
      "*": (any) The settings that need EC2, with empty values.

  - route: POST role/{role}/import
    summary: Writes a role with the IDs that it has at another server.
    description: "`grove migrate` uses this route. Grove does not ask IAM."
    like: POST role/{role}
    parameters:
      role_id: (required) The ID of the role, so that its logins keep their entity.
      bound_iam_principal_id: The unique ID of each ARN without a wildcard, if the role resolves them.
    errors:
      400: The number of unique IDs differs from that of the ARNs.
    example: {role: batch, role_id: 5b0f1c9e-6d0a-4c57-9a41-0c2f7e8d3b16,
      bound_iam_principal_arn: ["arn:aws:iam::111122223333:role/batch"], bound_iam_principal_id: [AROAEXAMPLEBATCH00001]}

  - route: LIST role
    summary: Lists the roles.

  - route: LIST roles
    summary: Lists the roles, like `LIST role`.

  - route: POST login
    summary: Exchanges a signed `GetCallerIdentity` request for a token.
    description: "`grove login -method=aws`, the agent and Vault's libraries build these fields. The token's
      metadata has `role_id` and the values that `config/identity` selects."
    parameters:
      role: The name of the role. It defaults to the name of the caller's IAM role or user.
      iam_http_request_method: (required) `POST`, or `GET` for a presigned URL.
      iam_request_url: (required) The signed URL in base64. Its host is that of STS or of `sts_endpoint`.
        Only a `GET` has a query, with the action, the version and the parameters of a signature.
      iam_request_body: A `POST` needs `Action=GetCallerIdentity&Version=2011-06-15` in base64.
      iam_request_headers: (required) The headers of the signed request, as a JSON object in base64. The object
        itself is accepted too.
      pkcs7: (compat) It belongs to a login by EC2 document, so any value is refused.
      identity: (compat) The same.
      signature: (compat) The same.
      nonce: (compat) The same.
    issues: auth
    errors:
      400: The request is not allowed, STS refuses its signature, or the role does not exist or does not
        admit the caller.
      403: The client's address is outside `token_bound_cidrs`.
      503: STS or IAM is unreachable, or throttles the requests.
    example: {role: web, iam_http_request_method: POST, iam_request_url: aHR0cHM6Ly9zdHMuYW1hem9uYXdzLmNvbS8=,
      iam_request_body: QWN0aW9uPUdldENhbGxlcklkZW50aXR5JlZlcnNpb249MjAxMS0wNi0xNQ==, iam_request_headers: <signed headers>}

  - route: DELETE role/{role}
    summary: Deletes a role. Its tokens stay valid until they expire, but cannot be renewed.

  - route: POST config/rotate-root
    summary: Always fails, because Grove does not rotate the access key.
    description: Give the nodes an IAM role, or write a new key to `config/client`.
    status: 400
    plain:
      errors: (list of string) The refusal.

  - route: DELETE config/client
    summary: Deletes that configuration, including the required server ID.
