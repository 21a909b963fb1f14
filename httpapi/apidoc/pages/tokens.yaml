title: Tokens
summary: Create, look up, renew and revoke tokens, and manage token roles.
intro: |
  A *token* is the secret with which a client proves who it is. It carries policies, which decide
  what it may do, and it ends when its lifetime (TTL) is over, when it has spent its uses, or when
  it is revoked. A token that creates another becomes its *parent*, and all descendants end with it.
  A token without a parent is an *orphan*.

  Each token has an *accessor*, a public name with which operators can look it up, renew it and
  revoke it, but not use it. This applies to *service tokens*, the default type. A *batch token*
  carries its own data and is not stored, so it has no accessor and cannot be renewed or revoked
  individually.
parameters:
  token: (required) The token.
  accessor: (required) The accessor of the token.
  increment: The new lifetime, counted from now, so it can also shorten the token. By default, it is
    that of the last renewal or of the creation; a token from a login gets the `token_ttl` of its
    user or role. A periodic token always gets its period.
  role_name: (example api-key) The name of the token role. It consists of letters, digits and
    underscores, with dots and dashes between them.
routes:
  - route: POST auth/token/create
    summary: Creates a child of the calling token.
    permission: The parameters `id`, `no_parent` and `period`, and policies that the caller lacks,
      also need `sudo`.
    parameters:
      policies: The policies of the token, which the caller must have, also through its entity or a group. By default, it
        gets all of the caller's. If the request names any and has no `scope`, the caller's entity and groups grant
        [nothing else](../tokens.md#children-and-orphans) to the token.
      no_default_policy: Keeps Grove from adding the policy `default`, which lets a token look up,
        renew and revoke itself.
      ttl: (type duration) The lifetime. By default, it is the `default_lease_ttl` of the mount
        `auth/token`; a token with the policy `root` does not expire by default.
      renewable: (default true) Whether the token can be renewed.
      explicit_max_ttl: (type duration) A hard limit of the lifetime, which neither renewals nor a
        period can exceed.
      period: (type duration) Makes the token periodic. It then lives for as long as it is renewed
        within this time.
      num_uses: (default 0) The number of requests that the token can make. 0 means no limit.
      budget_requests: (default 0) Opens a [budget](../budgets.md) of this many requests for the token
        and all tokens that it creates. The creator's own budget applies too.
      budget_refill: (default never) With `hour`, `day` or `month`, the requests are refilled at the
        start of each such period, in UTC.
      budget_warn_percent: (default 0) The share of the requests that causes a
        [warning](../budgets.md#warnings-and-closed-periods), once in a period. It needs `budget_refill`.
      budget_kept_periods: (default 0) The number of closed periods that stay readable, at most 100. It
        needs `budget_refill`.
      budget_tokens: (default 0) Limits the living tokens of the budget, including this one.
      require_customer_budget: Refuses the request unless its role has `key_plan`, and so puts the key into the
        budget of a [customer](../customers.md).
      allow: Inline rules such as `read,list:secret/metadata/ci/*`. The token and all tokens that it
        makes may do only what one of them and their policies allow, and look up, renew and revoke
        themselves. See [Delegation](../delegation.md#narrow-a-token).
      deny: Patterns of paths that the token and all tokens that it makes may not use.
      bound_cidrs: The addresses or networks from which the token and all tokens that it makes work.
        They must be within those of the creator or the role.
      bind_certificate: Binds the token to the key of this request's client certificate. See
        [Bound tokens](../bound-tokens.md).
      bound_certificate: A certificate in PEM, to whose key the token is bound. A bound creator can name
        only its own key.
      audience: Up to 16 names of the [services that may accept the token](../bound-tokens.md#audience-and-actors).
        They must be among the creator's, if it has any, which are also the default.
      scope: Up to 64 policies. Only these grant anything to the token and all tokens that it makes, also among
        the policies of its entity and groups. The denies of the others still apply. The scope adds no policy, not
        even `default`, and must be within the creator's.
      max_depth: (type integer) The number of generations that may follow the token, orphans included.
        With 0, it cannot create tokens. By default, there is no limit.
      display_name: A name for lists and audit records. Grove puts `token-` before it, and replaces
        characters other than ASCII letters and digits by dashes. `full_name` keeps other letters.
      meta: Metadata for searches, audit records and applications. Gateways, introspection and
        identity tokens show the creator's value for a key that the creator has too, unless the
        request has `sudo` or uses a role.
      type: (default service) Either `service` or `batch`.
      no_parent: Makes the token an orphan.
      track_usage: Counts the token's [requests by day](../usage.md). A token also does so if its role
        asks for it or, without a role, if its creator does.
      id: The token itself, instead of a random one. It must not contain a dot.
      lease: (type duration; compat) The deprecated name of `ttl`.
      entity_alias: Gives the token the entity of this alias of `auth/token`, instead of its parent's.
        The entity is created if necessary. It needs a role whose `allowed_entity_aliases` match.
    issues: auth
    errors:
      400: The request names policies that the caller lacks, or a parameter that needs `sudo`. Batch
        tokens and tokens with a limited number of uses cannot create tokens.
    example: {policies: [web], ttl: 1h, display_name: shop, meta: {team: a}}

  - route: POST auth/token/create-orphan
    like: POST auth/token/create
    summary: Creates a token without a parent, which outlives its creator.
    permission: The parameters `id` and `period`, and policies that the caller lacks, also need
      `sudo`.

  - route: GET auth/token/lookup-self
    summary: Describes the calling token.
    parameters:
      token: (compat) It has no effect.
    data:
      +: token
      id: (string) The calling token.

  - route: POST auth/token/lookup-self
    like: GET auth/token/lookup-self
    summary: Describes the calling token, as `GET` does.
    data:
      +: token
      id: (string) The calling token.

  - route: POST auth/token/lookup
    summary: Describes a token, without consuming one of its uses.
    parameters:
      token: The token to describe. By default, it is the calling token.
    data:
      +: token
      id: (string) The token.
    errors:
      403: With the message `bad token`, the token has ended or never existed.
    example: {token: <token>}

  - route: GET auth/token/lookup
    like: POST auth/token/lookup
    summary: Describes a token, as `POST` does.
    description: Prefer `POST`, because proxies write queries to their logs.
    parameters:
      token: The token to describe. By default, it is the calling token.
    data:
      +: token
      id: (string) The token.
    example: {token: <token>}

  - route: POST auth/token/lookup-accessor
    summary: Describes the token that has an accessor.
    data:
      +: token
      id: (string) It is empty, because an accessor does not reveal its token.
    errors:
      400: No live token has this accessor.
    example: {accessor: <accessor>}

  - route: LIST auth/token/accessors
    summary: Lists the accessors of all live tokens.
    description: The response is not paged. [`sys/grove/tokens`](search.md#get-sysgrovetokens)
      filters, sorts and pages.
    data:
      keys: (list of string) The accessors.

  - route: POST auth/token/renew
    summary: Extends the lifetime of a token.
    description: If the maximum lifetime shortens the renewal, the response has a warning. A token
      from a login is renewed by the current settings of its user or role.
    issues: auth
    errors:
      400: The token has ended or is not renewable. A renewal is also refused if the token's user or
        role was deleted or has other policies now.
    example: {token: <token>, increment: 2h}

  - route: POST auth/token/renew-self
    like: POST auth/token/renew
    summary: Extends the lifetime of the calling token.
    parameters:
      token: (compat) It has no effect.
    example: {increment: 2h}

  - route: POST auth/token/renew-accessor
    like: POST auth/token/renew
    summary: Extends the lifetime of the token that has an accessor.
    example: {accessor: <accessor>, increment: 2h}

  - route: POST auth/token/revoke
    summary: Revokes a token with all its descendants, their leases and their cubbyholes.
    description: When the response arrives, every node refuses these tokens. An unknown token is no
      error.
    errors:
      400: The token is a batch token. Revoke its parent or its path instead.
    example: {token: <token>}

  - route: POST auth/token/revoke-self
    summary: Revokes the calling token with all its descendants.
    description: A dead token gets a 403. In a cluster with an archive, it then
      [stays dead](../backups.md#what-a-restore-keeps) after a restore to a moment, and an address that sends more such
      requests than `login_rate` allows gets a 429.

  - route: POST auth/token/revoke-accessor
    summary: Revokes the token that has an accessor, with all its descendants.
    description: An unknown accessor causes only a warning.
    example: {accessor: <accessor>}

  - route: POST auth/token/revoke-orphan
    summary: Revokes one token, and turns its children into orphans.
    errors:
      400: The token has ended or never existed, or a lock covers its descendants.
    example: {token: <token>}

  - route: POST auth/token/roles/{role_name}
    schema: token-role
    summary: Creates or changes a token role.
    description: A token role lets its users create tokens with fixed settings, even with policies
      that they lack themselves. A policy then needs to grant only `auth/token/create/{role_name}`.
    parameters:
      allowed_policies: The policies that the tokens can have. A request that names none gets all of
        these. Without any allowed policies, the tokens can have those of their creator.
      allow_all_other_policies: Lets this write leave the role with disallowed policies and no allowed ones,
        as `grove migrate` must. Such a role gives every other policy, and its creator's to a request that
        names none. The field is not stored, and later writes of such a role do not need it.
      orphan: Makes the tokens orphans, so that they outlive their creator.
      renewable: Whether the tokens can be renewed.
      token_type: The type of the tokens. A request can override a type that starts with `default-`.
        A role of the type `batch` must create orphans that are not renewable.
      path_suffix: A last segment for the source path of the tokens, such as `v2`. The tokens with
        one suffix can be [revoked together](leases.md#post-sysleasesrevoke-prefixprefix).
      explicit_max_ttl: The deprecated name of `token_explicit_max_ttl`.
    example: {allowed_policies: [web], orphan: true, token_explicit_max_ttl: 720h}

  - route: GET auth/token/roles/{role_name}
    summary: Reads a token role.
    echo: true
    data:
      name: (string) The name of the role.
      token_bind_certificate: (boolean; optional) Whether its tokens are bound to a client certificate.
      token_bound_cidrs: (list of string; optional) The networks, if the role has any.
      token_num_uses: (integer; optional) The number of uses, if the role limits it.
      token_budget_requests: (integer; optional) The requests of each token's budget, if the role has one.
      token_budget_refill: (string; optional) The period of its refills.
      token_budget_warn_percent: (integer; optional) The share of its requests that causes a warning.
      token_budget_kept_periods: (integer; optional) The number of its closed periods that stay readable.
      token_budget_tokens: (integer; optional) Its number of living tokens.
      key_prefix: (string; optional) The prefix of the [API keys](../api-keys.md). The fields `key_*`
        appear if one of them is set.
      key_ttl: (seconds; optional) The default lifetime of the keys, or 0.
      key_max_ttl: (seconds; optional) The longest lifetime of the keys, or 0.
      key_acts_for_creator: (boolean; optional) Present if the keys inherit from their creator.
      key_plan: (string; optional) The plan of new [customers](../customers.md), if the role has one.
      key_known_customers_only: (boolean; optional) Whether such a role refuses unknown customers.
      key_disable_leak_reports: (boolean; optional) Whether reports of leaked keys are ignored.
      track_usage: (string; optional) Whether new tokens count their requests, unless it is `auto`.

  - route: LIST auth/token/roles
    summary: Lists the token roles.

  - route: DELETE auth/token/roles/{role_name}
    summary: Deletes a token role.
    description: Its tokens stay valid until they expire, but cannot be renewed.

  - route: POST sys/grove/token-preview
    like: POST auth/token/create
    summary: Describes the token that a request would create, and creates nothing.
    description: It runs the checks of a creation, except for those of quotas and budgets.
    permission: The token needs `update` on `auth/token/create`, or on `auth/token/create/ROLE` for
      a role.
    parameters:
      role_name: The token role. By default, the token is a child without a role.
      entity_alias: A preview refuses it, because an alias may create an entity.
    data:
      policies: (list of string) The policies of the token.
      identity_policies: (list of string; optional) Those of its entity.
      ttl: (seconds) Its lifetime, 0 if it does not expire. A child ends with its parent at the latest.
      orphan: (boolean) Whether it has no parent.
      role_budget: (object; optional) The `requests`, `tokens` and `refill` of the role's budget.
      rights: (object) Its combined rules, as `sys/internal/ui/resultant-acl` would return them.
    example: {policies: [web], allow: ['read:app/shop/orders/7'], ttl: 1h}

  - route: POST auth/token/create/{role_name}
    like: POST auth/token/create
    summary: Creates a token with the settings of a token role.
    description: The role decides about the parent and the networks, and limits the policies. If
      both the request and the role set a period, a hard limit of the lifetime or a number of uses,
      the smaller value applies.
    permission: The parameters `id` and `period` also need `sudo`.
    parameters:
      policies: The policies of the token, which the role must allow. By default, it gets the
        `allowed_policies` of the role.
      no_parent: (compat) It has no effect, because the role decides.
    errors:
      400: The role does not exist, or does not allow one of the policies.
    example: {ttl: 24h, meta: {customer: acme}}

  - route: POST auth/token/tidy
    summary: Does nothing, because Grove leaves nothing to clean up. It exists for Vault's scripts.
    status: 202
    response: The status is 202, and the envelope has only a warning.
objects:
  - name: token_limits
    summary: What restricts a token beyond its policies; see [Delegation](../delegation.md).
    fields:
      rules: (list of object; optional) The inline rules of each creation, oldest first, as the lists
        `allow` and `deny`. Each entry must allow a request.
      ancestors: (list of object; optional) The `policies` of each ancestor that must also allow a
        request, oldest first, and its `entity_id` if the token does not share it. Lists of tokens
        omit this field.
      max_depth: (integer; optional) The number of generations that may follow the token.
      addresses: (boolean; optional) Whether every token that it makes stays within its `bound_cidrs`.
  - name: token
    summary: The properties of a token.
    fields:
      accessor: (string) The public name of the token. A batch token has none.
      display_name: (string) The name for lists and audit records.
      full_name: (string; optional) The [name with its letters](../tokens.md#names), if `display_name` has lost some.
      path: (string) The source path, at which the token was created, such as
        `auth/userpass/login/amy`.
      role: (string; optional) The token role that created it.
      namespace_path: (string; optional) The path of its [namespace](../namespaces.md), unless that is the
        root namespace.
      approval: (object; optional) For a [collected token](../approvals.md), its `offer`, and its `approvers`
        with `entity_id`, `entity_name` and the names of their `accounts`.
      creators: (list of string; optional) The IDs of further entities for which the token
        [counts](../creators.md). It stops with each of them.
      issuers: (list of string; optional) The IDs of the entities that have
        [detached](../creators.md#detached-tokens) the token with `sudo` or a role. It outlives them.
      key_hint: (string; optional) The prefix and the last four characters of an
        [API key](../api-keys.md).
      rotation_time: (time; optional) The time of the last rotation. A holder's list omits it.
      previous_key_expire_time: (time; optional) The end of the overlap of that rotation, while it is
        running. A holder's list omits it.
      type: (string) Either `service` or `batch`.
      policies: (list of string) The token's own policies.
      meta: (map of string or null) The metadata.
      orphan: (boolean) Whether the token has no parent.
      num_uses: (integer) The number of uses that remain. It is 0 for a token without a limit, and
        in the response to the last use.
      budget: (token_budget; optional) The budget that the token spends, after this request.
      bound_cidrs: (list of string; optional) The networks from which the token works.
      binding: (map of string; optional) The `public_key_sha256` and the `certificate_sha256` of the client
        certificate to which the token is [bound](../bound-tokens.md), in unpadded base64url.
      audience: (list of string; optional) The services that may accept the token.
      actors: (list of string; optional) The chain of delegation, oldest first.
      scope: (list of string; optional) The only policies that grant anything to the token, as after an
        [exchange](../token-exchange.md).
      limits: (token_limits; optional) What restricts the token beyond its policies.
      ttl: (seconds) The remaining lifetime, or 0 if the token never expires.
      expire_time: (time or null) The time at which the token expires.
      creation_time: (integer) The time of the creation, in seconds since 1970.
      issue_time: (time; optional) The same time as a text. The first root token has none.
      creation_ttl: (seconds) The lifetime that the token was created with.
      explicit_max_ttl: (seconds) The hard limit of the lifetime, or 0.
      period: (seconds; optional) The period that the token was created with.
      renewable: (boolean; optional) Whether the token can be renewed.
      last_renewal: (time; optional) The time of the last renewal.
      last_renewal_time: (integer; optional) The same time in seconds since 1970.
      last_used: (time; optional) The time of the last use, accurate to five minutes.
      track_usage: (boolean; optional) Whether the token counts its requests by day.
      locks: (list of string; optional) The [locks](search.md#post-sysgrovelocksname) that suspend
        the token.
      entity_id: (string) The [entity](identity.md) that owns the token, or an empty text.
      identity_policies: (list of string; optional) The policies that the token has now through its
        entity and the entity's groups.
