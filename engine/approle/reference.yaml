title: AppRole login method
intro: |
  A *role* describes one application and the tokens that it gets. The application logs in with two
  values: the *role ID* selects the role, like a user name, and a *secret ID* proves the right to
  use it. A role can have many secret IDs, each with its own lifetime and number of uses, so that
  every machine gets its own.
parameters:
  role_name: (example deploy) The name of the role. Grove converts it to lower case.
  bound_cidr_list: The deprecated name of `secret_id_bound_cidrs`.
  local_secret_ids: It is stored, and has no effect.
routes:
  - route: POST role/{role_name}
    summary: Creates or changes a role.
    parameters:
      role_id: The role ID, of up to 512 bytes. By default, a new role gets a random one.
      bind_secret_id: Whether a login needs a secret ID. Without one, the role must be bound to
        networks.
    example: {token_policies: [web], token_ttl: 15m, secret_id_ttl: 24h}

  - route: GET role/{role_name}
    summary: Reads a role.
    echo: true
    omit: [role_id, bound_cidr_list]

  - route: LIST role
    summary: Lists the roles.

  - route: DELETE role/{role_name}
    summary: Deletes a role with all its secret IDs.
    description: Its tokens stay valid until they expire, but cannot be renewed.

  - route: GET role/{role_name}/role-id
    summary: Reads the role ID.
    data:
      role_id: (string) The role ID.

  - route: POST role/{role_name}/role-id
    summary: Replaces the role ID. The old one stops working.
    parameters:
      role_id: (required) The new role ID, of up to 512 bytes.
    errors:
      400: Another role has this role ID.
    example: {role_id: deploy-7f3a}

  - route: POST role/{role_name}/secret-id
    summary: Generates a secret ID.
    description: Grove stores only a hash, so it cannot show the secret ID again. Other secret IDs
      of the role stay valid.
    parameters:
      ttl: The lifetime of the secret ID. By default, and at most, it is the `secret_id_ttl` of the
        role.
      num_uses: The number of logins with it. By default, and at most, it is the
        `secret_id_num_uses` of the role.
      metadata: Metadata for its tokens, as a text that contains a JSON object or pairs such as
        `a=1,b=2`.
      cidr_list: The networks from which it can log in. They must lie within those of the role.
      token_bound_cidrs: The networks from which its tokens can be used. They must lie within those
        of the role.
    data:
      secret_id: (string) The secret ID.
      secret_id_accessor: (string) A public name with which the secret ID can be looked up and
        destroyed.
      secret_id_ttl: (seconds) Its lifetime, or 0 for no limit.
      secret_id_num_uses: (integer) Its number of logins, or 0 for no limit.
    example: {num_uses: 1, metadata: host=build-3}

  - route: POST role/{role_name}/custom-secret-id
    like: POST role/{role_name}/secret-id
    summary: Adds a secret ID that the caller has chosen.
    description: A role refuses a custom secret ID that was destroyed, so a repeated set-up does not
      revive it. Only the token that has destroyed its accessor may add it again, as Terraform does
      to replace one.
    parameters:
      secret_id: (required) The secret ID, of up to 4,096 bytes. It must be as hard to guess as a
        key.
    example: {secret_id: <random text>}

  - route: POST login
    summary: Exchanges a role ID and a secret ID for a token, and consumes one use of the secret ID.
    description: The token's metadata has `role_name` and the metadata of the secret ID.
    parameters:
      role_id: (required) The role ID.
      secret_id: The secret ID. It is required unless the role has `bind_secret_id=false`.
    issues: auth
    errors:
      400: The role ID is unknown, the secret ID is wrong, expired or used up, or the client's
        address is not allowed.
      403: The role ID is [locked out](mounts.md#get-syslocked-users) after failed logins. A correct
        secret ID that Grove has generated is accepted all the same.
    example: {role_id: deploy-7f3a, secret_id: <secret ID>}

  - route: LIST role/{role_name}/secret-id
    summary: Lists the accessors of the role's secret IDs.
    data:
      keys: (list of string) The accessors.

  - route: POST role/{role_name}/secret-id/lookup
    summary: Describes a secret ID.
    parameters:
      secret_id: (required) The secret ID.
    may_be_empty: true
    response: The status is 204 if the role has no such secret ID.
    data:
      +: secret_id
    example: {secret_id: <secret ID>}

  - route: POST role/{role_name}/secret-id-accessor/lookup
    summary: Describes the secret ID that has an accessor.
    parameters:
      secret_id_accessor: (required) The accessor of the secret ID.
    data:
      +: secret_id
    errors:
      404: The role has no secret ID with this accessor.
    example: {secret_id_accessor: <secret ID accessor>}

  - route: POST role/{role_name}/secret-id/destroy
    summary: Destroys a secret ID. The tokens of its logins stay valid.
    parameters:
      secret_id: (required) The secret ID.
    example: {secret_id: <secret ID>}

  - route: DELETE role/{role_name}/secret-id/destroy
    summary: Destroys a secret ID, as `POST` does.
    parameters:
      secret_id: (required) The secret ID.
    example: {secret_id: <secret ID>}

  - route: POST role/{role_name}/secret-id-accessor/destroy
    summary: Destroys the secret ID that has an accessor. The tokens of its logins stay valid.
    parameters:
      secret_id_accessor: (required) The accessor of the secret ID.
    errors:
      404: The role has no secret ID with this accessor. During a [migration](../migration.md), the
        request succeeds with a warning instead, and bars that secret ID of the old server.
    example: {secret_id_accessor: <secret ID accessor>}

  - route: DELETE role/{role_name}/secret-id-accessor/destroy
    summary: Destroys the secret ID that has an accessor, as `POST` does.
    parameters:
      secret_id_accessor: (required) The accessor of the secret ID.
    example: {secret_id_accessor: <secret ID accessor>}

  - route: POST tidy/secret-id
    summary: Deletes up to 1,000 expired secret IDs.
    description: It is rarely needed, because they are already unusable and Grove deletes them when
      it creates new ones.
    status: 202
    response: The status is 202, and the envelope has only warnings. The work is complete.

  # The paths of single settings, for policies that grant only one of them.
  - route: POST role/{role_name}/bind-secret-id
    like: POST role/{role_name}
    summary: Changes only the `bind_secret_id` of a role.
    example: {bind_secret_id: true}

  - route: GET role/{role_name}/bind-secret-id
    summary: Reads only the `bind_secret_id` of a role.
    echo: true

  - route: DELETE role/{role_name}/bind-secret-id
    summary: Restores the default of `bind_secret_id`, so that a login needs a secret ID.

  - route: POST role/{role_name}/secret-id-bound-cidrs
    like: POST role/{role_name}
    summary: Changes only the `secret_id_bound_cidrs` of a role.
    example: {secret_id_bound_cidrs: [127.0.0.0/8]}

  - route: GET role/{role_name}/secret-id-bound-cidrs
    summary: Reads only the `secret_id_bound_cidrs` of a role.
    echo: true

  - route: DELETE role/{role_name}/secret-id-bound-cidrs
    summary: Lets the role log in from all networks.

  - route: POST role/{role_name}/secret-id-num-uses
    like: POST role/{role_name}
    summary: Changes only the `secret_id_num_uses` of a role.
    example: {secret_id_num_uses: 10}

  - route: GET role/{role_name}/secret-id-num-uses
    summary: Reads only the `secret_id_num_uses` of a role.
    echo: true

  - route: DELETE role/{role_name}/secret-id-num-uses
    summary: Lets new secret IDs log in any number of times.

  - route: POST role/{role_name}/secret-id-ttl
    like: POST role/{role_name}
    summary: Changes only the `secret_id_ttl` of a role.
    example: {secret_id_ttl: 12h}

  - route: GET role/{role_name}/secret-id-ttl
    summary: Reads only the `secret_id_ttl` of a role.
    echo: true

  - route: DELETE role/{role_name}/secret-id-ttl
    summary: Lets new secret IDs live without a limit.

  - route: POST role/{role_name}/policies
    like: POST role/{role_name}
    summary: Changes only the `token_policies` of a role.
    example: {token_policies: [web]}

  - route: GET role/{role_name}/policies
    summary: Reads only the `token_policies` of a role.
    echo: true

  - route: DELETE role/{role_name}/policies
    summary: Removes all `token_policies` from the role.

  - route: POST role/{role_name}/period
    like: POST role/{role_name}
    summary: Changes only the `token_period` of a role.
    example: {token_period: 1h}

  - route: GET role/{role_name}/period
    summary: Reads only the `token_period` of a role.
    echo: true

  - route: DELETE role/{role_name}/period
    summary: Makes the new tokens of the role not periodic.

  - route: POST role/{role_name}/token-num-uses
    like: POST role/{role_name}
    summary: Changes only the `token_num_uses` of a role.
    example: {token_num_uses: 100}

  - route: GET role/{role_name}/token-num-uses
    summary: Reads only the `token_num_uses` of a role.
    echo: true

  - route: DELETE role/{role_name}/token-num-uses
    summary: Lets the new tokens of the role make any number of requests.

  - route: POST role/{role_name}/token-ttl
    like: POST role/{role_name}
    summary: Changes only the `token_ttl` of a role.
    example: {token_ttl: 30m}

  - route: GET role/{role_name}/token-ttl
    summary: Reads only the `token_ttl` of a role.
    echo: true

  - route: DELETE role/{role_name}/token-ttl
    summary: Resets `token_ttl` to the lifetime of the mount.

  - route: POST role/{role_name}/token-max-ttl
    like: POST role/{role_name}
    summary: Changes only the `token_max_ttl` of a role.
    example: {token_max_ttl: 4h}

  - route: GET role/{role_name}/token-max-ttl
    summary: Reads only the `token_max_ttl` of a role.
    echo: true

  - route: DELETE role/{role_name}/token-max-ttl
    summary: Resets `token_max_ttl` to the maximum of the mount.

  - route: POST role/{role_name}/token-bound-cidrs
    like: POST role/{role_name}
    summary: Changes only the `token_bound_cidrs` of a role.
    example: {token_bound_cidrs: [10.0.0.0/8]}

  - route: GET role/{role_name}/token-bound-cidrs
    summary: Reads only the `token_bound_cidrs` of a role.
    echo: true

  - route: DELETE role/{role_name}/token-bound-cidrs
    summary: Lets the new tokens of the role work from all networks.

  - route: POST role/{role_name}/bound-cidr-list
    like: POST role/{role_name}
    summary: Changes only the `bound_cidr_list` of a role. This is the deprecated path of
      `secret-id-bound-cidrs`.
    example: {bound_cidr_list: [127.0.0.0/8]}

  - route: GET role/{role_name}/bound-cidr-list
    summary: Reads only the `bound_cidr_list` of a role. This is the deprecated path of
      `secret-id-bound-cidrs`.
    echo: true

  - route: DELETE role/{role_name}/bound-cidr-list
    summary: Lets the role log in from all networks. This is the deprecated path of
      `secret-id-bound-cidrs`.

  - route: GET role/{role_name}/local-secret-ids
    summary: Reads only the `local_secret_ids` of a role.
    data:
      local_secret_ids: (boolean) The stored value, which has no effect.
objects:
  - name: secret_id
    summary: The properties of a secret ID.
    fields:
      secret_id_accessor: (string) Its public name.
      secret_id_num_uses: (integer) The number of logins that remain, or 0 for no limit.
      secret_id_ttl: (seconds) The lifetime that it was created with, or 0 for no limit.
      creation_time: (time) The time of its creation.
      last_updated_time: (time) The time at which its number of uses last changed.
      expiration_time: (time) The time at which it expires, or the year 1 if it never does.
      metadata: (map of string) The metadata for its tokens.
      cidr_list: (list of string) The networks from which it can log in.
      token_bound_cidrs: (list of string) The networks from which its tokens can be used.
