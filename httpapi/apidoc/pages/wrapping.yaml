title: Wrapped responses and cubbyholes
summary: Hand a secret over through systems that must not see it, and store data that ends with a
  token.
intro: |
  A request with the header `X-Vault-Wrap-TTL` does not get its response. Grove stores the response
  for that duration and returns a *wrapping token*, which can be exchanged for it once. The wrapping
  token can pass through a CI system or a chat: if its receiver can unwrap it, nobody else has read
  the response.

  A *cubbyhole* is a small private store of one service token. No other token can read it, not even
  a root token, and it is deleted when its token ends. Its values are encrypted, but its paths are
  not.
parameters:
  token: The wrapping token. By default, it is the calling token.
  path: (example notes/deploy) The name of the entry. It may contain slashes, and has at most 1,024
    bytes.
routes:
  - route: POST sys/wrapping/wrap
    summary: Wraps data of the caller's choice.
    description: The request needs the header `X-Vault-Wrap-TTL`.
    body: object
    issues: wrap_info
    errors:
      400: The header `X-Vault-Wrap-TTL` is missing.
    headers: {X-Vault-Wrap-TTL: 5m}
    example: {password: correct-horse}

  - route: POST sys/wrapping/unwrap
    summary: Returns a wrapped response, and ends its wrapping token.
    description: Of several simultaneous attempts, on any nodes, exactly one succeeds.
    permission: A receiver without a token of its own sends the wrapping token as its token, and no
      parameter.
    response: The body is that of the wrapped response, which is usually an envelope.
    plain: {}
    errors:
      400: The wrapping token has expired, never existed, or was already unwrapped. If you did not
        unwrap it, treat its content as stolen.
    example: {token: <wrapping token>}

  - route: POST sys/wrapping/lookup
    summary: Describes a wrapping token without spending it.
    description: A receiver can check `creation_path` before it unwraps, to be sure that the
      response comes from the expected route.
    data:
      creation_path: (string) The path of the request whose response is wrapped.
      creation_time: (time) The time at which it was wrapped.
      creation_ttl: (seconds) The lifetime that the wrapping token was created with.
    errors:
      400: The wrapping token has expired, never existed, or was already unwrapped.
    example: {token: <wrapping token>}

  - route: GET sys/wrapping/lookup
    summary: Describes a wrapping token, as `POST` does.
    description: Prefer `POST`, because proxies write queries to their logs.
    parameters:
      token: The wrapping token. By default, it is the calling token.
    data:
      creation_path: (string) The path of the request whose response is wrapped.
      creation_time: (time) The time at which it was wrapped.
      creation_ttl: (seconds) The lifetime that the wrapping token was created with.
    example: {token: <wrapping token>}

  - route: POST sys/wrapping/rewrap
    summary: Moves a wrapped response to a new wrapping token, and ends the old one.
    description: The new token lives as long as the old one did at its creation, unless
      `X-Vault-Wrap-TTL` is shorter.
    issues: wrap_info
    example: {token: <wrapping token>}

  - route: POST cubbyhole/{path}
    summary: Stores an entry in the cubbyhole of the calling token, and replaces an earlier one.
    body: object
    errors:
      400: The body is empty, the cubbyhole is full, or the caller is a batch token.
    example: {ticket: OPS-42}

  - route: GET cubbyhole/{path}
    summary: Reads an entry of the calling token's cubbyhole.
    data:
      "*": (any) The fields that were written.

  - route: LIST cubbyhole/{path}
    summary: Lists the entries directly below a folder of the calling token's cubbyhole.
    parameters:
      path: (example notes) The folder. It is empty for the top level.
    data:
      keys: (list of string) The names. Those of folders end with a slash.

  - route: DELETE cubbyhole/{path}
    summary: Deletes an entry of the calling token's cubbyhole.
