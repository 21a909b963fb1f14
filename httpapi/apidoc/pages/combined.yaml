title: Combined requests
summary: Send many checks and token operations in one HTTP request.
intro: |
  A combined request saves the cost of an HTTP exchange for each operation. The
  [guide](../combined-requests.md) explains when that pays, and how the Go client does it by itself.
objects:
  - name: combined_response
    summary: The response to one part of a combined request.
    fields:
      status: (integer) The HTTP status that the part would have had alone.
      index: (integer; optional) The log index of its write, as in the header `X-Grove-Index`.
      too_large: (boolean; optional) It is true if only a single request gets the response, because the
        response did not fit, or because the part involves a large token.
      headers: (map of list of string; optional) Its further headers, such as `Retry-After`.
      body: (object; optional) Its body, with the result or the errors.
routes:
  - route: POST sys/grove/requests
    summary: Runs up to 256 independent requests, each with its own token and its own response.
    description: The parts run concurrently, in no order, and one may fail while the others succeed. Each
      passes the same gates as a single request, and has its own charge, quota and audit records. The
      token in the header is ignored, and all other headers apply to every part. The body has at most 64 KiB.
    parameters:
      requests: (required; direct; type objects) The parts. Each has a `path`, a `token`, and optionally a
        `body` and an `idempotency_key`. The path is `sys/grove/authorize`, or one of `lookup`, `lookup-self`,
        `lookup-accessor`, `create`, `create-orphan`, `create/ROLE`, `renew`, `renew-self`, `renew-accessor`,
        `revoke`, `revoke-self`, `revoke-accessor` and `revoke-orphan` below `auth/token/`. A check may
        have `brief`. With the value `decision`, its body has no envelope and only `allowed`. With `caller`, it
        also has a `token` with `accessor`, `display_name`, and if present `meta` and `entity_id`.
    response: The status is 200 if the parts have run, so **check the status of each**. A denied check
      has status 200 too, so also read its `allowed`.
    plain:
      responses: (list of combined_response) The responses, in the order of the parts.
    errors:
      400: A part is malformed or has another path. No part has run.
      431: The headers have more than 8 KiB. No part has run.
      413: The body is too large. No part has run.
    example: {requests: [{path: auth/token/lookup-self, token: <token>}, {path: auth/token/lookup-self, token: unknown}]}
