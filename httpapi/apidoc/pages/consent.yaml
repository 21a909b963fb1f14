title: Resources for consent
summary: Name the servers at which an application may act for a person, and the policies that she can grant.
intro: |
  A *resource* is a server, such as an MCP server, that accepts the tokens of consents. A client names
  its URI as `resource` when it asks the OIDC provider for a code. The server itself publishes its
  metadata (RFC 9728). A rule must spell out `sys/grove/oauth2/resources`, because no wildcard above
  that path grants it.
parameters:
  name: (example notes) The name of the resource, with letters, digits and underscores, and dots or dashes between them.
routes:
  - route: POST sys/grove/oauth2/resources/{name}
    summary: Creates or changes a resource.
    description: Omitted parameters keep their values, and unknown ones are refused. A consent is refused
      while the resource lacks its URI, its client or one of its policies.
    parameters:
      uri: (required) The address of the server, and the audience of its tokens. It needs `https`, except on a
        loopback address. No two resources have the same one.
      clients: The names of the clients in `identity/oidc/client` that may ask for a consent.
      policies: (required) The policies that are offered as scopes. A person can grant only those that she
        holds. `root` is refused.
      approle: The name of the server's role at the `approle_mount` of `sys/grove/oauth2/config`. That role
        needs no policy to introspect and revoke the consents to this resource and their children, and it alone
        can exchange a consent for a child that calls Grove.
      ttl: (default 8h) The longest life of a consent. A consent also ends with the login.
    status: 204
    errors:
      400: A client or the role does not exist, or another resource has the URI.
    example: {uri: "https://notes.example.com/mcp", clients: [assistant], policies: [web]}

  - route: GET sys/grove/oauth2/resources/{name}
    summary: Reads a resource.
    echo: true
    errors:
      404: No resource has this name.

  - route: LIST sys/grove/oauth2/resources
    summary: Lists the resources.
    data:
      keys: (list of string) The names.
      key_info: (any) The parameters of each resource, by its name.

  - route: POST identity/oidc/provider/{name}/register
    summary: Finds the client of a program that insists on dynamic registration (RFC 7591).
    description: It stores nothing. The result is the public client that has all the redirect
      URIs, that a resource lists and that the provider allows. Other parameters are ignored.
    parameters:
      name: (example default) The name of the provider.
      redirect_uris: (required) The redirect URIs of the program, at most 64. The port of a loopback address
        may differ from the registered one.
      client_name: The name of the program. It decides between several such clients. Letter case does not count,
        and a space stands for a dash.
    status: 201
    plain:
      client_id: (string) The ID of the client.
      client_name: (string) Its name.
      redirect_uris: (list of string) The URIs of the request.
      token_endpoint_auth_method: (string) It is always `none`.
      grant_types: (list of string) It has only `authorization_code`.
      response_types: (list of string) It has only `code`.
    errors:
      400: With `invalid_redirect_uri`, no such client is registered. With `invalid_client_metadata`, there
        are several, and none has the `client_name`.
    example: {redirect_uris: ["http://127.0.0.1:33418/callback"]}

  - route: DELETE sys/grove/oauth2/resources/{name}
    summary: Deletes a resource.
    description: Its consents are refused from then on, even if a resource of the same name is created again.
