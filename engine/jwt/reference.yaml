title: JWT and OIDC login methods
intro: |
  The types `jwt` and `oidc` have the same routes, and differ only in their default path. A mount
  trusts one issuer. A *role* of the type `jwt` serves workloads, such as CI jobs, that already have
  a JSON Web Token (JWT) of that issuer. A role of the type `oidc` serves people, who log in at an
  OpenID provider with their browser.

  Bind each role to the claims of your own project or team. A public issuer, such as that of GitHub
  or GitLab, also signs the JWTs of everyone else.
parameters:
  name: (example deploy) The name of the role. Grove converts it to lower case.
  role: The name of the role. By default, it is the `default_role` of the mount.
routes:
  - route: POST config
    summary: Chooses the issuer, and replaces the whole configuration.
    description: Set exactly one of `oidc_discovery_url`, `jwks_url` and `jwt_validation_pubkeys`.
      Grove fetches the keys again every ten minutes, and when a JWT names an unknown one.
    parameters:
      provider_config: The provider `azure` without options has a warning and no effect. Any other content is refused.
      jwks_pairs: Any content is refused.
      unsupported_critical_cert_extensions: Any content has a warning and no effect.
    example: {jwt_validation_pubkeys: [<public key>], bound_issuer: "https://gitlab.example.com"}

  - route: GET config
    summary: Reads the configuration.
    echo: true

  - route: POST role/{name}
    summary: Creates or changes a role.
    description: A write that omits `role_type` or `bound_claims_type` resets them to their
      defaults.
    parameters:
      verbose_oidc_logging: It is stored, and has no effect.
    example:
      role_type: jwt
      user_claim: project_path
      bound_audiences: [grove]
      bound_claims: {project_id: "42", project_path: acme/shop, ref_protected: "true"}
      token_policies: [web]
      token_ttl: 15m

  - route: GET role/{name}
    summary: Reads a role.
    echo: true

  - route: LIST role
    summary: Lists the roles.

  - route: DELETE role/{name}
    summary: Deletes a role. Its tokens stay valid until they expire, but cannot be renewed.

  - route: POST login
    summary: Exchanges a JWT for a token, by a role of the type `jwt`.
    description: The token's metadata has `role` and the claims that `claim_mappings` names.
    parameters:
      jwt: (required) The signed JWT.
    issues: auth
    errors:
      400: The signature is wrong, the JWT has expired, the role does not exist, or a claim does not
        match the role.
      503: The keys of the issuer are unreachable.
    example: {role: deploy, jwt: <JWT>}

  - route: POST oidc/auth_url
    summary: Starts a login with a browser, by a role of the type `oidc`.
    description: The client opens the returned address in a browser. After the login there, the
      provider sends the browser to `redirect_uri` with a `state` and a `code`, which the client
      passes to `oidc/callback`, on any node. `grove login -method=oidc` performs all steps.
    parameters:
      redirect_uri: (required) The address to which the browser returns. It must be among the
        `allowed_redirect_uris` of the role.
      client_nonce: A random text that the callback must repeat, so that only this client can finish
        the login.
    data:
      auth_url: (string) The address at the provider. If it is empty, a warning has the reason.
    example: {role: staff, redirect_uri: "http://localhost:8250/oidc/callback"}

  - route: GET oidc/callback
    summary: Finishes a login with a browser, and returns the token.
    parameters:
      state: (required) The `state` that the provider has returned.
      code: The authorization code that the provider has returned.
      client_nonce: The `client_nonce` of the request to `oidc/auth_url`, if that had one.
      error: The error code, if the provider has returned one instead of a code.
      error_description: The provider's description of that error.
    issues: auth
    errors:
      400: The state has expired or was already used, the provider has refused the login, or a claim
        does not match the role.
    example: {state: <state>, code: <code>}

  - route: POST oidc/callback
    like: GET oidc/callback
    summary: Receives the form that the browser posts if the mount has
      `oidc_response_mode=form_post`.
    body: form
    parameters:
      id_token: The ID token, if `oidc_response_types` asks for one instead of a code.
      client_nonce: (compat) It has no effect here.
    content: [text/html]
    any_status: true
    response: The body is a web page that continues the login with `GET oidc/callback`, or that
      shows why it has failed.
    errors:
      405: The mount does not use `form_post`.
    example: {state: <state>, code: <code>}
