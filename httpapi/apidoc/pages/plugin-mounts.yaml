title: Mounts of plugins
summary: See where plugins run, and which requests they have not answered.
intro: |
  A login method or secrets engine of a [plugin](../plugins.md) runs on one node, its *owner*. A
  request that may change another system has an *intent* until its answer is committed. An intent
  without an answer may stand for an account that no lease names.
parameters:
  mount: The path that the mount had at the time of the requests, behind that of its namespace.
routes:
  - route: GET sys/grove/plugin-mounts
    summary: Lists the mounts of plugins with their owners.
    data:
      mounts: (list of plugin_mount) The enabled mounts, and the disabled ones that still have leases.

  - route: GET sys/grove/plugin-intents
    summary: Lists the requests that plugins have not answered.
    parameters:
      limit: (default 1000) The largest number of intents in the response.
      after: The `next_after` of the previous page.
    data:
      total: (integer) The number of intents on all pages, and of the unlisted ones.
      intents: (list of plugin_intent) One page, sorted by ID.
      unlisted: (list of unlisted_intents) The counts of the intents that have found the list of their mount full.
      next_after: (string; optional) The value of `after` for the next page, if there is one.

  - route: POST sys/grove/plugin-intents/dismiss
    summary: Deletes unanswered intents, after you have looked for their accounts.
    parameters:
      ids: The IDs of intents, in place of `mount`. Unknown ones are ignored. Only `mount` dismisses unlisted intents.
    example: {mount: example/}
    data:
      dismissed: (integer) The number of deleted intents. One request deletes all unlisted ones, and up to 4096 others.
objects:
  - name: plugin_mount
    summary: A mount that a plugin serves.
    fields:
      path: (string) The path of the mount.
      type: (string) The name of its plugin.
      disabled: (boolean) Whether the plugin runs only to revoke the last leases.
      owner: (string) The ID of the node that runs the plugin, or an empty text if none does.
      epoch: (integer) It grows with each new owner, and with each reload.
      unanswered_intents: (integer) The number of its requests without an answer.
  - name: unlisted_intents
    summary: The unanswered requests of a mount beyond the 4096 that Grove lists.
    fields:
      mount: (string) The path of the mount.
      count: (integer) Their number. It includes those that the plugin has answered too late.
      first_time: (string) The time of the earliest one.
      last_time: (string) The time of the latest one.
  - name: plugin_intent
    summary: A request on which a plugin may have acted.
    fields:
      id: (string) The path of the request, and a random name.
      mount: (string) The path of its mount.
      operation: (string) Its operation, such as `read`.
      request_id: (string) Its ID in the audit log.
      accessor: (string) The accessor of its caller. It is empty for a batch token.
      display_name: (string) The display name of its caller, which many plugins put into the names of accounts.
      time: (string) The time just before it was sent to the plugin.
      origin: (list of any) The lines of the [origin](../creators.md#origins) of its caller.
