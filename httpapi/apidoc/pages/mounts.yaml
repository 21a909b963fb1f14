title: Mounts
summary: Enable, tune, move and disable login methods and secrets engines, and unlock users.
intro: |
  A *login method* exchanges credentials, such as a password, for a token. A *secrets engine* stores
  secrets, as KV does, or is a *lease engine*, which creates resources in other systems, such as
  database users. Both must be enabled at a path before they can be used, and such an instance is a
  *mount*. One type can be mounted several times with separate settings. Login methods lie below
  `auth/`, and secrets engines at the top level. Vault calls login methods auth methods.
parameters:
  config: The initial settings. It takes the parameters of `tune`, and refuses unknown ones.
  user_lockout_config: The rules by which failed logins lock a user out, for `userpass`, `approle`
    and `ldap`. Unknown keys are ignored with a warning.
  user_lockout_config.lockout_threshold: (default 5) The number of failed logins that lock a user
    out.
  user_lockout_config.lockout_duration: (default 15m) The duration of a lockout. Further failures do
    not extend it.
  user_lockout_config.lockout_counter_reset_duration: (default 15m) The time after which failed
    logins are forgotten.
  user_lockout_config.lockout_disable: Turns the lockout off.
  options: It is stored, and has no effect.
  plugin_name: With the `type` `plugin`, it names the type. Otherwise it has no effect.
  plugin_version: The version of an [external plugin](../plugins.md#register-and-mount-it). Tuning it
    replaces the process at once, and keeps the storage, leases and tokens.
  identity_token_key: It has no effect.
  local: It is stored, and has no effect.
  seal_wrap: It is stored, and has no effect.
  external_entropy_access: It is stored, and has no effect.
  passthrough_request_headers: It is stored, and has no effect.
  allowed_response_headers: It is stored, and has no effect.
  delegated_auth_accessors: It is stored, and has no effect.
  trim_request_trailing_slashes: It is stored, and has no effect.
  allowed_managed_keys: It is stored, and has no effect.
  listed_type: Only for KV mounts. It sets the `type` that the mount shows, `kv` or `generic`, and
    keeps the secrets.
  case_insensitive_aliases: Only for login methods. Names that differ in the case of ASCII letters
    are one user, as in Vault. It cannot be changed later.
  token_type: The type of the tokens that a login method issues. Its roles and users can override a
    type that starts with `default-`.
routes:
  - route: POST sys/auth/{path}
    schema: auth
    summary: Enables a login method below `auth/`.
    parameters:
      path: (example staff) The path of the mount, without `auth/`. It may contain slashes.
      type: The type of the login method, which is one of `approle`, `aws`, `cert`, `github`, `jwt`,
        `kubernetes`, `ldap`, `oidc` and `userpass`, or the name of a registered [plugin](../plugins.md).
    errors:
      400: The type is unknown, or the path is in use or lies above or below another mount.
    example: {type: userpass, description: Employees, config: {max_lease_ttl: 12h}}

  - route: GET sys/auth/{path}
    like: POST sys/auth/{path}
    summary: Describes a login method.
    data:
      +: mount
    errors:
      400: Nothing is mounted at the path.

  - route: GET sys/auth
    summary: Lists the login methods, including the built-in `token/`.
    data:
      "*": (mount) The mounts, by their path without `auth/`.

  - route: POST sys/auth/{path}/tune
    schema: tune
    summary: Changes the settings of a login method.
    description: With the path `token`, it sets the lifetimes of the tokens that `auth/token/create`
      issues. The lifetimes can exceed those of the server's configuration, and the value `system`
      restores these.
    parameters:
      path: (example staff) The path of the mount, without `auth/`.
    example: {default_lease_ttl: 1h, user_lockout_config: {lockout_threshold: 3}}

  - route: GET sys/auth/{path}/tune
    like: POST sys/auth/{path}/tune
    summary: Reads the settings of a login method.
    data:
      +: tuning
      description: (string) The note on the mount.
      options: (map of string; optional) The stored options.
      user_lockout_threshold: (integer; optional) The number of failed logins that lock a user out.
        The lockout appears once it is set.
      user_lockout_duration: (seconds; optional) The duration of a lockout.
      user_lockout_counter_reset_duration: (seconds; optional) The time after which failed logins
        are forgotten.
      user_lockout_disable: (boolean; optional) Whether the lockout is off.

  - route: DELETE sys/auth/{path}
    like: POST sys/auth/{path}
    summary: Disables a login method.
    description: All its tokens are revoked, with their descendants and leases. Its configuration,
      users and roles are deleted.

  - route: POST sys/mounts/auth/{path}/tune
    like: POST sys/auth/{path}/tune
    summary: Changes the settings of a login method. This is another path of `sys/auth/{path}/tune`.

  - route: GET sys/mounts/auth/{path}/tune
    like: GET sys/auth/{path}/tune
    summary: Reads the settings of a login method. This is another path of `sys/auth/{path}/tune`.

  - route: POST sys/mounts/{path}
    schema: mounts
    summary: Enables a secrets engine.
    parameters:
      path: (example builds) The path of the mount. It cannot lie at or below `auth/`, `sys/`,
        `cubbyhole/` or `identity/`.
      type: The type of the secrets engine, such as `kv-v2` or `database`. The
        [index](README.md#login-methods-and-secrets-engines) has a page for each built-in type.
        It can also be the name of a registered [plugin](../plugins.md).
    errors:
      400: The type is unknown, or the path is in use or lies above or below another mount.
    example: {type: webhook, description: Build machines}

  - route: GET sys/mounts/{path}
    like: POST sys/mounts/{path}
    summary: Describes a secrets engine.
    data:
      +: mount
    errors:
      400: Nothing is mounted at the path.

  - route: GET sys/mounts
    summary: Lists the secrets engines, and the built-in `sys/`, `cubbyhole/` and `identity/`.
    data:
      "*": (mount) The mounts, by their path.

  - route: POST sys/mounts/{path}/tune
    schema: tune
    summary: Changes the settings of a secrets engine.
    description: It refuses `token_type` and `user_lockout_config`, which concern only login
      methods. The built-in mounts `sys`, `cubbyhole` and `identity` take only
      `audit_non_hmac_request_keys` and `audit_non_hmac_response_keys`, and need `sudo`.
    parameters:
      path: (example builds) The path of the mount.
    example: {max_lease_ttl: 24h}

  - route: GET sys/mounts/{path}/tune
    like: POST sys/mounts/{path}/tune
    summary: Reads the settings of a secrets engine.
    data:
      +: tuning
      description: (string) The note on the mount.
      options: (map of string; optional) The stored options.

  - route: DELETE sys/mounts/{path}
    like: POST sys/mounts/{path}
    summary: Disables a secrets engine.
    description: A KV mount loses all its secrets for good. A transit, PKI or SSH mount with protected keys or issuers is
      [retained for seven days](../retained-mounts.md), and then loses them. It decrypts nothing and serves no
      revocation lists meanwhile. The leases of a lease engine end at
      once, and their resources are removed in the background. Its configuration and roles are deleted.

  - route: POST sys/remount
    summary: Moves a mount to another path.
    description: The mount keeps its configuration, but its tokens or leases are revoked. Policies
      are not rewritten. The move is complete when the response arrives.
    parameters:
      from: (required) The current path, with `auth/` for a login method.
      to: (required) The new path, with `auth/` for a login method.
    data:
      migration_id: (string) The ID for `sys/remount/status`.
    example: {from: builds, to: runners}

  - route: GET sys/remount/status/{migration_id}
    summary: Confirms that a mount was moved, for clients that wait for it.
    parameters:
      migration_id: (example <migration ID>) The ID from the response of `sys/remount`.
    data:
      migration_id: (string) The same ID.
      migration_info: (map of string) The `source_mount`, the `target_mount`, and the `status`,
        which is always `success`.

  - route: GET sys/locked-users
    summary: Lists the users that are locked out after failed logins.
    parameters:
      mount_accessor: Lists only the users of the mount with this accessor.
    data:
      total: (integer) The number of users that are locked out.
      by_namespace: (list of object) It is empty, or has one element whose `mount_accessors` list,
        for each mount, its `mount_accessor`, and the users in `alias_identifiers`.

  - route: POST sys/locked-users/{mount_accessor}/unlock/{alias_identifier}
    summary: Ends the lockout of a user.
    parameters:
      mount_accessor: (example <mount accessor>) The accessor of the login method, as `sys/auth`
        shows it.
      alias_identifier: (example amy) The name of the user, or the role ID for `approle`.
    errors:
      400: No mount has this accessor.

  - route: GET sys/internal/ui/mounts
    summary: Lists the mounts that the caller can use.
    access: optional
    permission: It has the mounts whose `listing_visibility` is `unauth`, and those below which the
      token has some capability. The request consumes no use.
    data:
      auth: (map of object) The login methods, by path. Each is a [mount](#mount); without a token,
        it has only `type`, `description` and `options`.
      secret: (map of object) The secrets engines and built-in mounts, in the same form.

  - route: GET sys/internal/ui/mounts/{path}
    summary: Describes the mount that serves a path.
    access: token
    permission: It must have some capability below the mount. The request consumes no use.
    parameters:
      path: (example cubbyhole/notes) Any path at or below the mount.
    data:
      +: mount
      path: (string) The path of the mount, without `auth/`.
    errors:
      403: No mount serves the path, or the token has no capability below it.
objects:
  - name: mount
    summary: A login method or secrets engine at its path.
    fields:
      type: (string) The type of the mount.
      description: (string) The note on the mount.
      accessor: (string) An ID of the mount that stays the same when it is moved.
      uuid: (string) The ID of its storage.
      config: (tuning) Its settings. A lifetime of 0 stands for that of the server.
      running_plugin_version: (string) The version that serves it, which may be pinned. For a
        built-in type it is that of the server.
      options: (map of string or null) The stored options, which have no effect.
      local: (boolean) It has no effect.
      seal_wrap: (boolean) It has no effect.
      external_entropy_access: (boolean) It has no effect.
      case_insensitive_aliases: (boolean; optional) The login method was enabled with this setting.
      plugin_version: (string) The selected version of an external plugin, or an empty text.
      running_sha256: (string) The hash of the external plugin that serves it, or an empty text.
      deprecation_status: (string; optional) It is `supported` for a built-in type.
  - name: tuning
    summary: The settings of a mount. The optional ones appear once they are set.
    fields:
      plugin_version: (string; optional) The selected version of an external plugin.
      default_lease_ttl: (seconds) The lifetime of new tokens and leases.
      max_lease_ttl: (seconds) The lifetime that renewals cannot exceed.
      allowed_managed_keys: (list of string; optional) It has no effect.
      token_type: (string; optional) The type of the tokens of a login method.
      listing_visibility: (string; optional) With `unauth`, the mount is listed publicly.
      user_lockout_config: (object; optional) The rules of the lockout, in a list of mounts.
      audit_non_hmac_request_keys: (list of string; optional) The fields of requests that audit
        devices record in clear.
      audit_non_hmac_response_keys: (list of string; optional) The fields of responses that audit
        devices record in clear.
      force_no_cache: (boolean) It has no effect.
      passthrough_request_headers: (list of string; optional) It has no effect.
      allowed_response_headers: (list of string; optional) It has no effect.
      delegated_auth_accessors: (list of string; optional) It has no effect.
      identity_token_key: (string; optional) It has no effect.
      trim_request_trailing_slashes: (boolean; optional) It has no effect.
