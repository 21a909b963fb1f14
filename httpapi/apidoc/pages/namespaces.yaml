title: Namespaces
summary: Create, limit, lock and delete the namespaces below that of the request.
intro: |
  The [guide to namespaces](../namespaces.md) explains how a request names its namespace, and what works
  inside one.
objects:
  - name: namespace
    summary: A namespace.
    fields:
      id: (string) The ID, which no other namespace ever gets.
      uuid: (string) A UUID that follows from the ID, for clients of OpenBao. No route takes it.
      path: (string) The path from the root namespace, with a final slash.
      custom_metadata: (map of string) The texts that describe the namespace.
      locked: (boolean) Whether the namespace has a lock of its own.
      tainted: (boolean) It is always false, because a deletion takes effect at once.
  - name: namespace_limits
    summary: The [limits](../namespaces.md#limits) of a namespace, and its usage.
    fields:
      path: (string) The path from the root namespace, with a final slash.
      limits: (map of integer) The tightest `memory_bytes`, `mounts`, `tokens` and `rate` of the namespace and its ancestors.
      configured: (map of integer) The same four as its parent has set them. 0 stands for the default.
      usage: (map of integer) The `memory_bytes`, `mounts` and `tokens` of the namespace and all below it.
  - name: allowance
    summary: What the root namespace permits to the engines of a namespace, and of all below it.
    fields:
      path: (string) The path of the namespace, with a final slash.
      addresses: (list of string) The guarded addresses that they may call.
      plugins: (list of string) The plugins that they may run.
      inherited_addresses: (list of string) The addresses that its ancestors may call, which it may call too.
      inherited_plugins: (list of string) The plugins that its ancestors may run, which it may run too.
      digest: (string) Changes with the own lists. Send it as `cas` with an edit of them.
routes:
  - route: POST sys/namespaces/{path}
    summary: Creates a child namespace, or replaces its metadata.
    description: Warnings name the policies of the ancestors whose patterns or templates grant access in a new namespace, and the quotas that a new team shares with the others.
    parameters:
      path: (example red) The name of the child, without a slash.
      custom_metadata: Texts that describe the namespace, at most 16 KiB.
      seal: (compat) It must be empty, because a namespace has no seal of its own.
    data:
      +: namespace
    errors:
      400: The name is invalid or reserved, or a mount has that path.
    example: {custom_metadata: {owner: amy}}

  - route: PATCH sys/namespaces/{path}
    summary: Changes some of the metadata of a child namespace.
    parameters:
      path: (example red) The name of the child.
      custom_metadata: (required) The keys to set. The value null removes a key.
    data:
      +: namespace
    headers: {Content-Type: application/merge-patch+json}
    example: {custom_metadata: {channel: red-team}}

  - route: GET sys/namespaces/{path}
    summary: Describes a child namespace.
    parameters:
      path: (example red) The name of the child.
    data:
      +: namespace

  - route: LIST sys/namespaces
    summary: Lists the child namespaces.
    parameters:
      scan: Also lists those further below, wherever the caller may list them. OpenBao's method `SCAN` sets it.
    data:
      keys: (list of string) The names, each with a final slash.
      key_info: (map of namespace) The namespace for each key.

  - route: DELETE sys/namespaces/{path}
    summary: Deletes a child namespace with all its content.
    description: Its tokens and leases end at once, and its name is free again. A missing namespace is no error.
      A namespace with protected keys or issuers is [retained for seven days](../retained-mounts.md#deleted-namespaces).
    parameters:
      path: (example red) The name of the child.
    data:
      status: (string) It is always `deleted`.
    errors:
      400: The namespace has children.

  - route: POST sys/grove/namespace-limits/{path}
    summary: Changes limits of a child namespace.
    description: A limit that the request omits stays, and 0 restores the default. Nothing is deleted if the child is above a limit.
    parameters:
      path: (example red) The name of the child.
      memory_bytes: The memory of all that it stores, in bytes or as a size such as `256MiB`. At least 1 MiB.
      mounts: The number of mounts. The token store of each namespace counts as one.
      tokens: The number of service tokens.
      rate: The requests per second at each node.
    errors:
      404: The child does not exist.
    example: {memory_bytes: 32MiB}

  - route: GET sys/grove/namespace-limits/{path}
    summary: Shows the limits and the usage of a child namespace.
    parameters:
      path: (example red) The name of the child.
    data:
      +: namespace_limits

  - route: GET sys/grove/namespace-limits
    summary: Shows the limits and the usage of the namespace of the request.
    data:
      +: namespace_limits
    errors:
      400: The request is for the root namespace.
    headers: {X-Vault-Namespace: red}

  - route: LIST sys/grove/namespace-limits
    summary: Lists the child namespaces with their limits and their usage.
    data:
      keys: (list of string) The names, each with a final slash.
      key_info: (map of namespace_limits) The limits for each key.

  - route: DELETE sys/grove/namespace-limits/{path}
    summary: Gives a child namespace the default limits again.
    parameters:
      path: (example red) The name of the child.

  - route: POST sys/namespaces/api-lock/lock/{path}
    summary: Locks a namespace below that of the request.
    description: All requests to it and to the namespaces below it then get 423, and so do their tokens. The lock
      replaces one that a token of a deeper namespace has set.
    parameters:
      path: (example red) The path of the namespace, from that of the request.
    data:
      unlock_key: (string) The key that opens this lock. It is shown only once.
    errors:
      400: The namespace does not exist, or is locked already.

  - route: POST sys/namespaces/api-lock/unlock/{path}
    summary: Unlocks a namespace below that of the request.
    parameters:
      path: (example red) The path of the namespace, from that of the request.
      unlock_key: The key of the lock. A token of a parent namespace with `sudo` on this path may omit it.
    errors:
      400: The key is wrong, the namespace is not locked, or a namespace above it is locked.
    example: {unlock_key: <unlock_key>}

  - route: POST sys/namespaces/api-lock/lock
    summary: Locks the namespace of the request.
    data:
      unlock_key: (string) The key that opens this lock. It is shown only once.
    errors:
      400: The request is for the root namespace.
    headers: {X-Vault-Namespace: red}

  - route: POST sys/namespaces/api-lock/unlock
    summary: Unlocks the namespace of the request.
    description: This is the only request that a locked namespace serves.
    parameters:
      unlock_key: The key of the lock. A token of a parent namespace with `sudo` on this path may omit it.
    errors:
      400: The key is wrong, or the namespace is not locked.
    headers: {X-Vault-Namespace: red}
    example: {unlock_key: <unlock_key>}

  - route: POST sys/grove/namespace-allowances/{path}
    summary: Lets a namespace call guarded addresses, or run plugins.
    description: >-
      Only the root namespace has this route. A field that is sent replaces its list, which has at most 64 entries.
      The [guide](../namespaces.md#what-engines-may-reach) says what an entry trusts the namespace with.
    parameters:
      path: (example red) The path of the namespace, from the root namespace.
      addresses: IP addresses or CIDR blocks, each with an optional port, such as `127.0.0.1:5432` or `[::1]:389`.
      plugins: Plugins of the catalog as `auth/NAME`, `database/NAME` or `secret/NAME`.
      cas: The `digest` of an earlier read. The write is refused if the allowance has changed since.
    data:
      +: allowance
    errors:
      400: An entry is malformed, neither list was sent, or `cas` does not match.
    example: {addresses: ["127.0.0.1:5432"]}

  - route: GET sys/grove/namespace-allowances/{path}
    summary: Shows the guarded addresses and the plugins that a namespace may use.
    parameters:
      path: (example red) The path of the namespace, from the root namespace.
    data:
      +: allowance

  - route: LIST sys/grove/namespace-allowances
    summary: Lists the namespaces that have an allowance of their own.
    data:
      keys: (list of string) Their paths.
      key_info: (map of allowance) The allowance for each key.

  - route: DELETE sys/grove/namespace-allowances/{path}
    summary: Withdraws the addresses and the plugins of a namespace. Those of its ancestors stay.
    parameters:
      path: (example red) The path of the namespace, from the root namespace.
