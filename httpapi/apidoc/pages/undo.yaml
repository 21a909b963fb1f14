title: Undo
summary: List the recent destructive requests, and undo one of them.
intro: |
  The [guide](../undo.md) shows these routes at work. They need cluster version 8, and the
  [archive](../archive.md) for all but [retained mounts](../retained-mounts.md). The response to a destructive request has its ID in the header `X-Grove-Request-Id`.
routes:
  - route: GET sys/grove/undo
    summary: Lists the recent destructive requests.
    description: If more requests match than `limit` allows, the list prefers the newest ones of each kind,
      size and holder, so that routine does not hide a rare request.
    parameters:
      limit: The largest number of requests, up to 1,000. The default is 100.
      search: Lists only the requests whose ID, caller or action contains this text, in any letter case.
      retained: Lists only the requests whose mounts are retained.
    data:
      archive: (boolean) Whether the cluster has an archive. Without one, the list has only the requests whose mounts are retained.
      requests: (list of destructive_request) The requests, newest first.
      total: (integer) The number of all requests that match.

  - route: POST sys/grove/undo/{id}
    summary: Brings back what one request has ended.
    description: The cluster keeps serving. A repeat is safe, and continues an undo that was interrupted.
    permission: The rule must spell out `sys/grove/undo`; a wider pattern such as `sys/*` does not grant this
      route. The grant amounts to root.
    parameters:
      id: The ID of the request.
      dry_run: Only reports what would return.
      to: Brings back only what is retained. It is the path of the mount within its namespace, or the name of the
        deleted namespace.
    data:
      request_id: (string) The ID of the undone request.
      dry_run: (boolean) Whether nothing was changed.
      time: (time) The time of that request. It is in the year 1 for a repeated undo of a request that no archive has.
      returned: (list of undo_group) The things that this undo has brought back.
      already_back: (list of undo_group) The things that were back before.
      stays_away: (list of undo_group) The things that do not return.
      outside: (list of undo_group) The effects that no undo takes back, such as revoked leases.
      still_detached: (list of undo_group; optional) The tokens that still work without their former ancestors.
      would_have_ended: (string; optional) The accessors of all trees that work only because of the request, separated by spaces.
    errors:
      400: The cluster has no archive and retains nothing of the request, the ID is malformed, or the node has too little memory.
      403: The token is denied the path of something that would return.
      404: The archive has no such request.
      409: The path of a retained mount is taken, or its namespace is missing.
      503: The archive lacks the last writes, or the ended tokens still wait for their audit records.
    example: {id: <mistake>}

  - route: DELETE sys/grove/undo/{id}
    summary: Erases the retained mounts of a request before their seven days are over.
    description: With a deleted namespace, it also erases all that is retained in and below it. It works while the
      memory budget is used up.
    permission: The rule must spell out `sys/grove/undo`; a wider pattern such as `sys/*` does not grant this route.
    parameters:
      id: The ID of the request that has disabled the mount, or deleted the namespace.
    errors:
      404: Nothing of the request is retained.
    example: {id: <disabling>}

objects:
  - name: undo_group
    summary: The things of one kind with the same verdict.
    fields:
      kind: (string) The kind, such as `token`, `policy` or `lease`.
      count: (integer) The number of things.
      names: (list of string) The first 1,000 names. Tokens have their accessors here.
      reason: (string; optional) In `stays_away`, one of `expired`, `ended`, `name_taken`, `refused` and `unknown`.
      detail: (string; optional) The reason in words.

  - name: destructive_request
    summary: A request that has ended something.
    fields:
      id: (string) The ID of the request, which is also `request.id` in its audit records.
      time: (time) The time of its log entry.
      caller: (string) The accessor of its token. It is empty for a batch token.
      caller_name: (string) The display name of that token.
      action: (string) What the request has done, in words.
      tokens: (integer) The tokens that it has ended.
      more_tokens: (boolean) Whether `tokens` may omit descendants.
      secrets: (integer) The KV secrets that it has erased with all their versions.
      undo: (string) One of `available`, `undone`, `incomplete` and `restore-only`. A request is `incomplete` until
        one of its undos succeeds.
      undone_time: (time or null) The time of its undo.
      retained_until: (time; optional) The time at which its retained mounts are erased.
      retained_bytes: (integer; optional) The memory of those mounts, without their certificates.
