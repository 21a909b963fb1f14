title: Policies
summary: Write the rules that decide what tokens may do, test them, and define how passwords are
  generated.
intro: |
  A *policy* is a named list of rules. Each rule grants capabilities on a path, and a token may do
  only what one of its policies grants:

  ```hcl
  path "database/creds/reader" { capabilities = ["read"] }
  path "app/shop/orders/*"     { capabilities = ["read", "create"] }
  ```

  The capabilities are `create`, `read`, `update`, `patch`, `delete`, `list`, `sudo` and `deny`. A
  `*` at the end of a path matches any rest, and a `+` matches one segment. Two policies are built
  in: `root` allows everything, and `default` lets a token manage itself.

  A *password policy* is something else: it describes the passwords that Grove generates for
  databases.
parameters:
  name: (example shop) The name of the policy. Grove converts it to lower case.
  paths: (required) The paths to ask about, without `/v1/`.
  path: (compat) The deprecated name of `paths`.
routes:
  - route: POST sys/policies/acl/{name}
    summary: Creates or replaces a policy.
    description: The change applies at once to all tokens that have the policy. The response warns
      of rules that cannot have the intended effect.
    parameters:
      policy: (required) The text of the policy in HCL or JSON, as it is or in base64. It has at
        most 1 MiB.
      allow_slashes_in_identity_templates: Lets the value of a template span several segments. Each
        write sets it anew.
      allow_wildcards_in_identity_templates: (compat) It has no effect, because a value is never a
        wildcard.
      ttl: Deletes the policy after this time. A write without `ttl` and `expiration` makes it permanent.
      expiration: Deletes the policy at this time, in RFC 3339 or in seconds since 1970.
      cas: Writes only if the policy has this `version`. With -1 or 0, it must not exist.
      cas_required: Makes this write and the next one need `cas`.
      dry_run: Writes nothing, and reports the changed rules and who gains or loses what. The response is
        then a [policy_preview](#policy_preview).
    permission: A dry run also needs `read` on the path. It names entities, groups and roles with `read`
      and `sudo` on `sys/grove/policy-holders/{name}`, and tokens with those on `sys/grove/tokens`.
    errors:
      400: The text has a mistake or a restriction that Grove cannot enforce, the check-and-set has failed,
        or the name is `root` or `response-wrapping`.
    example: {policy: 'path "app/shop/orders/*" { capabilities = ["read"] }'}

  - route: GET sys/policies/acl/{name}
    summary: Reads a policy.
    data:
      name: (string) The name of the policy.
      policy: (string) Its text as it was written. That of `root` is empty.
      version: (integer) It is 1 for a new policy, and rises with each write.
      cas_required: (boolean) Whether the next write needs `cas`.
      expiration: (time; optional) The end of a temporary policy.
      allow_slashes_in_identity_templates: (boolean; optional) It is present if it is set.
      inactive_templates: (boolean; optional) It is present if a release without identities stored
        the policy, so that its templates match nothing.

  - route: LIST sys/policies/acl
    summary: Lists the policies.
    description: A warning names policies with inactive templates. The header `X-Grove-Warning` names
      those with a deny that misses the secrets of a KV mount.

  - route: GET sys/grove/inactive-templates
    summary: Lists the policies whose templates match nothing until they are written again.
    description: These policies were written before all nodes ran a release with identities.
    data:
      policies: (list of string) Their names.

  - route: GET sys/grove/policy-holders/{name}
    summary: Tells who has a policy, also through entities and groups.
    description: The policy need not exist. Batch tokens are not counted, and each list of holders has at
      most 1,000 names.
    data:
      tokens: (integer) The number of tokens that list the policy.
      identity_tokens: (integer) The number of further tokens whose entity has the policy, itself or through a group.
      groups: (object) The `count` and the `names` of the groups that list the policy.
      entities: (object) The same for the entities that list it.
        If one has a generated name, `labels` has the [name in lists](../ui.md#names) of each.
      members: (object) The same for the further members of those groups and of their subgroups.
      roles: (object) The same for the token roles that allow it, also by a glob, for the roles and
        users of login methods, and for offers.
      incomplete: (boolean) The namespace has more than about four million tokens, entities and roles, so
        holders may be missing. `sys/grove/access/holders` has no such bound.

  - route: GET sys/grove/access/holders
    summary: Tells who can reach a path, or who has a policy.
    description: >-
      The rules that decide real requests also decide here, with the templates, denies and limits of each
      holder. The answer comes in pages of bounded work, so a page may be empty although more follow. Any
      node continues a review. A restore or a promotion ends it.

      A path may lead into a namespace below. The answer then has the holders of each namespace on the way.
      It never has a holder of a namespace above that of the request.
    permission: The pattern of the rule must start with `sys/grove/access/holders`. No wildcard above it
      grants this route.
    parameters:
      path: A path of the API, or the name of a secret in KV version 2. A name stands for all routes of
        the secret. With a `capability`, it stands for its data and for the routes that delete it.
      capability: One of `create`, `read`, `update`, `patch`, `delete`, `list` and `sudo`. Defaults to any.
      policy: The name of a policy, instead of `path`. The policy need not exist.
      kind: The kinds of holders to list. Defaults to all.
      limit: A page ends when it has that many rows, 1 to 10,000. Defaults to 10,000. The rows of one
        holder stay together.
      after: The value of `next` from the previous page.
      counts: Counts the holders of all policies of the namespace instead, and takes no other parameter. The
        answer has only `policies` and `incomplete`. For each name, `policies` has the numbers of `holders` by kind,
        without those who first need an approval. If the caller may read the policy, it also has `readable` and any
        `expiration`. The count ends after 100,000 tokens, and is then `incomplete`.
    data:
      path: (string) The path as policies see it.
      policy: (string) The policy in question.
      capability: (string) The capability in question.
      index: (integer) The log index of the page. It is 0 outside of the root namespace.
      time: (string) The time of the page.
      holders: (list of object) Each has a `kind` (`group`, `entity`, `token_role`, `login_role`, `offer` or
        `token`), an `id`, a `name`, a `namespace`, the `entity_id` and `entity_name` of its owner, and its
        `capabilities`. `when` is `now`, `after_login`, `after_approval` or `can_grant_itself`. Each of its
        `grants` has a `policy`, the `group` or the account or offer (`via`) that gives it, and the pattern of the
        `rule` if the caller may read the policy. `conditions` describes what may still refuse a request,
        such as rules on parameters, addresses and locks. A group, an entity and a token have the time `created`.
        `last_used` is the stored last use of a token, or the last login of an entity. An entity that nobody has named
        has the name `METHOD:NAME`. A token also has a `label`, its [name in lists](../ui.md#names).
        For the name of a secret, the capabilities can also be `read metadata`,
        `write metadata`, `read subkeys`, `undelete` and `configure the mount`.
      next: (string) The value for `after`. It is empty on the last page.
      changed: (boolean) Policies, token roles, offers, groups or entities have changed since the first page.
      unseen: (list of string) Sentences about the holders that a review cannot list.
      warnings: (list of string) Sentences that tell why the answer may not be for the path that you have meant.
    errors:
      400: The value of `after` belongs to another question, or precedes a restore or a promotion.
      423: The path lies in a locked namespace.
    example: {path: secret/shop/db, capability: read, limit: 1}

  - route: DELETE sys/policies/acl/{name}
    summary: Deletes a policy.
    description: Tokens keep its name, which grants nothing until a policy with that name is written
      again. If tokens, roles or users have the policy, the header `X-Grove-Warning` says so. That
      search covers about four million of them.
    errors:
      400: The policy is built in.

  - route: POST sys/grove/policy-check
    summary: Locates the errors of a policy and its rules without effect, and stores nothing.
    description: The editor of the web interface uses this route.
    permission: A token without a capability below `sys/policies/acl/` may send 128 KiB, and learns
      only of the mounts in which it has a right.
    parameters:
      policy: (required) The text of the policy in HCL or JSON.
    data:
      problems: (list of object) At most 50, with the errors first. Each has its `line`, `column` and
        `length`, a `message`, and `warning`, which is false if a write would be refused.
    example: {policy: 'path "app/*" { capabilities = ["read"] } path "app/+/admin/*" { capabilities = ["deny"] }'}

  - route: POST sys/grove/explain
    summary: Tells whether a request would be allowed, and which rules decide.
    description: The subject is the calling token, unless the request has one of `policies`,
      `accessor` and `token`. Unknown parameters are refused.
    permission: It must also be allowed to read each policy of the subject and of the ancestors that
      limit it at `sys/policies/acl/{name}`, and to look up the subject's token at `auth/token/lookup` or
      `auth/token/lookup-accessor`.
    parameters:
      path: (required) The path of the request, without `/v1/`. The name of a secret in KV version 2
        stands for its path below `data/`, or for a list below `metadata/`.
      capability: (required) One of `create`, `read`, `update`, `patch`, `delete`, `list` and
        `sudo`.
      policies: Asks about a token that has exactly these policies.
      entity_id: Together with `policies`, asks about a token of this entity, which also has the
        entity's policies and values. The caller must be allowed to read the entity.
      accessor: Asks about the token with this accessor.
      token: Asks about this token.
      parameters: The parameters of the request, for rules that restrict them.
      wrap_ttl: The `X-Vault-Wrap-TTL` of the request, for rules that demand wrapping.
    data:
      allowed: (boolean) Whether the request would be allowed.
      reason: (string) An allowed request has `granted`, `root`, or `public` for a route that checks
        no policy. A refused one has `no_rule`, `deny`, `deny_without_value` for a template that
        denies and lacks a safe value, `missing_capability`, `missing_sudo`,
        `parameters`, `wrapping` or `locked`. Below `app/`, `conditional` means that a gateway
        cannot check the rule's conditions, and `other_spelling` that a rule forbids the path in
        another letter case or with a final slash. If the policies allow the request and something
        else refuses it, the reason is the `kind` of `refused_by`.
      refused_by: (refusal; optional) What refuses the request, if the policies are not the cause.
      path: (string) The path as policies see it.
      policies: (list of string or null) The policies of the subject.
      rules: (list of rule) The rules that match the path, with the deciding ones first.
    errors:
      403: The caller may not read one of the policies, or may not look up the token. The message
        names the missing capability.
    example: {path: app/shop/orders/7, capability: delete, policies: [shop]}

  - route: POST sys/grove/why
    summary: Tells the holder of a token whether its request would be allowed, and why not.
    description: The answer has only [what the token can read elsewhere](../why.md#what-the-answer-reveals).
      Unknown parameters are refused.
    permission: The request costs neither a use nor a unit of a budget. With `accessor`, the caller needs
      `update` from a rule that names this path without a wildcard, and `read` on
      `sys/grove/own/tokens/{accessor}`.
    parameters:
      path: (required) The path of the request, without `/v1/`. The name of a secret in KV version 2
        stands for its path below `data/`, or for a list below `metadata/`.
      capability: (required) One of `create`, `read`, `update`, `patch`, `delete`, `list` and `sudo`,
        or `write` for both `create` and `update`.
      accessor: Asks about the descendant with this accessor.
      parameters: The parameters of the request, for rules that restrict them.
      wrap_ttl: The `X-Vault-Wrap-TTL` of the request, for rules that demand wrapping.
    data:
      allowed: (boolean) Whether the request would be allowed.
      reason: (string) A `reason` of `sys/grove/explain`, `not_allowed` if the token may not learn it, or
        `other_namespace` if the token does not reach the namespace of the request.
      message: (string) The cause, for people.
      path: (string) The path as policies see it.
      capability: (string) The capability that the answer is about.
      rules: (list of rule) The matching rules of those policies that the caller may read.
    errors:
      404: No live descendant of the caller has this accessor.
    example: {path: app/shop/orders/7, capability: read}

  - route: GET sys/grove/switches
    summary: Lists the switches, which turn on the stricter rules of later releases.
    description: A new cluster has all of them on. See [Switches](../switches.md).
    data:
      switches: (list of object) Each has the fields of a single switch.

  - route: GET sys/grove/switches/{name}
    summary: Reads one switch.
    parameters:
      name: (example delegation) The name of the switch.
    data:
      name: (string) The name of the switch.
      enforce: (boolean) Whether the switch is on.
      "on": (string) The behavior while it is on.
      "off": (string) The behavior while it is off.
    errors:
      404: There is no such switch. The message lists the names.

  - route: POST sys/grove/switches/{name}
    summary: Turns a switch on or off.
    description: The change applies at once, on all nodes. If the request fails, the switch is
      unchanged, and a repeat continues any preparation of older tokens.
    parameters:
      name: (example delegation) The name of the switch.
      enforce: (required) Whether the rule of the switch is enforced.
    errors:
      400: Not all nodes run a release with this switch, or an object prevents it.
      404: There is no such switch.
    example: {enforce: true}

  - route: GET sys/grove/switches/{name}/affected
    summary: Lists the tokens, roles and other objects for which a switch makes a difference.
    description: The route may read every stored token, and delays no other request.
    parameters:
      name: (example delegation) The name of the switch.
      limit: (default 1000) The largest number of objects in the response, up to 100,000.
    data:
      enforce: (boolean) Whether the switch is on already.
      count: (integer) The number of all such objects.
      objects: (list of object) Each has its `kind`, its `id`, which is the accessor of a token, its
        `name`, and the `effect` of the switch as a sentence.

  - route: GET sys/grove/delegation
    summary: Tells whether a child may do only what its ancestors may.
    data:
      enforce: (boolean) It is true in a new cluster, and false after an upgrade until an operator
        sets it.

  - route: POST sys/grove/delegation
    summary: Sets whether a child may do only what its ancestors may.
    description: The setting covers the existing tokens too; see
      [Switches](../switches.md#delegation). If the request fails, the setting is
      unchanged, and a repeat continues the preparation of older tokens.
    parameters:
      enforce: (required) Whether ancestors limit their descendants.
    errors:
      400: A token has too many ancestors with different policies. The message names its accessor.
    example: {enforce: true}

  - route: GET sys/grove/delegation/affected
    summary: Lists the tokens whose policies grant more than an ancestor has.
    description: These tokens lose rights when ancestors limit their descendants. The route reads every
      stored token, and delays no other request.
    parameters:
      limit: (default 1000) The largest number of tokens in the response, up to 100,000.
    data:
      enforce: (boolean) Whether they have lost these rights already.
      count: (integer) The number of all such tokens.
      tokens: (list of object) Each has its `accessor`, `display_name`, `entity_id` and `policies`, and
        one example of its loss as `capabilities` and `path`. The path is empty if there are too many
        rules to compare. A token that prevents the switch has an `error`.

  - route: POST sys/capabilities
    summary: Lists the capabilities of a token on some paths.
    description: A token whose requests are refused has only `deny`, and the answer has a warning. That
      holds for a disabled or deleted entity, a lock, an incident, a locked namespace, an empty budget, and
      the token of a sign-in or a consent. The question costs the token nothing.
    parameters:
      token: (required) The token to ask about.
    data:
      "*": (list of string) The capabilities, by path. They are `deny` if there are none, and `root`
        for a root token.
      capabilities: (list of string; optional) The same list, if the request has one path.
    example: {token: <token>, paths: [auth/token/lookup-self, sys/audit]}

  - route: POST sys/capabilities-self
    like: POST sys/capabilities
    summary: Lists the capabilities of the calling token on some paths.
    parameters:
      token: (compat) It has no effect.
    example: {paths: [auth/token/lookup-self]}

  - route: POST sys/capabilities-accessor
    like: POST sys/capabilities
    summary: Lists the capabilities of the token that has an accessor.
    parameters:
      accessor: (required) The accessor of the token to ask about.
    example: {accessor: <accessor>, paths: [auth/token/lookup-self]}

  - route: GET sys/internal/ui/resultant-acl
    summary: Returns the combined rules of the calling token, for user interfaces.
    data:
      root: (boolean) Whether the token may do everything. The other fields are then absent.
      exact_paths: (map of object; optional) The `capabilities` and conditions of the rules without
        a wildcard, by path.
      glob_paths: (map of object; optional) Those of the rules with a wildcard.

  - route: POST sys/policies/password/{name}
    summary: Creates or replaces a password policy.
    parameters:
      name: (example long) The name of the password policy.
      policy: (required) The text in HCL, as it is or in base64. It has a `length` of 4 to 100, and
        one or more blocks `rule "charset"`, each with a `charset` and an optional `min-chars`.
    example: {policy: "length = 32\nrule \"charset\" { charset = \"ABCDEFGHJKLMNPQRSTUVWXYZ23456789\" }"}

  - route: GET sys/policies/password/{name}
    like: POST sys/policies/password/{name}
    summary: Reads a password policy.
    data:
      policy: (string) The text of the policy.

  - route: GET sys/policies/password/{name}/generate
    like: POST sys/policies/password/{name}
    summary: Generates a password by a password policy.
    data:
      password: (string) A new random password. Grove does not store it.

  - route: LIST sys/policies/password
    summary: Lists the password policies.

  - route: DELETE sys/policies/password/{name}
    like: POST sys/policies/password/{name}
    summary: Deletes a password policy.
    description: Database connections that name it cannot generate passwords until it exists again.

  - route: POST sys/policy/{name}
    like: POST sys/policies/acl/{name}
    summary: Creates or replaces a policy. This is the older path of `sys/policies/acl/{name}`.
    parameters:
      rules: (compat) The deprecated name of `policy`.

  - route: GET sys/policy/{name}
    summary: Reads a policy at its older path.
    data:
      name: (string) The name of the policy.
      rules: (string) Its text.
      version: (integer) As at `sys/policies/acl/{name}`.
      cas_required: (boolean) As at `sys/policies/acl/{name}`.
      expiration: (time; optional) As at `sys/policies/acl/{name}`.
      allow_slashes_in_identity_templates: (boolean; optional) As at `sys/policies/acl/{name}`.
      inactive_templates: (boolean; optional) As at `sys/policies/acl/{name}`.

  - route: GET sys/policy
    summary: Lists the policies at their older path.
    data:
      keys: (list of string) The names.
      policies: (list of string) The same names.

  - route: LIST sys/policy
    summary: Lists the policies at their older path, as `GET` does.
    data:
      keys: (list of string) The names.
      policies: (list of string) The same names.

  - route: DELETE sys/policy/{name}
    like: DELETE sys/policies/acl/{name}
    summary: Deletes a policy at its older path.
objects:
  - name: policy_preview
    summary: The data of the dry run of a policy's write.
    fields:
      dry_run: (boolean) It is true.
      name: (string) The name of the policy.
      version: (integer) The version that the write would replace, or 0 for a new policy.
      rules: (list of object) Each changed `path`, with the descriptions of its rules `before` and `after`.
      settings: (list of object) The `name` of each other changed field, with its value `before` and `after`.
      effects: (list of policy_effect) At most 100 different effects. Holders whose rights stay are omitted.
      incomplete: (boolean) There are too many holders or rules to compare all of them.
  - name: policy_effect
    summary: The holders of a policy that a write would affect in the same way.
    fields:
      gains: (list of object) Each has a `path`, and the `capabilities` that the holders gain there. A more
        specific rule still decides for its own paths.
      loses: (list of object) The same for the capabilities that they lose.
      conditions: (list of object) The same for those that they keep, with other limits on parameters or wrapping.
      entities: (object) The `count` and up to 1,000 `names` of the entities, including the owners of the tokens.
        If one has a generated name, `labels` has the [name in lists](../ui.md#names) of each.
      groups: (object) The same for the groups that list the policy.
      roles: (object) The same for token roles, and for the roles and users of login methods.
      tokens: (object) The same for service tokens, whose names are their accessors.
  - name: refusal
    summary: What refuses a request that the policies of its token may allow.
    fields:
      kind: (string) For example `inline_rule`, `ancestor`, `max_depth`, `rate_limit`, `budget`,
        `lock`, `entity`, `withheld_group` or `root_only`.
      message: (string) The cause in one sentence.
      name: (string; optional) The lock, the quota, or the pattern of an inline deny.
      accessor: (string; optional) The token that has passed the limit down, if it is still an
        ancestor and the caller may look it up.
      policies: (list of string; optional) The policies of the ancestor.
      rules: (list of rule; optional) Their rules that match the path.
  - name: rule
    summary: A rule of a policy that matches a path.
    fields:
      policy: (string) The name of the policy.
      line: (integer) The line of the rule in its text.
      pattern: (string) The path of the rule.
      capabilities: (list of string) The capabilities of the rule.
      conditional: (boolean) Whether the rule restricts parameters or wrapping.
      decides: (boolean) It is false if a more specific pattern has priority, or if a `deny`
        replaces the rule.
