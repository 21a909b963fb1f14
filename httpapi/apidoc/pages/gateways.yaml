title: Authorization checks and gateways
summary: Let your own services and reverse proxies ask whether a token may do something.
intro: |
  Policies can describe your own applications: paths below `app/` stand for resources outside Grove.
  A service sends the token of its caller to `sys/grove/authorize`, and asks about a path and a
  capability. A *gateway* is a reverse proxy, such as nginx or Envoy, that asks about each HTTP
  request before it passes the request on. The [guide to gateways](../gateways.md) has complete
  configurations.

  A rule that restricts parameters or demands wrapping grants nothing in these checks, because Grove
  does not see the request itself. Do not mount a lease engine below `app/`, because the same rules
  would apply to it.
parameters:
  name: (example shop) The name of the gateway, of up to 64 letters, digits, hyphens and
    underscores.
routes:
  - route: GET sys/grove/authorize
    summary: Checks one capability of the calling token, and answers with the status.
    description: Unknown parameters are refused.
    access: token
    permission: Only an allowed request consumes a use.
    parameters:
      path: (required) The path to ask about, such as `app/shop/orders/7`.
      capability: (required) One of `create`, `read`, `update`, `patch`, `delete`, `list` and
        `sudo`.
      charge: (default true) Consumes one use of a use-limited token if the request is allowed. Send false
        for a question that admits nobody, such as which buttons to show.
      cost: (default 1) The units that an allowed request takes from the [budget](../budgets.md) of the
        token, also with `charge=false`. With 0, the check is free and ignores the budget. For the key of a
        [customer](../customers.md), it is at most the `max_cost` of the plan.
      request_id: An ID of the service's own request, of up to 255 bytes. A repetition within 30
        seconds consumes no further use.
      client_address: The IP address of the service's client. A token that is bound to networks must
        allow it, and the address of the service too.
      client_certificate: The certificate of the service's client, in PEM or as DER in base64. A token
        that is bound to a certificate needs it. It counts only with a `gateway` that has
        `trusted_addresses`.
      audience: The name of the service; by default the `audience` of `gateway`. A token that has an
        audience is refused unless that includes the name.
      namespace: The path of the only [namespace](../namespaces.md#gateways-and-introspection) whose tokens
        are accepted; by default the root namespace. With `gateway`, it must be that of the gateway.
      gateway: The name of a gateway whose `trusted_addresses` include the service. The token then
        needs to allow only `client_address`.
    response: The status is 200 if the capability is granted. The headers `X-Grove-Accessor` and
      `X-Grove-Display-Name` describe the token.
    data:
      allowed: (boolean) It is true.
    errors:
      401: The token is missing, has ended, is locked, or is for another certificate or audience.
      403: The token's policies do not grant the capability.
    example: {path: app/shop/orders/7, capability: read}

  - route: POST sys/grove/authorize
    like: GET sys/grove/authorize
    summary: Checks up to 1,000 capabilities of the calling token, and describes the token.
    description: A denial is no error here, so **check `allowed`** and not only the status. A request
      with a denied question costs the token nothing, so do not admit a client on a part of `results`.
    access: token
    permission: Only an allowed request consumes a use.
    parameters:
      questions: (direct; type objects) From 1 to 1,000 objects with a `path` and a `capability`,
        instead of these two parameters.
      path: The path to ask about, if there are no `questions`.
      capability: The capability to ask about, if there are no `questions`.
    data:
      allowed: (boolean) Whether all capabilities are granted.
      results: (list of object) For each question, its `path` and `capability`, and whether it is
        `allowed`.
      token: (authorized_token) The token.
      index: (integer) The log index of the state that decided.
    errors:
      401: The token is missing, has ended, is locked, or is for another certificate or audience.
    example: {questions: [{path: app/shop/orders/7, capability: read}, {path: app/shop/orders/7, capability: delete}]}

  - route: POST sys/grove/gateways/{name}
    summary: Creates or changes a gateway, which tells Grove how to read the requests of a reverse
      proxy.
    description: The proxy must overwrite every header that the gateway names, or its clients can
      choose the values. Unknown parameters are refused. The preset `ingress-nginx`,
      `allow_preflight`, `allow_encoded_slash` and `extra_methods` need cluster version 4, so they
      are refused until all nodes are upgraded.
    parameters:
      preset: The kind of proxy, which sets the names of the headers. It is one of `nginx`,
        `ingress-nginx`, `haproxy`, `traefik`, `caddy` and `envoy`. `nginx` and `haproxy` read
        `X-Original-Method`, `X-Original-Host` and `X-Original-URI`; `ingress-nginx` reads
        `X-Original-Method` and `X-Original-URL`; `caddy` and `traefik` read `X-Forwarded-Method`,
        `X-Forwarded-Host` and `X-Forwarded-Uri`; `envoy` uses gRPC. Without it, `method_header` and
        `uri_header` are required.
      path_prefix: (default app/{name}) The start of the paths that policies see. The path of the
        client's request follows it. It lies below `app/`, and may contain `{host}`, which stands
        for the host in lower case and without its port.
      token_from: (default header:X-Vault-Token,bearer) The places where clients may send their
        token. Each is `bearer`, `header:NAME`, `cookie:NAME` or `query:NAME`.
      response_headers: (default display_name,accessor) The properties of the token that the proxy
        gets in `X-Grove-*` headers, percent-encoded. Each is `display_name`, `accessor`, `policies`,
        `entity_id`, `owner`, `groups` or `meta.KEY`.
      charge: (default true) Makes each allowed request consume one use of a use-limited token. Set it to
        false if the application checks the token with Grove again.
      request_id_header: The header with the proxy's ID of the request. A repetition within 30
        seconds consumes no further use.
      client_address_header: The header with the address of the client. Tokens that are bound to
        networks need it.
      client_certificate_header: The header with the TLS certificate of the client, as percent-encoded
        PEM or as DER in base64. Tokens that are bound to a certificate need it.
      audience: The name of the application. A token that has an audience is refused unless that
        includes the name.
      trusted_addresses: The networks from which the proxy connects. By default, any address may
        ask. `client_address_header` and `client_certificate_header` need this parameter.
      method_header: The header with the method of the client's request. By default, the preset
        names it.
      host_header: The header with its host. By default, the preset names it.
      uri_header: The header with its path and query. By default, the preset names it. Only
        `X-Original-URL` may contain an absolute URL.
      namespace: The path of the only [namespace](../namespaces.md#gateways-and-introspection) whose tokens
        pass; by default the root namespace. The gateway then also gets the header `X-Grove-Namespace`.
      allow_preflight: Admits the CORS preflight requests of browsers, which carry no token.
      allow_encoded_slash: Admits `%2F` in paths if the policies allow every reading of it.
      extra_methods: Further HTTP methods with the capability that each needs, such as
        `PROPFIND:read`.
    example: {preset: nginx, token_from: [bearer], response_headers: [accessor, meta.team]}

  - route: GET sys/grove/gateways/{name}
    summary: Reads a gateway, with the names of the headers that its preset supplies.
    echo: true
    data:
      namespace: (string; optional) The path of the namespace whose tokens pass. It is absent for the root namespace.

  - route: LIST sys/grove/gateways
    summary: Lists the gateways.

  - route: DELETE sys/grove/gateways/{name}
    summary: Deletes a gateway. Its proxy then gets a 403 for every request.

  - route: GET sys/grove/authorize/{name}
    summary: Checks the request that a reverse proxy describes in its headers.
    description: The proxy may use any method. The client's method selects the capability. `GET`,
      `HEAD` and `OPTIONS` need `read`, `POST` needs `create`, `PUT` needs `update`, `PATCH` needs
      `patch`, and `DELETE` needs `delete`.
    access: token
    permission: Grove looks for the client's token in the places that `token_from` names.
    content: [application/json]
    response: The status is 200 if the request is allowed. The body is empty, and the
      `response_headers` of the gateway describe the token.
    errors:
      401: The token is missing, has ended, is locked, or is for another certificate or audience, or
        the request has two different tokens.
      403: The token's policies do not allow the request, the gateway is unknown, a header is
        missing or repeated, or the path is ambiguous.
    headers: {Authorization: Bearer <token>, X-Original-Method: GET, X-Original-URI: /orders/7}
objects:
  - name: authorized_token
    summary: The token of an authorization check. Its name and metadata are those that Grove vouches
      for, so a holder cannot choose them by creating a child.
    fields:
      accessor: (string) The accessor. A batch token has none.
      display_name: (string) The display name.
      policies: (list of string) The policies.
      meta: (map of string or null) The metadata.
      type: (string) Either `service` or `batch`.
      limited: (boolean) Whether the number of uses is limited.
      num_uses: (integer) The number of uses that remain.
      budget: (token_budget; optional) The budget that the token spends, after this check.
      expire_time: (time or null) The time at which the token expires.
      bound_cidrs: (list of string) The networks from which it works.
      binding: (map of string; optional) Its [binding](../bound-tokens.md), as in a lookup.
      audience: (list of string; optional) The services that may accept it.
      actors: (list of string; optional) The chain of delegation, oldest first.
      scope: (list of string; optional) The only policies that grant it anything, after an exchange.
      limits: (token_limits; optional) Its limits. With inline rules, it shows no policies and groups.
      entity_id: (string; optional) The ID of its entity, after any merge.
      owner: (string; optional) The name of that entity.
      groups: (list of string; optional) The names of the entity's groups, including inherited ones.
