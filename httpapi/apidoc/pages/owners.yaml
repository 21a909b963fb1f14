title: Owners of tokens
summary: Search entities and groups in pages, see and end all access of one entity, and prune unused
  entities.
intro: |
  These routes are Grove's additions to the [routes of entities and groups](identity.md). The
  [guide to identities](../identity.md) explains the terms. They refuse unknown parameters, and take
  IDs only: `identity/lookup/entity` and `identity/lookup/group` find the ID for a name.
parameters:
  id: (example <ID of an entity with a token>) The ID of the entity.
  search: Selects the rows whose name or alias contains this text, in any letter case, or whose ID
    starts with it. An ID needs eight digits.
  limit: (default 100) The size of the page, at most 1,000. With 0, the rows are only counted.
  after: The `next` of the previous page.
routes:
  - route: GET identity/search/entity
    summary: Lists one page of the entities, sorted by name.
    parameters:
      group: Selects the members of the group with this ID, and of its subgroups.
    data:
      entities: (list of listed_entity) The entities.
      count: (integer) The number of matching entities on all pages.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
    errors:
      404: No group has this ID.
    example: {search: dana}

  - route: GET identity/search/group
    summary: Lists one page of the groups, sorted by name.
    parameters:
      entity: Selects the groups of the entity with this ID, including inherited ones.
      parent: Selects the direct subgroups of the group with this ID.
      subgroup: Selects the groups that have the group with this ID as a direct subgroup.
    data:
      groups: (list of listed_group) The groups.
      count: (integer) The number of matching groups on all pages.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
    errors:
      404: No entity or group has this ID.
    example: {search: support}

  - route: GET sys/grove/entities/{id}
    summary: Describes an entity with its tokens, trees and leases from all login methods.
    description: The ID of a merged entity stands for the entity that it was merged into. To list all
      tokens, use `sys/grove/tokens` with the filter `owner == "ID"`.
    data:
      entity: (listed_entity) The entity. It has only an `id` if tokens have that ID, but no entity
        is stored.
      groups: (list of string) The names of its groups, including inherited ones.
      tokens: (integer) The number of its live service tokens, with their descendants.
      by_path: (map of integer) Their numbers for the 100 most frequent source paths.
      trees: (integer) The number of trees that they form.
      largest_trees: (list of owned_tree) Up to 50 of these trees, the largest first.
      leases: (integer) The number of their leases.
      first_leases: (list of owned_lease) Up to 50 of these leases, sorted by ID.
    errors:
      404: Neither an entity nor a live token has this ID.

  - route: POST sys/grove/entities/{id}/offboard
    summary: Revokes all tokens of an entity, with their descendants and leases, in one step.
    description: The entity's batch tokens end too, but are not counted. Send the request with
      `dry_run` first, and then with the reported number of `tokens` as `expect`.
    parameters:
      disable: Disables the entity in the same step, so that it cannot log in again.
      expect: The number of tokens, with descendants, that the request must revoke.
    data:
      +: revocation_report
      detached: (detached_tokens; optional) In a dry run, the tokens that the entity has
        [detached](../creators.md#detached-tokens), if there are any. They keep working.
      other_entities: (list of string; optional) The other entities of the same
        [directory account](../identity.md#one-ldap-account-with-several-entities), which keep their
        access. A dry run only warns of them.
    errors:
      400: The entity was merged into another one, or `disable` is set and no entity is stored.
      409: The number of tokens differs from `expect`. Nothing was changed.
    example: {disable: true, dry_run: true}

  - route: POST sys/grove/entities/prune
    summary: Deletes the implicit entities that have neither a recent login nor a live service token.
    description: The [guide](../identity.md#pruning-unused-entities) has the exact conditions. One
      request deletes up to 102,400 entities, in steps of 1,024, and warns if more remain. After an
      error, some of them may be deleted, and repeating the request is safe.
    parameters:
      unused_for: (required; type duration) The least time since the last login, such as `90d`. It
        must be two hours or more.
      mount_accessor: Selects only the entities of the login method with this accessor.
      dry_run: Only counts the entities, and deletes none.
    data:
      dry_run: (boolean) Whether the request was a dry run.
      entities: (integer) The number of entities.
      sample: (list of listed_entity; optional) In a dry run, the ten that are unused the longest.
    example: {unused_for: 90d, dry_run: true}
objects:
  - name: detached_tokens
    summary: The tokens that an offboarding spares.
    fields:
      tokens: (integer) Their number, with the tokens that they have made.
      sample: (list of listed_token) The ten oldest.
      filter: (string) The filter that lists or revokes all of them.
  - name: listed_entity
    summary: An entity in a list or a report.
    fields:
      id: (string) The ID of the entity.
      name: (string) Its name.
      label: (string) Its [name in lists](../ui.md#names).
      disabled: (boolean) Whether its tokens and logins are refused.
      implicit: (boolean) Whether a login has created it, and no operator has changed it since.
      last_login_time: (time or null) The time of its last login.
      policies: (list of string) Its own policies, without those of its groups.
      group_policies: (list of string; optional) The further policies that it has through its groups.
      merged_entity_ids: (list of string; optional) The IDs of the entities that were merged into it.
      aliases: (list of listed_alias) Its aliases.
      inherited: (boolean; optional) In a search by `group`, whether it is a member only through a
        subgroup.
  - name: listed_group
    summary: A group in a list.
    fields:
      id: (string) The ID of the group.
      name: (string) Its name.
      type: (string) Either `internal` or `external`.
      policies: (list of string) Its policies.
      members: (integer) The number of entities that are direct members.
      subgroups: (integer) The number of groups that are direct members.
      alias: (listed_alias or null) The alias of an external group.
      inherited: (boolean; optional) In a search by `entity`, whether the entity is a member only
        through a subgroup.
  - name: listed_alias
    summary: The name of an entity or a group at a login method.
    fields:
      id: (string) The ID of the alias.
      name: (string) The name.
      mount_accessor: (string) The accessor of the login method.
      mount_path: (string) Its path.
  - name: owned_tree
    summary: The top token of a tree of an entity.
    fields:
      accessor: (string) The accessor of the token.
      display_name: (string) Its display name.
      label: (string) Its [name in lists](../ui.md#names).
      path: (string) Its source path.
      expire_time: (time or null) The time at which it ends.
      tokens: (integer) The number of tokens in the tree, including this one.
  - name: owned_lease
    summary: A lease of an entity.
    fields:
      id: (string) The ID of the lease.
      accessor: (string) The accessor of its token.
      expire_time: (time) The time at which it expires.
