title: API keys
summary: Rotate the key of a token, and revoke a key that has leaked.
intro: |
  These routes are Grove's additions to the [routes of tokens](tokens.md). The
  [guide to API keys](../api-keys.md) explains prefixes, rotations and reports of leaks.
parameters:
  overlap: (default 1h) The time for which the previous key still works. With 0,
    all earlier keys end at once.
  reissue: Replaces the new key of a rotation whose overlap is running, because it was lost. The
    overlap stays as it is.
routes:
  - route: POST sys/grove/keys/rotate-self
    summary: Gives the calling token a new key.
    description: The token keeps its accessor, lifetime, uses, limits, children and leases. Its
      cubbyhole is emptied. Send an `Idempotency-Key`, so that a repeated request returns the same
      key during the overlap. A report or a revocation of the replaced key ends the token.
    issues: auth
    data:
      +: rotation
    errors:
      400: The overlap of the last rotation is still running, or the caller is a batch token.
      403: The request was made with the previous key.
    example: {overlap: 24h}

  - route: POST sys/grove/keys/rotate
    summary: Gives the token that has an accessor a new key, as `rotate-self` does.
    permission: The caller must also be able to create a token with the same rights.
    parameters:
      accessor: (required) The accessor of the token.
    issues: auth
    data:
      +: rotation
    errors:
      400: No live token has this accessor, or the overlap of the last rotation is still running.
      403: The caller could not create such a token. The message gives the reason.
    example: {accessor: <accessor of a key>, overlap: 24h}

  - route: POST sys/grove/own/tokens/{accessor}/rotate
    summary: Gives a descendant of the caller a new key, as `rotate-self` does.
    description: The other tokens of a login's entity cannot be rotated here, because their keys would
      outlive the caller.
    permission: The caller must also be able to create a token with the same rights.
    parameters:
      accessor: (example <accessor of a key>) The accessor of the token.
    issues: auth
    data:
      +: rotation
    errors:
      400: The overlap of the last rotation is still running.
      403: The token is no descendant, or the caller could not create such a token. The message gives
        the reason.
      404: None of the caller's live tokens has this accessor.
    example: {overlap: 24h}

  - route: POST sys/grove/keys/revoke-previous
    summary: Ends the overlap of a rotation, so that only the new key works.
    parameters:
      accessor: (required) The accessor of the token.
    errors:
      400: The token has no previous key that still works, or it has rotated itself.
      403: No live token has this accessor.
    example: {accessor: <accessor of a rotated key>}

  - route: POST sys/grove/keys/report-leak
    summary: Revokes an API key for anyone who has found it.
    description: The response is the same whether or not the key was alive, and whether or not its
      role accepts reports. A key that is bound to a client certificate stays valid.
    parameters:
      token: (required) The key, which must have a prefix and a checksum.
    errors:
      400: The text is no API key, or its checksum is wrong.
      429: The address has sent more reports than the rate limit of logins allows.
    example: {token: <leaked key>}
objects:
  - name: rotation
    summary: The outcome of a rotation. The new key is in `auth.client_token`.
    fields:
      previous_key_expire_time: (time) The time at which the previous key ends.
      key_hint: (string; optional) The prefix and the last four characters of the new key.
