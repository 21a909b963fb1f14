title: Quotas
summary: Limit the rate of requests, and the number of tokens and leases.
intro: |
  The [guide to quotas](../quotas.md) explains which quota applies to a request, and how exact the
  limits are in a cluster.
objects:
  - name: rate_quota
    summary: A rate limit quota.
    fields:
      type: (string) Always `rate-limit`.
      name: (string) The name of the quota.
      path: (string) The path. A whole mount ends with a slash, and a global quota has an empty text.
      role: (string) The role of a login method, or an empty text.
      inheritable: (boolean) True for a global quota.
      rate: (number) The requests that each group may make in an interval.
      interval: (seconds) The length of an interval.
      block_interval: (seconds) How long a group is refused after it has exceeded the rate.
      group_by: (string) Which requests count together.
      secondary_rate: (number) The rate of the requests without a holder; 0 for `ip` and `none`.
      meta_key: (string; optional) The metadata key of `meta_then_ip` and `meta_then_none`.
  - name: lease_quota
    summary: A lease count quota.
    fields:
      type: (string) Always `lease-count`.
      name: (string) The name of the quota.
      path: (string) The path. A whole mount ends with a slash, and a global quota has an empty text.
      role: (string) The role of a login method, or an empty text.
      inheritable: (boolean) True for a global quota.
      max_leases: (integer) The limit of all tokens and leases together; 0 for none.
      counter: (integer) The tokens and leases that count against `max_leases`. Without that limit, it is
        the sum over all entities.
      max_leases_per_entity: (integer; optional) The limit for each entity.
      counting: (boolean; optional) True while a limit is not in force yet, because the existing tokens and
        leases are being counted.
routes:
  - route: POST sys/quotas/rate-limit/{name}
    summary: Creates or changes a rate limit quota.
    description: A write with `path` replaces the quota, and omitted parameters get their defaults.
      Only `role` stays while the path is the same. A
      write without `path` changes only the parameters that it names. Every write starts the counts
      over.
    parameters:
      name: (example shop) The name of the quota.
      type: (compat) Has no effect.
      path: A mount, a path below one, or a path below `app/` for the checks of gateways. A final `*`
        makes it a prefix. A new quota without a path is global.
      role: Limits only the logins with this role at the login method in `path`. AppRole, JWT, OIDC,
        AWS, Kubernetes and certificates have roles.
      inheritable: (compat) It has no effect. A quota without a path applies in all namespaces, and any other
        only in the root namespace.
      rate: (required; type number) The requests that each group may make in an interval. A fraction
        is rounded, and at least one request is admitted.
      interval: (default 1s) The length of an interval, at most 366 days.
      block_interval: How long a group is refused after it has exceeded the rate.
      group_by: (default ip) Which requests count together. `ip` groups by the client's address, and
        `none` makes one group. `entity_then_ip`, `token_then_ip`, `tree_then_ip` and `meta_then_ip`
        group by a holder, and the requests without one by address. With `_then_none` instead, those
        make one group.
      secondary_rate: (type number) The rate of the requests without a holder. It is `rate` by default.
      meta_key: The metadata key of `meta_then_ip` and `meta_then_none`.
    errors:
      400: No mount serves the path, or another quota has the same path and role.
    example: {path: app/shop/*, rate: 600, interval: 1m, group_by: meta_then_ip, meta_key: customer}

  - route: GET sys/quotas/rate-limit/{name}
    summary: Describes a rate limit quota.
    parameters:
      name: (example shop) The name of the quota.
    data:
      +: rate_quota

  - route: LIST sys/quotas/rate-limit
    summary: Lists the rate limit quotas.
    data:
      keys: (list of string) The names.
      key_info: (map of rate_quota) The quotas that the caller may read, by name.

  - route: DELETE sys/quotas/rate-limit/{name}
    summary: Deletes a rate limit quota.
    parameters:
      name: (example shop) The name of the quota.

  - route: POST sys/quotas/lease-count/{name}
    summary: Creates or changes a lease count quota.
    description: A write with `path` replaces both limits, and a write without `path` changes only the
      parameters that it names. The response waits up to ten seconds until the existing tokens and
      leases are counted, and has a warning if that takes longer.
    parameters:
      name: (example tokens) The name of the quota.
      type: (compat) Has no effect.
      path: A mount, or a path below one at which tokens or leases are made. A final `*` makes it a
        prefix. A new quota without a path is global.
      role: Limits only the tokens of logins with this role at the login method in `path`. AppRole, JWT,
        OIDC, AWS, Kubernetes and certificates have roles.
      inheritable: (compat) It has no effect. A quota without a path applies in all namespaces, and any other
        only in the root namespace.
      max_leases: The limit of all service tokens and leases together. A quota needs this limit, the
        next one, or both.
      max_leases_per_entity: The limit of the service tokens and leases of each entity.
    errors:
      400: No mount serves the path, or another quota has the same path and role.
    example: {path: auth/token, max_leases: 10000, max_leases_per_entity: 100}

  - route: GET sys/quotas/lease-count/{name}
    summary: Describes a lease count quota and its counter.
    parameters:
      name: (example tokens) The name of the quota.
      entity_id: Asks for the count of one entity. The quota must have `max_leases_per_entity`.
    data:
      +: lease_quota
      entity_counter: (integer; optional) The tokens and leases of the entity in `entity_id`.

  - route: LIST sys/quotas/lease-count
    summary: Lists the lease count quotas.
    data:
      keys: (list of string) The names.
      key_info: (map of lease_quota) The quotas that the caller may read, by name.

  - route: DELETE sys/quotas/lease-count/{name}
    summary: Deletes a lease count quota.
    parameters:
      name: (example tokens) The name of the quota.

  - route: POST sys/quotas/config
    summary: Changes the settings of all rate limit quotas.
    description: Omitted parameters keep their values.
    parameters:
      enable_rate_limit_audit_logging: Writes audit records for the requests that a rate limit refuses.
      enable_rate_limit_response_headers: Adds `X-Ratelimit-Limit`, `X-Ratelimit-Remaining` and
        `X-Ratelimit-Reset` to the response of every request that a rate limit counts.
      rate_limit_exempt_paths: Prefixes of the paths that no rate limit counts. An entry that starts with
        `!` is an exception, and the longest matching entry decides. The list replaces the default one,
        which has `sys/health`.
      absolute_rate_limit_exempt_paths: A second list with the same effect.
    example: {enable_rate_limit_response_headers: true}

  - route: GET sys/quotas/config
    summary: Shows the settings of all rate limit quotas.
    data:
      enable_rate_limit_audit_logging: (boolean) Whether refused requests get audit records.
      enable_rate_limit_response_headers: (boolean) Whether responses describe the limit.
      rate_limit_exempt_paths: (list of string) Prefixes of the paths that no rate limit counts.
      absolute_rate_limit_exempt_paths: (list of string) Further such prefixes.
