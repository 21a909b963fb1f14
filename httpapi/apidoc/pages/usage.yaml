title: Usage and import of keys
summary: Count the requests of API keys, and import keys from another system.
intro: |
  The guides to [usage](../usage.md) and to the [import of keys](../key-import.md) explain both.
routes:
  - route: GET sys/grove/usage
    summary: Counts the requests of the caller by day.
    permission: Any token may send this request, which costs neither a use nor a unit of a budget.
    data:
      +: usage

  - route: GET sys/grove/tokens/{accessor}/usage
    summary: Counts the requests of a token by day.
    parameters:
      accessor: (example <accessor>) The accessor of the token.
    data:
      +: usage

  - route: POST sys/grove/key-import/{role_name}
    summary: Imports up to 1,000 keys of another system as tokens of a role.
    description: Repeating the request changes nothing, so it needs no `Idempotency-Key`. An invalid key
      does not keep the others from being imported.
    parameters:
      role_name: (example keys) A token role that makes orphans.
      keys: (required; direct; type objects) The keys. Each has `key` or `sha256`, and may have
        `name`, `owner`, `expires` in the format of RFC 3339, and `meta`.
      policies: The policies of the keys. By default, they get the role's `allowed_policies`.
      no_default_policy: Keeps Grove from adding the policy `default`.
      ttl: (type duration) The lifetime of keys without `expires`. By default, it is the longest that
        the role allows.
      dry_run: Only checks the keys.
      revive: Also imports keys that were imported before and have ended since.
    data:
      dry_run: (boolean) Whether the request was a dry run.
      policies: (list of string) The policies of the new keys.
      default_expire_time: (time) The end of the new keys without `expires`.
      results: (list of import_result) One result for each key, in their order.
    errors:
      400: The role does not make orphans, makes batch tokens, or would give the keys the caller's
        policies or `root`.
      403: The caller may not create such tokens at `auth/token/create/{role_name}`.
    example: {keys: [{sha256: b1e4c6d3f0a2957e8c41d7b09a6f3e25c8d9017b4a5e6f2c3d8b7a190e4f5c62, name: shop}]}

objects:
  - name: import_result
    summary: The outcome for one key of an import.
    fields:
      status: (string) One of `new`, `existing`, `ended`, `expired`, `invalid` and `deferred`. A deferred
        key has met a quota or a budget. Send it again to import it or to get the refusal.
      accessor: (string; optional) The accessor of a key that is alive.
      error: (string; optional) The reason why the key is invalid.
  - name: usage
    summary: The requests of a token.
    fields:
      accessor: (string) The accessor of the token.
      tracked: (boolean) Whether the token tracks its usage. If it does not, the other fields are empty.
      allowed: (integer) The allowed requests since the creation of the token.
      refused: (integer) The refused requests since then.
      days: (list of usage_day) The last 31 days, oldest first.
      last_request: (time or null) The time of the last counted request.
      last_address: (string) The address of its client, or an empty text if that is unknown.
      last_via: (string) The address of the gateway or service that asked for this client, or an empty
        text after a direct request.
  - name: usage_day
    summary: The requests of a token on one day.
    fields:
      date: (string) The day in UTC, as `YYYY-MM-DD`.
      allowed: (integer) The requests that the token's rights and limits allowed.
      refused: (integer) The requests that they refused.
