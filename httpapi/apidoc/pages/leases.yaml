title: Leases
summary: Look up, renew and revoke leases, revoke everything below a path, and follow revocations
  that are under way.
intro: |
  A *lease* ties something outside Grove, such as a database user, to a token. It ends when its
  lifetime is over, when it is revoked, or with its token. The lease is then dead on every node at
  once, and Grove removes the resource in the background. A failed removal is repeated at growing
  intervals. After 24 attempts it is *parked*. Grove then goes on only if the target is unreachable,
  and otherwise waits until an operator retries or revokes it again.

  A lease ID starts with the path that issued it, such as `database/creds/reader/`. Tokens that
  expire have lease IDs too, below their source paths. They can be looked up and revoked here, but
  not renewed.
parameters:
  lease_id: (required) The ID of the lease.
  url_lease_id: (example <lease ID>) The ID of the lease.
  increment: The new lifetime, counted from now. By default, it is the lifetime that the role or the
    mount sets.
  sync: Waits up to 20 seconds until the resources are removed, and reports a failure of this
    attempt. It has no effect with an `Idempotency-Key`.
  prefix: (example hooks/leases) The path below which everything is revoked. It matches whole
    segments.
  revocation: (example <ID of a revoked lease>) The ID of the lease.
  include_child_namespaces: In the root namespace, includes the parked revocations of all namespaces.
