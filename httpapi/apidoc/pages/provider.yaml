title: OpenID Connect provider
summary: Let people sign in at applications with their Grove login.
intro: |
  A *client* is an application, and a *provider* is an issuer that serves clients. An *assignment* names
  the people who may sign in at a client, and a *scope* defines claims about them. The provider `default`
  and the assignment `allow_all` exist from the start, so a client is all that a first sign-in needs.
  Omitted parameters keep their values. All of this exists only in the root namespace.

  The routes below a provider answer without the envelope. The errors of `token` and `userinfo`, and the
  400 of `authorize` and `check`, are an [oauth_error](oauth.md#oauth_error).
routes:
  - route: POST identity/oidc/scope/{name}
    summary: Creates or changes a scope.
    parameters:
      name: (example profile) The name of the scope. `openid` is reserved.
      template: The claims as a JSON object, as it is or in base64. A value can be `{{time.now}}`,
        `{{time.now.plus.1h}}`, or a selector such as `{{identity.entity.name}}` or
        `{{identity.entity.groups.names}}`. A claim whose value is an empty text is left out.
      description: A note for administrators.
    errors:
      400: The template does not parse, or it sets a claim that Grove sets, such as `sub`.
    example: {template: '{"name": {{identity.entity.name}}}', description: The name of the person}

  - route: GET identity/oidc/scope/{name}
    like: POST identity/oidc/scope/{name}
    summary: Reads a scope.
    echo: true

  - route: LIST identity/oidc/scope
    summary: Lists the scopes.

  - route: DELETE identity/oidc/scope/{name}
    like: POST identity/oidc/scope/{name}
    summary: Deletes a scope.
    errors:
      400: A provider still supports the scope.

  - route: POST identity/oidc/assignment/{name}
    summary: Creates or changes an assignment.
    description: A change applies to the next sign-in, and to the next request for user info.
    parameters:
      name: (example staff) The name of the assignment. `allow_all` cannot be changed.
      entity_ids: The IDs of the entities that may sign in.
      group_ids: The IDs of the groups whose direct and indirect members may sign in.
    example: {entity_ids: [<entity ID>]}

  - route: GET identity/oidc/assignment/{name}
    like: POST identity/oidc/assignment/{name}
    summary: Reads an assignment.
    echo: true

  - route: LIST identity/oidc/assignment
    summary: Lists the assignments.

  - route: DELETE identity/oidc/assignment/{name}
    like: POST identity/oidc/assignment/{name}
    summary: Deletes an assignment.
    errors:
      400: A client still has the assignment, or it is `allow_all`.

  - route: POST identity/oidc/provider/{name}
    summary: Creates or changes a provider.
    description: Its issuer is its address, followed by `/v1/identity/oidc/provider/` and its name.
    parameters:
      name: (example company) The name of the provider.
      issuer: The scheme, host and port at which browsers and applications reach Grove. By default, it is
        the `issuer` of `identity/oidc/config`.
      allowed_client_ids: The IDs of the clients that the provider serves. A `*` allows all. By default, it
        serves none, but the provider `default` starts with `*`.
      scopes_supported: The names of the scopes that clients may ask for, besides `openid`.
    status: 200
    may_be_empty: true
    response: Warnings name a new issuer, and scopes that set the same claim.
    errors:
      400: A scope does not exist, or the issuer has a path.
    example: {issuer: "https://id.example.com", allowed_client_ids: ["*"], scopes_supported: [profile]}

  - route: GET identity/oidc/provider/{name}
    like: POST identity/oidc/provider/{name}
    summary: Reads a provider.
    data:
      issuer: (string) The whole issuer, which applications must expect.
      allowed_client_ids: (list of string) The IDs of its clients, or `*`.
      scopes_supported: (list of string) Its scopes, without `openid`.

  - route: LIST identity/oidc/provider
    summary: Lists the providers.
    parameters:
      allowed_client_id: Lists only the providers that serve this client ID.
    data:
      keys: (list of string) The names.
      key_info: (any) The fields of each provider, by its name.

  - route: DELETE identity/oidc/provider/{name}
    like: POST identity/oidc/provider/{name}
    summary: Deletes a provider.
    errors:
      400: The provider is `default`.

  - route: POST identity/oidc/client/{name}
    summary: Creates or changes a client.
    description: The ID, the secret, the type and the key of a client cannot change. The first client that
      names the key `default` creates it.
    parameters:
      name: (example wiki) The name of the client, which people see when they sign in.
      redirect_uris: The URIs to which a browser may return with a code. A request must name one exactly,
        except for the port of a loopback address. Only a loopback address may use `http`.
      assignments: The names of the assignments whose people may sign in. By default, nobody may.
      client_type: (default confidential) A `public` client has no secret, and must use PKCE.
      key: (default default) The name of the key that signs the ID tokens. It must allow the client ID.
      id_token_ttl: (default 24h) The lifetime of an ID token, at most the `verification_ttl` of the key. An
        ID token never outlives the present end of its login.
      access_token_ttl: (default 24h) The lifetime of the access token of a sign-in, which also ends with its
        login.
      client_id: The ID, which is random by default. It may be a URL, which Grove never fetches.
      client_secret: The secret of a confidential client, with at least 32 characters. It is random by default.
      authorization_code: (compat) Only `true` is accepted.
      client_credentials: (compat) Only `false` is accepted.
    may_be_empty: true
    response: The creation of a client warns while no issuer is configured.
    errors:
      400: The key or an assignment does not exist, a redirect URI is unsafe, or another client has the ID.
    example: {redirect_uris: ["https://wiki.example.com/callback"], assignments: [staff]}

  - route: GET identity/oidc/client/{name}
    like: POST identity/oidc/client/{name}
    summary: Reads a client, with its secret.
    echo: true
    omit: [client_secret, authorization_code, client_credentials]
    data:
      client_secret: (string; optional) The secret of a confidential client.

  - route: LIST identity/oidc/client
    summary: Lists the clients.
    data:
      keys: (list of string) The names.
      key_info: (any) The fields of each client except its secret, by its name.

  - route: DELETE identity/oidc/client/{name}
    like: POST identity/oidc/client/{name}
    summary: Deletes a client. Its codes and access tokens are refused from then on.
    errors:
      400: A [resource](consent.md) lists the client.

  - route: GET identity/oidc/provider/{name}/.well-known/openid-configuration
    summary: Describes a provider for OpenID Connect discovery.
    parameters:
      name: (example company) The name of the provider.
    plain:
      issuer: (string) The name of the issuer.
      jwks_uri: (string) The address of the public keys.
      authorization_endpoint: (string) The page to which applications send the browser.
      token_endpoint: (string) The address at which they redeem a code.
      userinfo_endpoint: (string) The address at which they read the claims.
      registration_endpoint: (string) The address at which a program finds its [registered client](consent.md).
      "*": (any) The supported scopes, algorithms and methods, in fields whose names end with `_supported`.

  - route: GET .well-known/oauth-authorization-server/v1/identity/oidc/provider/{name}
    like: GET identity/oidc/provider/{name}/.well-known/openid-configuration
    summary: Describes a provider for OAuth2 discovery (RFC 8414). The path is also served without `/v1/`.

  - route: GET identity/oidc/provider/{name}/.well-known/keys
    summary: Returns the public keys of the provider's clients, as a JSON Web Key Set.
    parameters:
      name: (example company) The name of the provider.
    plain:
      keys: (list of object) The current, the next and the recently rotated keys.

  - route: GET identity/oidc/provider/{name}/check
    summary: Checks the client and the redirect URI of an authorization request, before anybody logs in.
    parameters:
      name: (example company) The name of the provider.
      client_id: (required) The ID of the client.
      redirect_uri: (required) One of its redirect URIs.
    plain:
      client: (string) The name of the client.
      iss: (string) The issuer.
    errors:
      400: The provider, the client or the redirect URI is unknown.
    example: {client_id: <client_id>, redirect_uri: "https://wiki.example.com/callback"}

  - route: POST identity/oidc/provider/{name}/authorize
    summary: Issues a code with which a client learns who the caller is.
    description: The page at the `authorization_endpoint` calls this route, and sends the browser back with
      the response. A code works once, within a minute, and on every node. A GET with the parameters in its
      query has the same effect, and needs the same capability.
    permission: The token must be a person's own login, and an assignment of the client must name her.
    parameters:
      name: (example company) The name of the provider.
      client_id: (required) The ID of the client.
      redirect_uri: (required) One of its redirect URIs.
      response_type: (required) It must be `code`.
      response_mode: It can only be `query`.
      scope: The scopes, separated by spaces. A sign-in needs `openid`. Scopes that the provider lacks are
        ignored.
      state: A text that the response repeats.
      nonce: A text that the ID token repeats.
      code_challenge: The challenge of PKCE (RFC 7636), which a public client must send.
      code_challenge_method: (default plain) It is `S256` or `plain`.
      max_age: The greatest age of the login, in seconds. The ID token then has the claim `auth_time`.
      prompt: With `login` or `select_account`, the login must be from the last minute. With `none`, a login that
        is too old gets the error `login_required`. `consent` changes nothing, because a resource always shows its
        page, and a sign-in has the consent of its assignment. Other values are refused.
      resource: The URI of a [resource](consent.md), which asks for a consent instead of a sign-in (RFC 8707). It
        needs `S256`. `scope` then names policies that the resource offers, by default all.
      approved_scope: The `scope` of the consent that the person has seen and allowed, in a POST. Without it, a
        request with a `resource` only describes the consent, and stores nothing.
      approved_until: The `expire_time` that she has seen. The consent ends no later.
      request: It is refused.
      request_uri: It is refused.
    plain:
      code: (string; optional) The code. It is absent if a consent awaits its approval.
      consent: (any; optional) That consent, with `client`, `client_id`, `redirect_host`, `resource`, `uri` and
        `expire_time`. `policies` lists its rights, `scope` has them as one text, and `withheld` lists those that
        the person lacks. `calls_grove` tells whether the resource has an AppRole.
        `rules` has the first 100 rules of the policies, and `more_rules` counts the others.
      state: (string) The parameter `state`.
      iss: (string) The issuer (RFC 9207).
    errors:
      400: The request or the person was refused. The error has `state`, and has `iss` only if it may be sent
        to the redirect URI. `max_age_violation` asks for a new login.
    example: {client_id: <client_id>, redirect_uri: "https://wiki.example.com/callback", response_type: code,
      scope: openid profile, state: af0ifjsldkj}

  - route: POST identity/oidc/provider/{name}/token
    summary: Redeems a code for an ID token and an access token.
    description: The access token is a child of the person's login, and opens only `userinfo`. That of a
      consent works only at its resource. A request that does not match its code spends the code too, unless
      the client fails to authenticate. A login keeps the access tokens of its ten newest sign-ins at a client.
    access: credentials
    body: form
    parameters:
      name: (example company) The name of the provider.
      grant_type: (required) It must be `authorization_code`.
      code: (required) The code.
      redirect_uri: (required) The redirect URI of the authorization request.
      code_verifier: The verifier of its `code_challenge`.
      client_id: The ID of the client, unless it uses Basic authentication.
      client_secret: The secret of a confidential client, unless it uses Basic authentication.
      resource: The `resource` of the authorization request. It may be omitted.
    plain:
      access_token: (string) The access token.
      token_type: (string) It is always `Bearer`.
      expires_in: (seconds) The lifetime of the access token.
      id_token: (string; optional) A JWT whose subject is the ID of the person's entity, with the claims of the
        scopes. A consent has none.
      scope: (string) The scopes that were granted, separated by spaces.
    errors:
      400: With `invalid_grant`, the code is unknown, used, expired or for another request, or its login has
        ended.
      401: The credentials are wrong, or the provider or the key does not allow the client.
    example: {grant_type: authorization_code, code: <code>, redirect_uri: "https://wiki.example.com/callback",
      client_id: <client_id>, client_secret: <client_secret>}

  - route: GET identity/oidc/provider/{name}/userinfo
    summary: Returns the present claims about the person of an access token.
    permission: The request needs the access token of a sign-in at this provider, as a Bearer token.
    parameters:
      name: (example company) The name of the provider.
    plain:
      sub: (string) The ID of the person's entity.
      "*": (any) The claims of the token's scopes.
    errors:
      401: The access token is missing, unknown or expired, or its login has ended or is locked.
      403: The client is deleted, the provider no longer allows it, no assignment names the person, or the token
        is detached from its login.
    headers: {Authorization: Bearer <access token>}

  - route: POST identity/oidc/provider/{name}/userinfo
    like: GET identity/oidc/provider/{name}/userinfo
    summary: Returns the same claims as the GET.
    permission: The request needs the access token of a sign-in at this provider, as a Bearer token.
    plain:
      sub: (string) The ID of the person's entity.
      "*": (any) The claims of the token's scopes.
    headers: {Authorization: Bearer <access token>}
