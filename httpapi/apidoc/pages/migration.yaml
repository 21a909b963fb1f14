title: Migration
summary: Adopt the living tokens of an old server, and create entities and groups with its IDs.
intro: |
  `grove migrate` calls these routes. The [guide to migration](../migration.md) explains the
  procedure, and what an adopted token keeps and lacks.
routes:
  - route: POST sys/grove/migration/adoption
    summary: Starts the adoption of tokens, or replaces its configuration.
    description: Grove first tries the token at the old server.
    parameters:
      address: (required) The URL of the old server's active node or load balancer. Redirects are not
        followed. It must use HTTPS, unless it is a loopback address.
      token: (required; secret) A token of the old server with `update` on `auth/token/lookup`,
        `auth/token/lookup-accessor` and `auth/token/renew-accessor`, and with `read` on
        `identity/entity/id/*`. It must outlive the adoption.
      ca_cert: (secret) The authorities of the old server's certificate, in PEM. By default, those of
        the system are trusted.
      duration: (required) How long tokens are adopted from now on, at most 366 days.
      check_interval: (default 1m) How often the leader compares the adopted tokens with the old
        server, from 1s to 1h.
    errors:
      400: The old server cannot be reached, refuses the token, or is this cluster.
    example: {address: 'https://vault.example.com:8200', token: <token of the old server>, duration: 168h}

  - route: GET sys/grove/migration/adoption
    summary: Describes the adoption of tokens.
    data:
      active: (boolean) Whether tokens are adopted now.
      address: (string) The old server, or an empty text if none was ever set.
      until: (time or null) The end of the adoption.
      check_interval: (seconds) The time between two checks of the adopted tokens.
      adopted: (integer) The number of tokens that were ever adopted.
      revoked_by_old_server: (integer) How many of them ended because the old server no longer had them.
      last_check: (time or null) The start of the last complete check. Every earlier revocation at
        the old server has arrived.
      check_error: (string) Why the last check failed, or an empty text.
      only_issued_after: (time or null) If set, only later tokens are adopted, because the
        revocations before this time are not all known.
      node_attempts: (map of integer) The attempts of the answering node since its start, by result.
      node_last_problem: (string) Why this node last refused a token or failed to ask about one.

  - route: DELETE sys/grove/migration/adoption
    summary: Ends the adoption now.
    description: The adopted tokens stay alive. The leader checks them one last time.

  - route: POST sys/grove/migration/entity
    summary: Creates an entity with a given ID.
    description: Tokens and templated paths contain the ID. The [ordinary routes](identity.md) set
      everything else.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name.
      disabled: Creates a disabled entity.
    errors:
      400: The name is in use, or the ID is or was in use.
    example: {id: 8d6a45e5-572f-8f13-d226-cd0d1ec57297, name: dana}

  - route: POST sys/grove/migration/group
    summary: Creates a group with a given ID.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name.
      external: Creates an external group.
    errors:
      400: The name or the ID is in use.
    example: {id: 363926d8-dd8b-c9f0-21f8-7b248be80ce1, name: support}

  - route: POST sys/grove/migration/login
    summary: Sets the metadata and the external groups of an alias, as a login does.
    description: It issues no token. The next real login replaces these values.
    parameters:
      mount_accessor: (required) The accessor of the alias's login method.
      name: (required) The name of the alias.
      metadata: The metadata of the alias.
      groups: The names of the group aliases at that login method.
    errors:
      400: No entity has this alias.
    example: {mount_accessor: <accessor of the login method>, name: dana, groups: [support]}
