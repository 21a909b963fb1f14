title: Incidents
summary: Show, contain and end all credentials that descend from a login method, a path, an owner or a token.
intro: |
  The guide to [incidents](../incident.md) has the steps, and [Creators](../creators.md#origins) explains
  what descends from a source. A request names its source with exactly one of `method`, `path`, `owner`,
  `accessor` and `token`. Unknown parameters and empty sources are refused. Only a rule that spells out
  `sys/grove/descendants` or `sys/grove/incidents/` grants these paths.
parameters:
  name: (example leak) The name of the incident, of up to 64 letters, digits, dots, dashes and underscores.
  method: The path of a login method, which may be disabled.
  path: A path at or below which credentials were issued, such as `auth/userpass/login/amy`. The login path
    of a user includes the other names of that account.
  owner: The name or the ID of an entity, or `METHOD:NAME` of one of its aliases.
  accessor: The accessor of a token or a secret ID, or the `id` of a step of an origin. It may have ended.
  token: (secret) The value of a live token.
  since: The time of the theft in the format of RFC 3339, or a duration such as `2h` before now.
  spare: Up to 256 accessors or IDs of branches that are exempt, with all that they have made. The list
    replaces that of the incident.
  reason: A note for operators. Holders do not see it.
objects:
  - name: credential_counts
    summary: Numbers of stored credentials.
    fields:
      token: (integer) Service tokens.
      wrapping: (integer) Wrapping tokens.
      secret_id: (integer) Secret IDs.
      certificate: (integer) X.509 and SSH certificates.
      lease: (integer) Leases, including one-time passwords.
  - name: incident_source
    summary: The start of a search for descendants.
    fields:
      kind: (string) One of `method`, `path`, `owner` and `token`.
      name: (string) The path, the name of the entity, or the accessor.
      alias: (string; optional) An account of the owner as `METHOD:NAME`, if nobody has named the entity.
      since: (time; optional) The time of the theft.
      spare: (list of string) The IDs of the spared branches.
      selector: (object) The source in the form that `grove incident report` compares with audit records.
  - name: incident
    summary: A source that was contained.
    fields:
      name: (string) The name of the incident.
      state: (string) One of `contained`, `released`, `ending`, `ended` and `closed`.
      reason: (string) The note for operators.
      source: (incident_source) The source.
      contained_at: (time) The start of the containment.
      ended_at: (time; optional) The time at which it became final.
      released_at: (time; optional) The time from which the source issues credentials again.
      ended: (credential_counts) The stored credentials that the ending has found.
      lifted_locks: (integer; optional) The locks that the source had set as a holder, and that the ending has lifted
        from tokens that stay.
      still_working: (integer; optional) The unspared and the undecided descendants that still work, and the accounts
        that the incident may have missed. Only the response to a finished ending has it, and that ending is complete if it is 0.
  - name: credential_names
    summary: The names of a credential.
    fields:
      kind: (string) The kind of the credential.
      id: (string) Its ID in origins, which `spare` accepts.
      name: (string) Its accessor, serial number or lease ID. It is empty if the credential has ended.
      display_name: (string) The name of a token, the role of a secret ID or the common name of a certificate.
      path: (string) The path of the request that has made it.
      owner: (string) The name of the nearest entity in its origin, or the ID of a deleted one.
      owner_alias: (string; optional) An account of that entity as `METHOD:NAME`, if nobody has named it.
      owner_label: (string; optional) The [name in lists](../ui.md#names) of that entity.
      created: (time; optional) The time of its creation.
  - name: descendant
    summary: A credential that descends from a source.
    fields:
      +: credential_names
      expires: (time; optional) The time at which it ends by itself.
      origin: (list of any) The lines of its [origin](../creators.md#origins).
  - name: incident_branch
    summary: A credential with all that descends from it.
    fields:
      +: credential_names
      parent: (string; optional) The ID of the branch that contains this one.
      credentials: (integer) The number of descendants in the branch.
  - name: beyond_reach
    summary: Something that an incident does not stop.
    fields:
      kind: (string) One of `undecided`, `older_login`, `undecided_batch`, `login`, `untraced_login`, `without_origin`,
        `jwt`, `certificate`, `unstored_certificate`, `root_certificate`, `lease`, `plugin_intent`,
        `unlisted_plugin_intent`, `plugin_mount`, `undecided_plugin_mount` and `secret`.
      count: (integer; optional) Their number, if Grove knows it.
      text: (string) Where and for how long they work.
  - name: used_plugin_mount
    summary: The mount of a plugin that a source has used. Grove cannot end what it issues without a lease.
    fields:
      path: (string) Its present or last path. The texts are empty for the mounts that were disabled too long ago.
      type: (string) The name of its plugin.
      accessor: (string) Its accessor, which audit records have as `mount_accessor`.
      disabled: (boolean) Whether the mount is gone.
      certain: (boolean) It is false if Grove [cannot tell](../incident.md#mounts-of-plugins) whether the requests
        were those of the source.
      last_use: (time) A time after which the source has sent no request there.
routes:
  - route: POST sys/grove/descendants
    summary: Lists the stored credentials that descend from a source and have not ended.
    description: It changes nothing. Batch tokens are not stored, so the list omits them, although an
      incident stops them.
    parameters:
      incident: The name of an incident, which stands for its source.
      kind: Limits the page to one of `token`, `wrapping`, `secret_id`, `certificate` and `lease`.
      limit: (default 100) The size of the page, from 0 to 1000.
      after: The field `next` of the previous page.
    data:
      source: (incident_source) The source.
      total: (integer) The number of descendants.
      counts: (credential_counts) Their numbers by kind.
      spared: (integer) The number of further descendants in spared branches.
      includes_caller: (boolean) Whether the token of this request descends from the source.
      credentials: (list of descendant) One page, the oldest first.
      next: (string) The parameter `after` for the next page, empty on the last one.
      branches: (list of incident_branch) The 100 largest of the source's own credentials and of those that they
        have made directly.
      beyond_reach: (list of beyond_reach) What may go on working outside of Grove. It omits the kinds that
        cannot apply to this cluster or source.
      plugin_mounts: (list of used_plugin_mount) The mounts of plugins that the source has used or may have used.
      undecided: (list of descendant) The 100 newest credentials whose origins are too long or too old to tell. They keep working.
      older_logins: (list of descendant) The 100 newest logins of the source that only `since` spares. They keep working.
      without_origin: (credential_counts) The other credentials of the cluster whose makers are not recorded.
    example: {path: auth/token/create/shop}

  - route: POST sys/grove/incidents/{name}
    summary: Contains a source, or changes the time, the spared branches or the reason of an incident.
    description: Every node then refuses the descendants of the source with a 403, and the source issues
      nothing new. A request that would contain its own token is refused. So is a method or a path at
      which no present or former mount and no credential is known.
    data:
      +: incident
    example: {path: auth/token/create/shop, reason: A clerk's laptop was stolen}

  - route: GET sys/grove/incidents/{name}
    summary: Describes an incident.
    data:
      +: incident

  - route: LIST sys/grove/incidents
    summary: Lists the incidents.
    data:
      keys: (list of string) The names.
      key_info: (map of incident) The incidents, by name.

  - route: GET sys/grove/incidents
    summary: Lists the incidents, as `LIST` does.
    data:
      keys: (list of string) The names.
      key_info: (map of incident) The incidents, by name.

  - route: POST sys/grove/incidents/{name}/end
    summary: Revokes the descendants of an incident's source for good.
    description: With a source, it also creates the incident. The state is `ending` if the removal takes
      more than ten seconds; the leader then completes it. The source issues nothing until the release.
    data:
      +: incident
    example: {}

  - route: POST sys/grove/incidents/{name}/release
    summary: Lets the source of an incident issue credentials again.
    description: Contained credentials work again. Ended ones do not.
    data:
      +: incident