routes:
  - route: POST sys/leases/lookup
    summary: Describes a lease.
    data:
      +: lease
    errors:
      400: The lease has ended or never existed.
    example: {lease_id: <lease ID>}

  - route: LIST sys/leases/lookup
    summary: Lists the first segments of the IDs of all live leases.
    data:
      keys: (list of string) The next segments. Those that have further segments end with a slash.

  - route: LIST sys/leases/lookup/{prefix}
    like: LIST sys/leases/lookup
    summary: Lists the next segments of the lease IDs below a prefix.
    parameters:
      prefix: (example hooks/leases) The start of the lease IDs, in whole segments.

  - route: GET sys/leases/count
    summary: Counts the leases of each lease engine.
    parameters:
      type: With `irrevocable`, the parked revocations are counted instead of the live leases.
      limit: (compat) It has no effect.
    data:
      lease_count: (integer) The total.
      counts: (map of integer) The numbers by the path of the mount.

  - route: POST sys/leases/renew
    summary: Extends a lease, and the resource if it has a lifetime of its own.
    description: If the maximum lifetime shortens the renewal, the response has a warning. A plugin may
      add data and warnings.
    parameters:
      url_lease_id: (compat) Another name of `lease_id`.
    issues: lease
    errors:
      400: The lease has ended, is not renewable, or is that of a token.
    example: {lease_id: <lease ID>, increment: 30m}

  - route: POST sys/leases/renew/{url_lease_id}
    like: POST sys/leases/renew
    summary: Extends the lease that the path names.
    parameters:
      lease_id: (compat) If it is sent, it must equal the ID in the path.
    example: {increment: 30m}

  - route: POST sys/leases/revoke
    summary: Revokes a lease.
    description: An unknown lease is no error. Revoking the lease of a token revokes that token with
      its descendants.
    parameters:
      url_lease_id: (compat) Another name of `lease_id`.
    errors:
      500: With `sync`, the removal of the resource has failed or is not finished. The lease is dead
        all the same, and Grove keeps trying.
    example: {lease_id: <lease ID>}

  - route: POST sys/leases/revoke/{url_lease_id}
    like: POST sys/leases/revoke
    summary: Revokes the lease that the path names.
    parameters:
      lease_id: (compat) If it is sent, it must equal the ID in the path.
    example: {}

  - route: POST sys/leases/revoke-prefix/{prefix}
    summary: Revokes all tokens and leases that were issued at or below a path.
    description: For example, `auth/ci` revokes every token of the login method at that path, with
      all descendants and their leases. This takes one step, regardless of their number, and
      includes batch tokens. Removals that have failed before are tried again at once.
    errors:
      400: No present or former mount and no token is known at the prefix. Or the prefix covers
        `auth/token/root`, the source path of the first root token. Use a narrower one, such as
        `auth/token/create`.

  - route: POST sys/leases/revoke-force/{prefix}
    like: POST sys/leases/revoke-prefix/{prefix}
    summary: Revokes as `revoke-prefix` does, but gives up on resources that cannot be removed.
    description: Grove tries each removal once, including those that were already waiting, and
      forgets those that fail. Use it when a database is gone for good. The resources then stay
      unless you remove them.
    parameters:
      sync: (compat) It has no effect.

  - route: GET sys/grove/revocations
    summary: Lists the dead leases whose resources still exist.
    description: In the root namespace, this route and those below it cover all namespaces, also
      deleted ones.
    parameters:
      state: Lists only the revocations that are `pending`, `retrying`, `parked` or `held`.
      limit: (default 1000) The largest number of revocations in the response.
      after: The `next_after` of the previous page.
    data:
      pending: (integer) The number of revocations that were not tried yet.
      retrying: (integer) The number of those that have failed and will be tried again.
      parked: (integer) The number of those that have failed 24 times.
      held: (integer) The number of those that a [copy](../backups.md#a-copy-of-another-cluster) leaves to its original.
      revocations: (list of revocation) One page of revocations.
      next_after: (string; optional) The value of `after` for the next page, if this one is full.

  - route: GET sys/grove/revocations/{revocation}
    summary: Describes the revocation of one lease.
    data:
      +: revocation
    errors:
      404: The lease is alive or unknown, or its resource is already removed.

  - route: POST sys/grove/revocations/{revocation}/retry
    summary: Tries to remove the resource of a dead lease now, even if its revocation is parked.
    errors:
      400: The revocation is held.

  - route: POST sys/grove/revocations/{revocation}/force
    summary: Tries once more to remove the resource of a dead lease, and forgets it if that fails.

  - route: GET sys/leases
    summary: Lists the parked revocations in Vault's format.
    parameters:
      limit: (default 10000) The largest number of leases in the response, or `none` for all.
        A response that lacks some has a warning.
      type: (compat) It has no effect. Vault's clients send `irrevocable`.
    data:
      lease_count: (integer) The number of leases in the response.
      leases: (list of object) For each, the `lease_id`, the accessor of its mount as `mount_id`,
        and the last `error`.

  - route: POST sys/leases/tidy
    summary: Does nothing, because Grove leaves nothing to clean up. It exists for Vault's scripts.
    status: 202
    response: The status is 202, and the envelope has only a warning.

  - route: POST sys/renew
    like: POST sys/leases/renew
    summary: Extends a lease. This is the older path of `sys/leases/renew`.

  - route: POST sys/renew/{url_lease_id}
    like: POST sys/leases/renew/{url_lease_id}
    summary: Extends a lease. This is the older path of `sys/leases/renew/{url_lease_id}`.

  - route: POST sys/revoke
    like: POST sys/leases/revoke
    summary: Revokes a lease. This is the older path of `sys/leases/revoke`.

  - route: POST sys/revoke/{url_lease_id}
    like: POST sys/leases/revoke/{url_lease_id}
    summary: Revokes a lease. This is the older path of `sys/leases/revoke/{url_lease_id}`.

  - route: POST sys/revoke-prefix/{prefix}
    like: POST sys/leases/revoke-prefix/{prefix}
    summary: Revokes everything below a path. This is the older path of
      `sys/leases/revoke-prefix/{prefix}`.

  - route: POST sys/revoke-force/{prefix}
    like: POST sys/leases/revoke-force/{prefix}
    summary: Revokes everything below a path. This is the older path of
      `sys/leases/revoke-force/{prefix}`.
objects:
  - name: lease
    summary: A live lease.
    fields:
      id: (string) The ID of the lease.
      issue_time: (time) The time at which it was issued.
      expire_time: (time) The time at which it ends.
      ttl: (seconds) The remaining lifetime.
      renewable: (boolean) Whether it can be renewed.
      last_renewal: (time or null) The time of its last renewal.
  - name: revocation
    summary: A dead lease whose resource still exists.
    fields:
      lease_id: (string) The ID of the lease.
      namespace: (string; optional) The path of the namespace, if that is not the one of the request. A
        deleted namespace has its ID in brackets instead.
      state: (string) One of `pending`, `retrying`, `parked` and `held`.
      mount: (string) The path of the lease engine.
      mount_accessor: (string) The accessor of that mount.
      type: (string) The type of the lease engine.
      resource: (string) The name by which the engine orders removals, or an empty text.
      since: (time or null) The time at which the revocation began.
      attempts: (integer) The number of failed attempts.
      last_error: (string) The reason of the last failure.
      next_attempt: (time or null) The time of the next attempt. It is null for a parked revocation.
      forced: (boolean) Whether the revocation is forgotten if the next attempt fails.
