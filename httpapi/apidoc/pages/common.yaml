# The pages, in the order of the manual. The two patterns stand for the pages that login methods
# and secrets engines bring along.
pages:
  - api
  - tokens
  - api-keys
  - budgets
  - customers
  - usage
  - wrapping
  - policies
  - identity
  - owners
  - leases
  - certificates
  - mounts
  - plugins
  - plugin-mounts
  - mfa
  - audit
  - search
  - incidents
  - own-tokens
  - approvals
  - gateways
  - combined
  - oauth
  - provider
  - consent
  - status
  - debug
  - cluster
  - unseal
  - backup
  - archive
  - undo
  - point-in-time
  - namespaces
  - quotas
  - migration
  - tools
  - auth-*
  - engine-kv-v2
  - engine-kv
  - kv-folders
  - engine-*

# The parameters that mean the same on several pages.
parameters:
  revert_plugins: The paths of the [mounts of plugins](../plugins.md#restores) whose storage goes back, too. All others
    keep their present storage.
  ignore_archive: Goes on although the [archive](../archive.md#requests-that-need-the-archive) would lack the
    change, or might not open with the keys that you have. Without it, the request is then refused.
  # The location of an archive, and its keys.
  storage_type: Either `local`, or `aws-s3` for S3 and compatible stores. Without it, the location is
    the configured one.
  path_prefix: The folder in the bucket, or for `local` the absolute path of a folder that all nodes share.
  aws_s3_bucket: The name of the bucket, which must exist. It is required for `aws-s3`.
  aws_s3_region: (default us-east-1) The region of the bucket.
  aws_access_key_id: The ID of an access key. Without it, each node uses the AWS credentials of its
    environment, or the role of its pod, container or machine.
  aws_secret_access_key: (secret) The secret of that key, which is stored encrypted. If it is omitted,
    the stored one applies as long as the key ID and the endpoint stay the same.
  aws_session_token: (secret) The session token of temporary credentials.
  aws_s3_endpoint: The host and port, or the URL, of a store other than AWS.
  aws_s3_disable_tls: Uses plain HTTP for an endpoint without a scheme.
  aws_s3_ca_cert: The authorities of the endpoint in PEM format, instead of those of the system.
  aws_s3_force_path_style: Puts the bucket into the path instead of the host name.
  aws_s3_server_side_encryption: Asks S3 to encrypt the objects once more, with its own key.
  aws_s3_enable_kms: Asks S3 to do that with a key in KMS instead.
  aws_s3_kms_key: The ID or ARN of that key.
  unseal_keys: (secret) Enough unseal keys of the cluster that wrote the archive. They are not stored,
    and not needed for this cluster's own archive or with the same seal.
  seal_keys: (secret) The seal key of that cluster, instead of its unseal keys.

  dry_run: Reports what the request would revoke, and revokes nothing. The response is then a
    [revocation_report](search.md#revocation_report).
  dr_operation_token: (compat) It has no effect.

  token_policies: The policies that each token gets, in addition to `default`.
  token_ttl: The lifetime of a new or renewed token. By default, it is the `default_lease_ttl` of
    the mount.
  token_max_ttl: The lifetime, counted from the login, that renewals cannot exceed. By default, it
    is the `max_lease_ttl` of the mount.
  token_explicit_max_ttl: A hard limit of the lifetime, which also ends periodic tokens. By default,
    there is none.
  token_period: Makes the tokens periodic. A periodic token lives for as long as it is renewed
    within this time.
  token_num_uses: (default 0) The number of requests that a token can make. 0 means no limit.
  token_bound_cidrs: The networks from which the tokens can be used, such as `10.0.0.0/8`. By
    default, they work from everywhere.
  token_bind_certificate: Binds each token to the [key of a client certificate](../bound-tokens.md), and
    refuses a request for a token without one. A read shows the field only if it is set.
  token_no_default_policy: Keeps Grove from adding the policy `default` to the tokens.
  token_type: The type of the tokens. With `default`, the `token_type` of the mount decides. Batch
    tokens are not stored, and cannot be renewed or revoked individually.

  policies: The deprecated name of `token_policies`.
  ttl: The deprecated name of `token_ttl`.
  max_ttl: The deprecated name of `token_max_ttl`.
  period: The deprecated name of `token_period`.
  num_uses: The deprecated name of `token_num_uses`.
  bound_cidrs: The deprecated name of `token_bound_cidrs`.
  alias_metadata: Each login adds these pairs to the `custom_metadata` of its alias. Templates see them
    only for the tokens of that login.
