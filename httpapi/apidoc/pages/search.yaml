title: Searches, locks and events
summary: Find tokens by a filter, revoke or suspend all that match, announce their expiry, and
  follow events.
intro: |
  These routes select tokens by a *filter*, such as `meta.team == "a" and expires < "24h"`. The
  [guide to searches](../search.md#filters) describes the fields and operators. No response contains
  a token, only accessors. Batch tokens are not stored, so they are never listed, but locks and
  revocations apply to them too.

  Most of these routes refuse unknown parameters, because a misspelled `filter` would select all
  tokens.
parameters:
  accessor: (example <accessor>) The accessor of the token.
routes:
  - route: GET sys/grove/tokens
    summary: Lists one page of the live tokens that match a filter. A `POST` with the parameters in
      its body does the same, and needs the same capabilities.
    parameters:
      filter: Selects the tokens. By default, all are listed.
      sort: (default created) One of `created`, `expires`, `last_used`, `display_name`, `path`,
        `accessor` and the [counts](../search.md#budgets-and-usage). A leading `-` reverses the order.
      limit: (default 100) The size of the page, at most 1,000. With 0, the tokens are only counted.
      after: The `next` of the previous page, which must have the same `sort`.
      before: The `previous` of the following page, to go back.
      search: Up to eight words, or one phrase in double quotes. A token must have each word in its
        display name or full name, its role, a value of its metadata or the name of its owner, in any letter case,
        in its `key_hint`, or at the start of its accessor. A text that is or looks like a token is
        refused.
      for_url: Refuses the request if a word of `filter` or `search` is a live token. Send it in a
        body to check a typed text before you put it into a URL.
      single: Selects only the tokens that have neither a parent nor children.
      trees: Lists the trees of the matches, largest first. Each match that is below no other match
        is the top of a tree. `limit` counts trees. `sort`, `after` and `before` are refused.
      offset: With `trees`, the number of larger trees to skip.
      depth: (default 0) With `trees`, adds the largest branches of up to three levels below the
        tops, as long as the page has at most 40 tokens.
      group_by: (default path) With `trees`, groups the single tokens by `path` or by `owner`.
    data:
      +: token_page
    example: {filter: 'meta.team == "a"', limit: 1}

  - route: LIST sys/grove/tokens
    like: GET sys/grove/tokens
    summary: Lists tokens as `GET` does, for clients that print the `keys` of a list.
    data:
      +: token_page
    example: {filter: 'meta.team == "b"'}

  - route: GET sys/grove/tokens/{accessor}
    summary: Describes a token with its place in its tree.
    data:
      +: listed_token
    errors:
      404: No live token has this accessor.

  - route: GET sys/grove/tokens/{accessor}/ancestors
    summary: Lists the ancestors of a token, starting with its parent.
    data:
      tokens: (list of listed_token) Up to 1,000 ancestors. A warning tells if there are more.

  - route: GET sys/grove/tokens/{accessor}/lineage
    summary: Lists a token and its nine nearest ancestors.
    description: It does not count children, so its cost does not grow with the number of tokens.
    data:
      tokens: (list of listed_token) The token, its parent, and so on, without `children`.

  - route: GET sys/grove/tokens/{accessor}/tree
    summary: Measures the tree below a token, and lists its largest branches.
    parameters:
      limit: (default 50) The number of branches to list, at most 10,000.
      depth: The number of levels below the top to list. By default, only `limit` bounds it.
    data:
      +: trees

  - route: GET sys/grove/tokens/{accessor}/leases
    summary: Lists one page of the leases of a token.
    parameters:
      accessor: (example <accessor of a token with a lease>) The accessor of the token.
      limit: (default 100) The size of the page, at most 1,000.
      after: The `next` of the previous page.
    data:
      leases: (list of lease) The leases, in the order in which they were issued.
      next: (string) The value of `after` for the next page, or an empty text on the last one.

  - route: GET sys/grove/forest
    like: GET sys/grove/tokens/{accessor}/tree
    summary: Measures all token trees, or those that a revocation would end, and lists the largest
      branches.
    description: The parameters `accessor`, `path` and `filter` exclude each other.
    parameters:
      accessor: Selects the tree below this token.
      path: Selects the tokens that were issued at or below this path, with their descendants.
      filter: Selects the tokens that match, with their descendants.
    example: {filter: 'meta.team == "a"', limit: 1}

  - route: POST sys/grove/tokens/revoke
    summary: Revokes all tokens that match a filter, with their descendants and leases, in one step.
    description: Send it with `dry_run` first, and then with the reported number of `tokens` as
      `expect`. Earlier batch tokens that match end too, but are not counted.
    parameters:
      filter: (required) Selects the tokens. An empty filter is refused.
      expect: The number of tokens, with descendants, that the request must revoke.
    data:
      +: revocation_report
    errors:
      400: The filter compares a field with an empty text and selects a root token, which usually
        means that a script has an unset variable.
      409: The number of tokens differs from `expect`. Nothing was revoked.
    example: {filter: 'meta.team == "b"', dry_run: true}

  - route: POST sys/grove/locks/{name}
    summary: Creates or replaces a lock, which suspends all tokens that match a filter, and their descendants.
    description: Every node then refuses these tokens with a 403 and the reason, including tokens
      that are created later. They keep their uses, leases and lifetime, and work again when the
      lock ends. Lookups and audit records name the locks of a token.
    parameters:
      name: (example team-a) The name of the lock.
      filter: (required) Selects the tokens.
      descendants: (default true) Also suspends the descendants of the matching tokens, including batch
        tokens. The filter can then use only fields that never change. A filter of only owners, groups
        and ancestors always covers the descendants, so this parameter then has no effect. If it is
        omitted, a stored lock with the same filter keeps its value.
      reason: A text that the holders of the tokens get with each refusal.
      ttl: (type duration) The time after which the lock ends. Without it and without `until`, the
        lock lasts until it is deleted.
      until: The end of the lock, as a date `YYYY-MM-DD` in UTC or as a time in the format of RFC
        3339.
      expect: The number of tokens that must match just before the write.
      summary: Adds `by_path` and `by_policy` to the response.
      dry_run: Only counts the matching tokens, and creates no lock.
    data:
      +: lock
      dry_run: (boolean) Whether the request was a dry run.
      by_path: (map of integer; optional) The numbers of matching tokens by source path.
      by_policy: (map of integer; optional) Their numbers by policy.
    errors:
      400: The matches of the filter can change, so the lock needs `descendants=false`.
      409: The number of matching tokens differs from `expect`. Nothing was locked.
    example: {filter: 'meta.team == "a"', reason: Under review, ttl: 48h}

  - route: GET sys/grove/locks/{name}
    like: POST sys/grove/locks/{name}
    summary: Describes a lock, and counts the tokens that it suspends.
    permission: A locked token may send this request too.
    data:
      +: lock

  - route: LIST sys/grove/locks
    summary: Lists the locks.
    permission: A locked token may send this request too.
    data:
      keys: (list of string) The names.
      key_info: (map of lock) The locks, by name, without `tokens`.

  - route: DELETE sys/grove/locks/{name}
    like: POST sys/grove/locks/{name}
    summary: Deletes a lock, so that its tokens work again.
    permission: A locked token may send this request too, so a lock cannot prevent its own removal.

  - route: POST sys/grove/notices/{name}
    summary: Creates or changes a notice, which announces that tokens, certificates or issuers will
      soon expire.
    description: Grove sends one message for each matching token and deadline. The message is signed
      and repeated like the call of a [webhook](engine-webhook.md), and a repetition has the same
      `id`. It also becomes an audit record of the type `notice`.
    parameters:
      name: (example prod) The name of the notice.
      filter: Selects the tokens. By default, all tokens are announced.
      before: (type duration) How long before its expiry a token or a certificate is announced. Every
        subject but `customers`, `budgets` and `requests` needs it.
      subject: (default tokens) One of `tokens`, [`certificates` and `issuers`](../certificates.md#expiry-notices),
        [`customers`](../customers.md#warn-before-the-limit), [`requests`](../events.md#notices-of-access-requests) and
        [`budgets`](../budgets.md#warnings-and-closed-periods). Only a notice of tokens may have a
        `filter`, and only one of certificates or issuers the next three parameters.
      mount: Selects the certificates or issuers of the secrets engine at this path.
      role: Selects the certificates of this role.
      certificate_name: Selects the certificates or issuers that have this text in one of their names.
      url: The address to which Grove posts the messages. Without it, there are only audit records.
      secret: (secret) The key that signs the messages, of at least 16 bytes. By default, Grove
        generates one and returns it once.
      allowed_urls: The prefixes that `url` may have. Without these and `allowed_hosts`, it must be
        a public `https` address.
      allowed_hosts: The hosts that `url` may name with `https`, each with its port unless that is
        443.
      ca_pem: The certificate authority of the receiver in PEM format. By default, those of the
        system are trusted.
      timeout: (default 10s) The time to wait for the receiver, at most 20 seconds.
    may_be_empty: true
    response: The status is 204 unless Grove has generated a secret.
    data:
      secret: (string) The generated secret. No later request returns it.
    example: {filter: '"prod" in policies', before: 72h, url: "https://hooks.example.com/expiry", allowed_urls: ["https://hooks.example.com"]}

  - route: GET sys/grove/notices/{name}
    like: POST sys/grove/notices/{name}
    summary: Reads a notice, with the state of its deliveries.
    echo: true
    data:
      name: (string) The name of the notice.
      sent: (integer) The number of messages that were delivered.
      last_error: (string) The reason of the last failed delivery, or an empty text.

  - route: LIST sys/grove/notices
    summary: Lists the notices.

  - route: DELETE sys/grove/notices/{name}
    like: POST sys/grove/notices/{name}
    summary: Deletes a notice.

  - route: GET sys/grove/events
    summary: Streams the events of the cluster, or returns one page of them.
    description: |
      By default, the response is a stream of server-sent events, each with an [event](#event) as
      its data. A node keeps the last 16,384 events, so a client that has lost its connection can
      continue on any node. A client that reads too slowly is disconnected.

      With `summary`, the stream has one `summary` in place of the events, at most every 400 ms. A
      summary has the `counts` by type, the first 128 accessors that have `ended`, `more` if a lock
      or a mass revocation has affected further tokens, `missed` instead of a 410, and the node's
      number of such `streams`. Unless it has `more`, `missed` or 1 to 127 accessors, a summary
      waits 20 ms for each open stream. A heartbeat is an empty summary.
    parameters:
      types: The types of events, such as `token.revoked`, or whole families, such as `token`. By
        default, all are sent.
      filter: Hides the events of other tokens. It cannot use `ancestor`, `last_used`, `locked` or
        the fields of budgets and usage.
        Events with `more` pass every filter.
      after: The ID of the last event that the client has, or a log index. The header
        `Last-Event-ID` takes precedence.
      last: Starts with this number of earlier events, from 1 to 1,000. It cannot be combined with
        `after`.
      follow: (default true) With `false`, the response is one page instead of a stream. It has the
        last 100 events by default, and up to 1,000 with `after`.
      heartbeat: (type duration; default 15s) The interval at which an idle stream shows that it is
        current, from 250 ms to 30 seconds.
      summary: Streams summaries instead of events. It can be combined only with `after` and
        `heartbeat`.
    content: [text/event-stream]
    response: A stream has the content type `text/event-stream`. A page is an envelope.
    data:
      events: (list of event) The events, oldest first.
      next: (string) The value of `after` for the next page.
      index: (integer) The log index up to which the node has events.
    errors:
      410: The node no longer has the events after this position. Read the current state, and start
        again without a position.
      429: The tokens of this holder have their share of the streams on this node, which is at most half.
    example: {follow: false, types: token.locked, last: 1}
objects:
  - name: listed_token
    summary: A token with its place in its tree.
    fields:
      +: token
      parent: (string) The accessor of the parent, or an empty text for an orphan.
      children: (integer; optional) The number of direct children.
      ends_with_ancestor: (boolean; optional) Whether an ancestor expires first. `expire_time` and
        `ttl` then show the end of that ancestor.
      own_expire_time: (time; optional) The token's own deadline in that case.
      budget_id: (string; optional) The ID of its nearest [budget](budgets.md). Only a lookup has the
        limits of the budget.
      counts: (object; optional) In a list, the [counts](../search.md#budgets-and-usage) that the token has,
        such as `budget_left` and `requests_month`.
      owner: (string; optional) In a list, the name of the token's entity.
      owner_label: (string; optional) The [name in lists](../ui.md#names) of that entity. A route without `sudo`
        names only the entity of the caller. The report of a revocation has it only in a dry run.
      tree_size: (integer; optional) In a list of trees, the number of tokens in the branch,
        including this one.
  - name: token_page
    summary: One page of a list of tokens.
    fields:
      tokens: (list of listed_token) The tokens.
      keys: (list of string) Their accessors.
      count: (integer) The number of matching tokens on all pages.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
      previous: (string) The value of `before` for the previous page, or an empty text.
      index: (integer) The log index of the state that was searched, and 0 inside a namespace.
      trees: (tree_summary; optional) With `trees`, the totals of all pages.
  - name: tree_summary
    summary: The trees of the matching tokens.
    fields:
      count: (integer) The number of trees, including single tokens.
      tokens: (integer) The number of tokens in them.
      singles: (integer) The number of tokens without a parent and without children, which are
        grouped instead of listed. It is 0 if all trees fit on one page.
      groups: (list of token_group) The 20 largest groups of these tokens.
  - name: token_group
    summary: The single tokens of one path or owner.
    fields:
      name: (string) The path without the name of a user, or the name of the owner. It is empty for
        tokens without an owner.
      entity_id: (string; optional) The ID of the owner.
      label: (string; optional) The [name in lists](../ui.md#names) of the owner.
      tokens: (integer) The number of tokens.
  - name: trees
    summary: The size of some token trees.
    fields:
      tokens: (integer) The number of tokens in these trees.
      trees: (integer) The number of trees.
      branches: (list of branch) The largest branches. A parent comes before its children.
      filter: (string; optional) The filter of the request.
  - name: branch
    summary: A token with the size of the tree below it.
    fields:
      accessor: (string) The accessor of the token.
      parent: (string) The accessor of its parent, or an empty text at the top of a listed tree.
      tokens: (integer) The number of tokens in the branch, including this one.
      children: (integer) The number of direct children.
      display_name: (string) The display name of the token.
      full_name: (string; optional) Its name with the letters that the display name has lost.
      label: (string) Its [name in lists](../ui.md#names).
      path: (string) Its source path.
      policies: (list of string) Its policies.
      creation_time: (integer) The time of its creation, in seconds since 1970.
      expire_time: (time or null) The time at which it expires.
  - name: revocation_report
    summary: The effect of a revocation, or of its dry run.
    fields:
      dry_run: (boolean) Whether the request only reported the effect.
      matched: (integer) The number of tokens that the request selects.
      tokens: (integer) The number of these tokens with all their descendants.
      by_path: (map of integer or null) The numbers of tokens by source path. A warning tells if
        only the most frequent appear.
      by_policy: (map of integer or null) Their numbers by policy.
      leases: (integer or null) The number of leases that end, or null if they were not counted.
      certificates: (integer; optional) The number of [tied certificates](../certificates.md) that are
        revoked, unless there is none.
      leases_by_engine: (map of integer or null) The numbers of leases by lease engine.
      sample: (list of listed_token) Some of the tokens. It is empty for a caller without `sudo`.
      index: (integer) The log index of the revocation, or of the state that was searched. It is 0 inside a namespace.
  - name: lock
    summary: A lock.
    fields:
      name: (string) The name of the lock.
      filter: (string) The filter that selects its tokens.
      descendants: (boolean) Whether it also suspends their descendants.
      reason: (string) The text for the holders of the tokens.
      created: (time) The time at which it was written.
      expire_time: (time or null) The time at which it ends.
      tokens: (integer; optional) The number of service tokens that it suspends now.
      unlocked_descendants: (integer; optional) The number of their descendants that keep working.
      includes_caller: (boolean; optional) Whether it suspends the calling token.
  - name: event
    summary: Something that has happened in the cluster.
    fields:
      id: (string) The position of the event, which is equal on all nodes.
      index: (integer) The log index that caused it.
      time: (time) The time of that log entry.
      type: (string) One of `token.created`, `token.renewed`, `token.used_up`, `token.revoked`,
        `token.expired`, `token.locked`, `token.unlocked`, `token.rotated`, `token.key_revoked`,
        `token.binding_refused`, `lease.issued`, `lease.renewed`,
        `lease.revoking`, `lease.failed`, `lease.parked`, `lease.revoked`, `certificate.issued`,
        `certificate.revoked`, `policy.changed`,
        `budget.low`, `budget.exhausted`, `budget.changed`, `quota.changed`, `quota.exceeded`, `incident.changed`,
        `access.requested`, `access.approved`, `access.denied`, `access.collected`, `namespace.changed` and
        `leader.changed`.
      token: (object; optional) The token that the event concerns, with its `accessor`, its
        `parent`, the main fields of a lookup, and its `entity_id`, `owner` and `groups`. It has
        `narrowed` if a creator has given it inline rules, addresses or a depth.
      cause: (string; optional) The reason for which a token or a lease has ended. For
        `policy.changed`, `identity` means that an entity or a group has changed, and the name of a
        [switch](../switches.md) that this switch has. `adopted` and
        `old_server` mark the effects of a [migration](../migration.md), and `leaked` the report of a
        [leaked key](../api-keys.md#leaked-keys).
      more: (boolean; optional) Whether the event stands for further tokens that have no events of
        their own.
      count: (integer; optional) The number of tokens of a mass revocation. For a prefix, it
        excludes their descendants.
      remote_address: (string; optional) The client that has used a [bound token](../bound-tokens.md) without its key.
      serial_number: (string; optional) The serial number of a certificate.
      request_path: (string; optional) The path of the request that has stored that certificate.
      budget: (string; optional) The ID of the token budget that is low, exhausted or changed.
      customer: (string; optional) The [customer](../customers.md) of that budget.
      plan: (string; optional) The plan of that customer, or the plan that was written.
      prefix: (string; optional) The prefix of a revocation.
      filter: (string; optional) The filter of a revocation or a lock.
      lock: (string; optional) The name of the lock.
      descendants: (boolean; optional) Whether that lock also suspends descendants.
      lease_id: (string; optional) The ID of the lease.
      policy: (string; optional) The name of the policy.
      quota: (string; optional) The path of the quota below `sys/quotas/`. The `cause` of a change is
        `written`, `deleted`, or `mount` if its mount was moved or disabled. `quota.exceeded` has the
        limit in `count`.
      offer: (string; optional) The [offer](../approvals.md) of an access request.
      request_id: (string; optional) The ID of that request.
      requester: (string; optional) The display name of the login that has asked.
      by: (string; optional) The display name of the login that has caused the event.
      by_entity_id: (string; optional) The ID of its entity.
      reason: (string; optional) The reason for the request, or for its denial.
      leader: (string; optional) The ID of the new leader.
      term: (integer; optional) The Raft term of the new leader.
