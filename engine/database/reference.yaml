title: Database lease engine
intro: |
  A *connection* names a PostgreSQL, MySQL, MariaDB or Redis server, and the account with which
  Grove manages its users. A *role* creates a new database user for each request, and Grove drops
  that user when its [lease](leases.md) ends. A *static role* instead rotates the password of one
  existing user. The [guide to leases](../leases.md) explains statements and the names of users.
parameters:
  credential_type: Only `password` is accepted.
routes:
  - route: POST config/{name}
    summary: Creates or changes a connection.
    description: Write `{{username}}` and `{{password}}` in `connection_url`, so that Grove can
      change the password later. After `rotate-root`, Grove logs in with a new `password` for the same
      account even if `verify_connection` is false, and keeps the generated one if that fails.
    parameters:
      name: (example main) The name of the connection.
      plugin_name: The kind of database. Use the plugin for MySQL for MariaDB too. It may also name a
        [registered plugin](../plugins.md#database-plugins), which gets all other parameters as they are sent.
      plugin_version: The version of a registered plugin. A write without it keeps the present one.
    errors:
      400: The database is unreachable or refuses the account, the account of a new connection lacks a right that
        revocations need, a setting would bypass `tls_ca`, or a parameter belongs to another plugin.
    example:
      plugin_name: postgresql-database-plugin
      connection_url: "postgresql://{{username}}:{{password}}@db.example.com:5432/postgres?sslmode=verify-full"
      username: <name of the account>
      password: <password of the account>
      allowed_roles: [reader, app]

  - route: GET config/{name}
    like: POST config/{name}
    summary: Reads a connection, without its secrets.
    data:
      plugin_name: (string) The kind of database.
      connection_details: (object) The `username`, the `username_template`, and the parameters of
        the plugin that are set.
      allowed_roles: (list of string) The roles that may use the connection.
      verify_connection: (boolean) Whether a write logs in to the database first.
      password_policy: (string) The name of the password policy, or an empty text.
      root_credentials_rotate_statements: (list of string) The `root_rotation_statements`.
      plugin_version: (string) The version of a registered plugin, or an empty text.

  - route: LIST config
    summary: Lists the connections.

  - route: DELETE config/{name}
    like: POST config/{name}
    summary: Deletes a connection.
    description: Its roles can no longer create users or rotate passwords. Existing leases stay
      valid, and their users are still dropped when they end.

  - route: POST reset/{name}
    summary: Makes every node close its sessions with the database and open new ones.
    parameters:
      name: (example main) The name of the connection.

  - route: POST forget-address/{name}
    summary: Tells Grove that an earlier address of a connection is gone for good.
    description: Revocations and renewals of all leases then leave that address out. Users that
      still exist there keep their access.
    parameters:
      name: (example main) The name of the connection.
      number: The number of the address, which the error of a waiting revocation names.
    errors:
      400: The connection has no earlier address with that number.
    example: {number: "1"}

  - route: POST rotate-root/{name}
    summary: Changes the password of the connection's account to one that only Grove knows.
    description: No request reveals the new password, so give Grove an account of its own. Take a
      new backup afterwards, because an older one has the old password.
    parameters:
      name: (example main) The name of the connection.

  - route: POST roles/{name}
    summary: Creates or changes a role.
    parameters:
      name: (example reader) The name of the role.
      rollback_statements: Only registered plugins get them. The built-in ones revoke a failed creation.
    example:
      db_name: main
      creation_statements:
        - CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'
        - GRANT SELECT ON ALL TABLES IN SCHEMA public TO "{{name}}"
      default_ttl: 1h
      max_ttl: 24h

  - route: GET roles/{name}
    like: POST roles/{name}
    summary: Reads a role.
    echo: true

  - route: LIST roles
    summary: Lists the roles.

  - route: DELETE roles/{name}
    like: POST roles/{name}
    summary: Deletes a role. Its users stay until their leases end.

  - route: GET creds/{name}
    summary: Creates a database user, and returns its name and password with a lease.
    description: Each request creates another user. The user is dropped when the lease expires or is
      revoked, or when the calling token ends.
    parameters:
      name: (example reader) The name of the role.
    issues: lease
    data:
      username: (string) The name of the new user.
      password: (string) Its password. Grove cannot show it again.
    errors:
      400: The role does not exist, or its connection does not allow it. A batch token cannot have
        leases, and a use-limited token cannot spend its last use on one.
      503: The database is unreachable.

  - route: POST static-roles/{name}
    summary: Creates or changes a static role.
    description: The user must exist in the database. Grove changes its password as soon as the role
      is created.
    parameters:
      name: (example app) The name of the static role.
      rotation_schedule: It is refused. Use `rotation_period`.
    example: {db_name: main, username: app, rotation_period: 24h}

  - route: GET static-roles/{name}
    like: POST static-roles/{name}
    summary: Reads a static role.
    echo: true
    omit: [rotation_schedule]
    data:
      last_vault_rotation: (time; optional) The time of the last rotation.

  - route: LIST static-roles
    summary: Lists the static roles.

  - route: DELETE static-roles/{name}
    like: POST static-roles/{name}
    summary: Deletes a static role. The database keeps the user and its current password.

  - route: GET static-creds/{name}
    summary: Returns the current password of a static role. There is no lease.
    parameters:
      name: (example app) The name of the static role.
    data:
      username: (string) The name of the user.
      password: (string) Its current password.
      ttl: (seconds) The time until the next rotation.
      rotation_period: (seconds) The time between rotations.
      last_vault_rotation: (time) The time of the last rotation.

  - route: POST rotate-role/{name}
    summary: Changes the password of a static role now. Clients must read the new one.
    parameters:
      name: (example app) The name of the static role.
