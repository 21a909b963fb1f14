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
  - mfa
  - audit
  - search
  - own-tokens
  - gateways
  - combined
  - oauth
  - status
  - cluster
  - unseal
  - backup
  - archive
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
