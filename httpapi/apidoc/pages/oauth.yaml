title: OAuth2 and identity tokens
summary: Let other systems check, revoke and obtain tokens by standard protocols, or verify a signed
  JWT offline.
intro: |
  The routes below `sys/grove/oauth2/` speak OAuth2. A *client* is a role of the [AppRole login
  method](auth-approle.md): its role ID is the client ID, and a secret ID is the client secret. A
  client sends both by HTTP Basic authentication or in the body. That counts as a login, and the
  role's policies then decide. These routes answer without the envelope, and their errors are an
  [oauth_error](#oauth_error).

  The routes below `identity/oidc/` issue *identity tokens*: short-lived JWTs that describe the
  calling token. A verifier needs only Grove's public keys, but it then does not see revocations and
  locks.
parameters:
  token_type_hint: (compat) It has no effect.
  client_certificate: The TLS certificate of the token's bearer, in PEM or as DER in base64. A token
    that is bound to another key is inactive.
  verifies_cnf: States that the service itself compares `cnf` with the bearer's certificate (RFC 8705).
    A bound token is inactive without this or `client_certificate`. It may be in the query.
routes:
  - route: POST sys/grove/oauth2/config
    summary: Chooses the AppRole mount that authenticates OAuth2 clients.
    parameters:
      approle_mount: (required) The path of the mount, without `auth/`. Until it is written, it is
        `approle`.
    errors:
      400: No AppRole method is enabled at the path.
    example: {approle_mount: clients}

  - route: GET sys/grove/oauth2/config
    summary: Reads which AppRole mount authenticates OAuth2 clients.
    echo: true

  - route: POST sys/grove/oauth2/token
    summary: Issues a token to a client (RFC 6749), or in exchange for another token (RFC 8693).
    description: An exchange needs no client credentials. A Grove token as its subject creates a child,
      and needs `update` on `auth/token/create`. A JWT as its subject logs in. The token of a consent needs
      no such right, but the actor must be the AppRole of its [resource](consent.md).
    access: credentials
    body: form
    parameters:
      grant_type: (direct; type string; required) It is `client_credentials` or
        `urn:ietf:params:oauth:grant-type:token-exchange`.
      client_id: (direct; type string) The role ID of the client, unless it uses Basic
        authentication.
      client_secret: (direct; type string) A secret ID of the client, unless it uses Basic
        authentication.
      scope: (direct; type string) The policies of the subject that an exchange keeps, separated by
        spaces. `client_credentials` refuses it, because that token gets the policies of the role.
      subject_token: (direct; type string) The Grove token or the JWT to exchange.
      subject_token_type: (direct; type string) Its type, `urn:ietf:params:oauth:token-type:` followed
        by `access_token`, `jwt` or `id_token`.
      actor_token: (direct; type string) The Grove token of the party that acts for the subject. Without
        it, the actor is the authenticated client, if there is one.
      actor_token_type: (direct; type string) It must be the type `access_token` if there is an
        `actor_token`.
      requested_token_type: (direct; type string) It can only be the type `access_token`.
      audience: (direct; type string) A service that may accept the new token. It may be repeated.
      resource: (direct; type string) An audience that is an absolute URI. It may be repeated.
      mount: (direct; type string) The login method for a JWT, `jwt` by default. It may be in the query.
      role: (direct; type string) The role of that login. It may be in the query.
    plain:
      access_token: (string) The token.
      token_type: (string) It is always `Bearer`.
      issued_token_type: (string; optional) The type `access_token`, after an exchange.
      expires_in: (seconds) The lifetime of the token.
      scope: (string; optional) Its policies, separated by spaces.
    errors:
      400: The scope or the audience was refused, or the subject or the actor of an exchange.
      401: The credentials are missing or wrong.
    example: {grant_type: client_credentials, client_id: shop, client_secret: <client secret>}

  - route: POST sys/grove/oauth2/introspect
    summary: Tells whether a token or an identity token is valid, and describes it (RFC 7662).
    description: It works for the tokens of all clients. It does
      not tell why a token is inactive. The AppRole of a [resource](consent.md) needs no policy, but
      without one it finds only the consents to its resources active.
    access: client
    body: form
    parameters:
      token: (required) The token or identity token to check.
      scope: The scopes that the token must have, separated by spaces. A token that lacks one is
        inactive. The scopes of a token are its policies, with those of its entity and groups. A
        `scope` in the query counts too.
      audience: The name of the service; by default its client ID. A token that has an audience is
        inactive unless that includes the name, and so is an identity token for another name. It may be in the query.
      namespace: The path of the only [namespace](../namespaces.md#gateways-and-introspection) whose tokens
        can be active; by default the root namespace. It may be in the query.
      charge: (default true) Takes a use and a unit of the budgets from an active token that has such
        limits. An identity token pays nothing. It may be in the query.
      client_address: The IP address of the token's bearer. A token that is bound to networks is
        inactive without it.
      client_id: (direct; type string) The role ID of the client, unless it uses Basic
        authentication or a token.
      client_secret: (direct; type string) A secret ID of that client.
    plain:
      active: (boolean) Whether the token is valid. If it is not, the other fields are absent.
      sub: (string; optional) The accessor, which a batch token lacks. If the `subject` of
        `identity/oidc/config` is `entity`, it is the ID of the token's entity if there is one. For a
        consent it is always that ID.
      client_id: (string; optional) For a consent, the ID of the client that has obtained it.
      username: (string; optional) The display name that Grove vouches for.
      scope: (string; optional) The policies, percent-encoded and separated by spaces.
      meta: (map of string; optional) The metadata that Grove vouches for.
      entity_id: (string; optional) The ID of the token's entity, after any merge.
      owner: (string; optional) The name of that entity.
      groups: (list of string; optional) The names of the entity's groups, including inherited ones.
      token_type: (string; optional) It is `Bearer`.
      iat: (integer; optional) The time of the creation, in seconds since 1970.
      exp: (integer; optional) The time at which the token or one of its ancestors expires.
      num_uses: (integer; optional) The uses that a use-limited token has left after this request.
      limits: (token_limits; optional) Its limits. With inline rules, it has no scope and no groups.
      cnf: (any; optional) For a bound token, an object with `x5t#S256`. That is the thumbprint of
        `client_certificate`, or else of the certificate with which the token was obtained.
      aud: (any; optional) The audience, as a list. For an identity token it is a string.
      act: (any; optional) An object with the current actor in `sub`, and the previous one in `act`.
      "*": (any) The claims of an identity token.
    errors:
      401: The caller's credentials are missing or wrong, or its token lacks the capability.
      403: The policies of the client's role lack the capability.
    example: {token: <token>}

  - route: POST sys/grove/oauth2/revoke
    summary: Revokes a token with its descendants (RFC 7009).
    description: It works for the tokens of all clients. An unknown token is no error.
    access: client
    body: form
    parameters:
      token: (required) The token to revoke.
      client_id: (direct; type string) The role ID of the client, unless it uses Basic
        authentication or a token.
      client_secret: (direct; type string) A secret ID of that client.
    response: The body is an empty object.
    plain: {}
    errors:
      400: With `unsupported_token_type`, the token is a batch token or an identity token. Revoke
        the token that issued it.
    example: {token: <token>}

  - route: POST identity/oidc/config
    summary: Sets the issuer and the kind of subject of identity tokens.
    description: The issuer of identity tokens is this address followed by `/v1/identity/oidc`.
    parameters:
      issuer: The scheme, host and port, without a path. If it is empty, Grove uses the `api_addr`
        of the node with the lowest ID.
      subject: (default accessor) With `entity`, the claim `sub` of identity tokens and
        introspections is the ID of the token's entity, and not its accessor.
    status: 200
    may_be_empty: true
    response: A warning names the issuer that verifiers must expect. Once a client exists, further ones name that of
      applications, and object to `http` outside loopback.
    example: {issuer: "https://grove.example.com"}

  - route: GET identity/oidc/config
    summary: Reads the issuer and the kind of subject of identity tokens.
    echo: true

  - route: POST identity/oidc/key/{name}
    summary: Creates or changes a key that signs identity tokens.
    description: Grove generates the key and never reveals its private part.
    parameters:
      name: (example main) The name of the key.
      allowed_client_ids: The client IDs of the roles and clients that may use the key. A `*` allows all. By
        default, none may.
      algorithm: (default RS256) One of `RS256`, `RS384`, `RS512`, `ES256`, `ES384`, `ES512` and
        `EdDSA`. A change rotates the key.
      rotation_period: (default 24h) The time between automatic rotations, at least one minute.
      verification_ttl: (default 24h) The time for which a public key stays published after its
        rotation. It cannot be shorter than the `ttl` of a role or the `id_token_ttl` of a client that uses the key.
    example: {allowed_client_ids: [shop], algorithm: ES256}

  - route: GET identity/oidc/key/{name}
    like: POST identity/oidc/key/{name}
    summary: Reads the settings of a key.
    description: The key `default` can be read before it is stored, and then shows the settings with which the
      first role or client will create it.
    echo: true

  - route: LIST identity/oidc/key
    summary: Lists the keys.

  - route: DELETE identity/oidc/key/{name}
    like: POST identity/oidc/key/{name}
    summary: Deletes a key. The identity tokens that it has signed can no longer be verified.
    errors:
      400: A role or a client still uses the key.

  - route: POST identity/oidc/key/{name}/rotate
    summary: Rotates a key now.
    description: The next key is always published in advance. After a leak, use `withdraw_all`.
    parameters:
      name: (example main) The name of the key.
      verification_ttl: The time for which the old public key stays published. By default, it is the
        setting of the key.
      withdraw_all: Withdraws the earlier public keys, the present one and the next one at once, which
        ends all tokens that the key has signed.

  - route: POST identity/oidc/role/{name}
    summary: Creates or changes a role, which describes the identity tokens for one audience.
    description: A role that names the missing key `default` creates it for
      all client IDs, if the token may create that key. The first role needs that right also if a client has
      created the key.
    parameters:
      name: (example shop) The name of the role.
      key: (required) The name of the key that signs the tokens. It must allow the client ID.
      client_id: The audience of the tokens, in their claim `aud`. By default, it is random.
      ttl: (default 5m) The lifetime of an identity token. It never outlives the token that asked
        for it.
      template: Further claims as a JSON object, as it is or in base64. A value can be
        `{{time.now}}`, `{{time.now.plus.1h}}`, `{{token.accessor}}`, `{{token.display_name}}`,
        `{{token.policies}}`, `{{token.path}}`, `{{token.role}}`, `{{token.meta}}` or
        `{{token.meta.KEY}}`, or a selector such as `{{identity.entity.groups.names}}`. In an upgraded
        cluster, the entity's own `id`, `name` and `metadata` stand for fields of the token until the
        switch `login-proof` is on.
    example: {key: main, client_id: shop, template: '{"policies": {{token.policies}}}'}

  - route: GET identity/oidc/role/{name}
    like: POST identity/oidc/role/{name}
    summary: Reads a role.
    echo: true

  - route: LIST identity/oidc/role
    summary: Lists the roles.

  - route: DELETE identity/oidc/role/{name}
    like: POST identity/oidc/role/{name}
    summary: Deletes a role.

  - route: GET identity/oidc/token/{name}
    summary: Issues an identity token that describes the calling token.
    description: Its claim `sub` is the accessor of the caller, or the ID of its entity if the
      `subject` is `entity`. It has no limit on uses or networks.
    parameters:
      name: (example shop) The name of the role.
    data:
      token: (string) The signed JWT.
      client_id: (string) Its audience.
      ttl: (seconds) Its lifetime.
    errors:
      400: The role does not exist, its key does not allow its client ID, or the caller lacks the
        accessor or the entity that is to be the subject.

  - route: POST identity/oidc/introspect
    summary: Verifies an identity token, and checks that the token behind it is alive and not
      locked.
    parameters:
      token: (required) The identity token.
      client_id: The audience that the token must have. By default, any is accepted, unless the token
        that has fetched it has an audience.
    plain:
      active: (boolean) Whether the identity token is valid.
      error: (string; optional) The reason if it is not.
    example: {token: <identity token>, client_id: shop}

  - route: GET identity/oidc/.well-known/keys
    summary: Returns the public keys that verify identity tokens, as a JSON Web Key Set.
    description: Verifiers may cache it for five minutes, or until the next rotation if that is
      sooner.
    plain:
      keys: (list of object) The current, the next and the recently rotated keys.

  - route: GET identity/oidc/.well-known/openid-configuration
    summary: Describes the issuer for OpenID Connect discovery.
    plain:
      +: issuer_metadata

  - route: GET .well-known/oauth-authorization-server/v1/identity/oidc
    like: GET identity/oidc/.well-known/openid-configuration
    summary: Describes the issuer for OAuth2 discovery (RFC 8414). The path is also served without
      `/v1/`.

  - route: GET .well-known/oauth-authorization-server
    like: GET identity/oidc/.well-known/openid-configuration
    summary: Describes the server for OAuth2 clients that know only its address. The path is also
      served without `/v1/`.
    description: The `issuer` in this response has no path.
objects:
  - name: issuer_metadata
    summary: The addresses and abilities of the issuer.
    fields:
      issuer: (string) The name of the issuer.
      jwks_uri: (string) The address of the public keys.
      token_endpoint: (string) The address at which clients obtain tokens.
      introspection_endpoint: (string) The address at which they check tokens.
      revocation_endpoint: (string) The address at which they revoke tokens.
      tls_client_certificate_bound_access_tokens: (boolean) It is true (RFC 8705).
      "*": (list of string) The supported grants, algorithms and ways to authenticate, in fields
        whose names end with `_supported`.
  - name: oauth_error
    summary: The body of a failed OAuth2 request.
    fields:
      error: (string) The error code of OAuth2, such as `invalid_client` or `invalid_request`.
      error_description: (string) The reason in words.
