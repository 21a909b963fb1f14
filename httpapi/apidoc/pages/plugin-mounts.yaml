title: Mounts of plugins
summary: See where plugins run, and which requests they have not answered.
intro: |
  A login method or secrets engine of a [plugin](../plugins.md) runs on one node, its *owner*. A
  request that may change another system has an *intent* until its answer is committed. An intent
  without an answer may stand for an account that no lease names.
parameters:
  mount: The path that the mount had at the time of the requests.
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
      total: (integer) The number of intents on all pages.
      intents: (list of plugin_intent) One page, sorted by ID.
      next_after: (string; optional) The value of `after` for the next page, if there is one.

  - route: POST sys/grove/plugin-intents/dismiss
    summary: Deletes unanswered intents, after you have looked for their accounts.
    parameters:
      ids: The IDs of intents, in place of `mount`. Unknown ones are ignored.
    example: {mount: example/}
    data:
      dismissed: (integer) The number of deleted intents, at most 4096 for one request.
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
