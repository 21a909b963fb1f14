title: Migration
summary: Adopt the credentials of an old server, and import its identities and secrets exactly.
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
        `identity/entity/id/*`. It must outlive the adoption. The [guide](../migration.md) has the
        whole policy, which also covers policies and secret IDs.
      ca_cert: (secret) The authorities of the old server's certificate, in PEM. By default, those of
        the system are trusted.
      namespace: The namespace at the old server. Only its tokens are adopted. The default is the root
        namespace.
      client_cert: (secret) A client certificate for the old server, in PEM.
      client_key: (secret) The key of that certificate, in PEM.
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
      check_error: (string) Why the last check failed or left `hold` set, or an empty text.
      only_issued_after: (time or null) If set, only later tokens are adopted, because the
        revocations before this time are not all known.
      hold: (boolean) Whether revocations wait for the old server, so that tokens with a parent there
        are not adopted, and adopted ones may be suspended.
      cluster_version: (integer) The version of the cluster. `grove migrate` needs at least 7.
      node_attempts: (map of integer) The attempts of the answering node since its start, by result.
      node_last_problem: (string) Why this node last refused a token or failed to ask about one.

  - route: DELETE sys/grove/migration/adoption
    summary: Ends the adoption now.
    description: The adopted tokens stay alive. The leader checks them one last time, and then only those
      that had a parent.
    parameters:
      detach: Lets the adopted tokens outlive their parents at the old server, also if the adoption has
        ended before. The [guide](../migration.md#tokens-with-a-parent) says what applies without it.

  - route: DELETE sys/grove/migration/hold
    summary: Adopts tokens with a parent again, although revocations have not reached the old server.
    description: Grove forgets the revocations of tokens that it has yet to pass on. The revoked tokens
      stay barred, but their children at the old server can be adopted, and suspended tokens work again. The
      [guide](../migration.md#the-hold) says when this is safe.

  - route: GET sys/grove/migration/dependents
    summary: Lists the clients that the end of the adoption cuts off.
    description: While the adoption is active, it also asks the old server for its tokens and secret IDs.
    data:
      renewing_tokens: (dependents) Adopted tokens that renewals no longer extend.
      tokens: (dependents) Tokens of the old server that were not adopted.
      users: (dependents) Users whose password was not adopted.
      secret_ids: (dependents) Secret IDs of the old server that were not adopted.
      suspended_tokens: (dependents) Adopted tokens that may descend from a revoked one. After the end,
        they are refused until a check has confirmed them or `hold` is cleared.
      tokens_with_unknown_parent: (dependents) Adopted tokens that had a parent at the old server. After
        the end, their deadlines are final, and they are suspended with a possible ancestor.
      detached: (boolean) Whether those tokens may outlive their parents instead.
      unchecked: (list of string) Why a list of the old server is missing from this answer.

  - route: POST sys/grove/migration/inventory
    summary: Adds and removes names of the objects that an old server has had.
    description: With these names, `grove migrate` tells an object that was deleted at the old server
      from one that was made in Grove. One request takes at most 4,096 names and fingerprints.
    parameters:
      names: The names, as the report of `grove migrate` has them. The value of each is its source,
        which is the accessor of the old server's token store, followed by ` uncopied` until a run has
        seen the object in Grove. An empty value removes the name.
      fingerprints: Texts by which `grove migrate` tells which server has changed an object since its copy, by
        names that the command chooses. Grove stores them encrypted. An empty value removes one.
    example: {names: {sys/policies/acl/web: auth_token_2f5a9c1e}}

  - route: GET sys/grove/migration/inventory
    summary: Lists the names of the objects that old servers have had.
    data:
      sources: (map of list of string) The sorted names, by their source.
      fingerprints: (map of string) The fingerprints, by their names. Empty unless the token may also write the
        inventory, because they are hashes of secrets.

  - route: DELETE sys/grove/migration/inventory
    summary: Forgets the names of the objects that old servers have had.
    description: The objects stay. The fingerprints are deleted, so the next `grove migrate` is a first run.

  - route: POST sys/grove/migration/entity
    summary: Creates an entity with a given ID.
    description: Tokens and templated paths contain the ID. The [ordinary routes](identity.md) set
      everything else.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name.
      policies: The policies of the entity.
      disabled: Creates a disabled entity.
    errors:
      400: The name is in use, or the ID is or was in use.
    example: {id: 8d6a45e5-572f-8f13-d226-cd0d1ec57297, name: dana}

  - route: POST sys/grove/migration/group
    summary: Creates a group with a given ID.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name.
      policies: The policies of the group.
      external: Creates an external group.
    errors:
      400: The name or the ID is in use.
    example: {id: 363926d8-dd8b-c9f0-21f8-7b248be80ce1, name: support, external: true}

  - route: POST sys/grove/migration/entity-alias
    summary: Creates the alias of an entity with a given ID.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name of the user at the login method.
      mount_accessor: (required) The accessor of the login method.
      canonical_id: (required) The ID of the entity.
      custom_metadata: The custom metadata of the alias.
      replaces: The ID of the entity's present alias at that login method. It is replaced in one step,
        so no login finds the user without an alias.
    errors:
      400: The ID or the name is in use, or the entity has an alias at that login method.
    example: {id: 0b1e4c7a-31d5-4f0e-9a55-6c2f8d3e7b10, name: dana.s, mount_accessor: <accessor of the login method>, canonical_id: 8d6a45e5-572f-8f13-d226-cd0d1ec57297}

  - route: POST sys/grove/migration/group-alias
    summary: Creates the alias of an external group with a given ID.
    parameters:
      id: (required) The ID, a lower-case UUID.
      name: (required) The name of the group at the login method.
      mount_accessor: (required) The accessor of the login method.
      canonical_id: (required) The ID of the group.
      replaces: The ID of the group's present alias. The members stay if the name does.
    errors:
      400: The ID or the name is in use, or the group is not external.
    example: {id: 5f9c2d84-7e0a-4b63-8c11-d4a7e6b09f32, name: support, mount_accessor: <accessor of the login method>, canonical_id: 363926d8-dd8b-c9f0-21f8-7b248be80ce1}

  - route: POST sys/grove/migration/secret
    summary: Sets the metadata and one version of a secret in KV version 2, with their times.
    description: It replaces the settings and the custom metadata, and erases the versions before
      `oldest_version`. The settings do not affect the version. The policies for the paths of the
      mount do not apply.
    parameters:
      path: (required) The mount and the name, without `data/`.
      current_version: The present current version in Grove, or 0. Any other number is refused.
      oldest_version: The oldest version that the secret keeps.
      current_metadata_version: The number of writes of the metadata.
      created_time: When the secret was created, in RFC 3339. The default is now.
      updated_time: When the secret was last changed. The default is now.
      max_versions: The number of versions to keep from the next ordinary write on.
      cas_required: Writes need check-and-set.
      metadata_cas_required: Writes of the metadata need check-and-set.
      delete_version_after: The time after which later versions are deleted.
      custom_metadata: The custom metadata.
      version: The number of the version to set. It must be in the history or next to it, or be a
        later `oldest_version`. Without it, only the metadata are set.
      data: The value of the version. Without it, the version keeps its value, or else is destroyed.
      destroyed: Destroys the version.
      version_created_time: When the version was written. The default is now.
      deletion_time: The time from which the version is deleted.
      created_by: The `accessor` and the `actor` of the version's writer.
    errors:
      400: The mount is not KV version 2, `current_version` differs, or the history would have a gap.
    example: {path: archive/database, version: 7, oldest_version: 7, data: {user: shop}, deletion_time: '2040-01-01T00:00:00Z'}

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
objects:
  - name: dependents
    summary: The clients of one kind that depend on the adoption.
    fields:
      count: (integer) Their number.
      names: (list of string) Descriptions of at most 100 of them.
