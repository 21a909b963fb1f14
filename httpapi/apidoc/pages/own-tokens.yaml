title: One's own tokens
summary: List, lock and revoke your descendants and the tokens of your entity, without sudo.
intro: |
  The *own tokens* of a caller are the caller and its descendants. The token of a login also has the
  other tokens of its entity, if it may `read` the path `sys/grove/own/entity`. For the login of a
  machine, a rule must name that path without a wildcard. Any other accessor gets the same answer as
  an unknown one. A batch token cannot use these routes. The
  [guide](../own-tokens.md) explains the limits.

  These routes refuse unknown parameters, because a misspelled `filter` would select all tokens.
parameters:
  accessor: (example <accessor>) The accessor of one of your tokens.
  below: The accessor of one of your tokens. It limits the request to that token and its descendants.
  name: (example pause) The name of the lock. Each holder has its own names.
routes:
  - route: GET sys/grove/own/tokens
    summary: Lists one page of your tokens that match a filter. A `POST` with the parameters in its
      body does the same, and needs the same capability.
    parameters:
      filter: Selects the tokens. By default, all are listed.
      search: A [plain text](../search.md#plain-text) that the tokens must have.
      sort: (default created) One of `created`, `expires`, `last_used`, `display_name`, `path`,
        `accessor` and the [counts](../search.md#budgets-and-usage). A leading `-` reverses the order.
      limit: (default 100) The size of the page, at most 1,000. With 0, the tokens are only counted.
      after: The `next` of the previous page, which must have the same `sort`.
    data:
      tokens: (list of listed_token) The tokens. A `parent` that is not among yours is empty.
      keys: (list of string) Their accessors.
      count: (integer) The number of matches on all pages.
      complete: (boolean) False if you have more tokens than one request reads.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
    example: {sort: -created, limit: 1}

  - route: GET sys/grove/own/tokens/{accessor}
    summary: Describes one of your tokens.
    data:
      +: listed_token
    errors:
      404: None of your tokens has this accessor.

  - route: GET sys/grove/own/tokens/{accessor}/usage
    summary: Counts the requests of one of your tokens by day.
    data:
      +: usage

  - route: GET sys/grove/own/forest
    summary: Measures the trees of your tokens, and lists their largest branches.
    parameters:
      accessor: Selects the tree below this token.
      filter: Selects the tokens that match, with their descendants.
      limit: (default 50) The number of branches to list, at most 10,000.
    data:
      +: trees
      complete: (boolean) False if you have more tokens than one request reads.
    example: {limit: 1}

  - route: POST sys/grove/own/locks/{name}
    summary: Suspends some of your tokens with their descendants, or replaces your lock of that name.
    description: Send either `filter` or `accessor`. The lock covers the tokens that match now, and
      never the caller. A filter also covers your matching batch tokens, which are not counted.
    parameters:
      filter: Selects the tokens.
      accessor: Selects one token.
      reason: A text that the holders of the tokens get with each refusal.
      ttl: (type duration) The time after which the lock ends. By default, it lasts until it is lifted.
      until: The end of the lock, as a date `YYYY-MM-DD` in UTC or in the format of RFC 3339.
      expect: The number of tokens, with descendants, that must be selected just before the write.
      dry_run: Only counts the tokens, and creates no lock.
    data:
      +: holder_lock
      tokens: (integer) The number of locked tokens, with descendants.
      dry_run: (boolean) Whether the request was a dry run.
    errors:
      404: None of your service tokens was selected, and the filter does not ask for batch tokens.
      409: The number of tokens differs from `expect`. Nothing was locked.
    example: {accessor: <accessor>, reason: The job is looping, ttl: 1h}

  - route: LIST sys/grove/own/locks
    summary: Lists your locks.
    data:
      keys: (list of string) The names.
      key_info: (map of holder_lock) The locks, by name.

  - route: GET sys/grove/tokens/{accessor}/locks
    summary: Shows an administrator the locks of holders that cover a token.
    parameters:
      accessor: (example <accessor>) The accessor of any token.
    data:
      locks: (list of holder_lock) The locks on the token and on its nearest ancestors.

  - route: DELETE sys/grove/own/locks/{name}
    summary: Lifts one of your locks.
    errors:
      404: You have no lock with this name.

  - route: DELETE sys/grove/own/tokens/{accessor}/locks
    summary: Lifts the locks that you or your tokens have attached to one of your tokens.
    description: The locks of your ancestors and of administrators stay.
    parameters:
      accessor: (example <accessor of a locked token>) The accessor of one of your tokens.
    errors:
      404: The token has no such lock, or is not yours.

  - route: DELETE sys/grove/tokens/{accessor}/locks
    summary: Lets an administrator lift the locks that holders have attached to a token.
    description: It also lifts the locks that this token or its entity has put on batch tokens.
    parameters:
      accessor: (example <accessor of a locked token>) The accessor of any token.
    errors:
      404: The token has no such lock.

  - route: POST sys/grove/own/tokens/revoke
    summary: Revokes some of your tokens with their descendants and leases, in one step.
    description: Send one of `filter`, `accessor` and `token`. The caller is never revoked. The
      response describes the tokens as they were just before the write. A filter also ends your
      matching batch tokens, which are not counted.
    parameters:
      filter: Selects the tokens.
      accessor: Selects one token, whatever the size of its tree.
      token: Selects one token by its value.
      expect: The number of tokens, with descendants, that must be selected just before the write.
      dry_run: Only describes the tokens, and revokes nothing.
      require_match: If no living token matches, the request changes nothing. Without this field, it still
        ends the remembered answers of used-up matches, and reaches the old server of a migration.
    data:
      dry_run: (boolean) Whether the request was a dry run.
      matched: (integer) The number of selected tokens.
      tokens: (integer) Their number with descendants.
      by_path: (map of integer) The numbers of tokens by source path.
      by_policy: (map of integer) Their numbers by policy.
      leases: (integer) The number of their leases.
      leases_by_engine: (map of integer) The numbers of leases by mount.
      sample: (list of listed_token) The ten oldest tokens.
    errors:
      409: The number of tokens differs from `expect`. Nothing was revoked.
    example: {accessor: <accessor of a finished job>}

objects:
  - name: holder_lock
    summary: A lock that a holder has made.
    fields:
      name: (string) The name. Lookups and refusals show it as `own/NAME`.
      reason: (string) The text that refused clients see.
      created: (time) The time at which the lock was made.
      expire_time: (time or null) The end of the lock, if it has one.
      accessors: (list of string) The locked tokens, without their descendants.
      holder_accessor: (string; optional) For administrators, the token that has made the lock.
      holder_entity_id: (string; optional) For administrators, the entity that has made the lock.
