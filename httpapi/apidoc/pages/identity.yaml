title: Entities and groups
summary: Manage the owners of tokens, their names at the login methods, and groups that grant policies.
intro: |
  An *entity* is a person or a program. An *alias* is its name at one login method. The first login
  of a user creates both, and every later token of that user belongs to the entity, as do the
  token's children. A token has the policies of its entity and of the entity's *groups*, in addition
  to its own, unless its creator has [named policies](../tokens.md#children-and-orphans) for it. A change
  applies to living tokens at once.

  An operator sets the members of an *internal* group, which may be entities and other groups. The
  members of an *external* group come from logins: its *group alias* names a group of a directory,
  a value of the `groups_claim` of a JWT, or a GitHub team.

  Permission to write an entity, an alias or a group is permission to give oneself any policy but
  `root`. Grant it as carefully as `sudo`.
parameters:
  policies: The policies that its tokens have in addition to their own. `root` is refused.
  metadata: Up to 64 pairs, which templates can read. A key has up to 128 letters, digits and
    `= / + _ -`, and a value up to 512 bytes. The pairs replace all stored ones.
  after: Lists only the keys that sort after this one, which need not exist.
  limit: (default 0) The largest number of keys. 0 means all.
  mount_accessor: The accessor of the login method, which `grove auth list` shows.
  alias_id: The ID of its alias.
  alias_name: The name of its alias. It needs `alias_mount_accessor`.
  alias_mount_accessor: The accessor of the login method of `alias_name`.
  for_change: >-
    Says that the caller wants to change the object. If it is deleted, an [undo](../undo.md#groups-and-entities)
    then does not return it unchecked.
routes:
  - route: POST identity/entity
    summary: Creates an entity, or updates the one with the given ID or name.
    description: An update changes only the fields that it sends.
    parameters:
      id: The entity to update.
      name: A unique name of up to 512 bytes, whose case does not matter. By default, it is `entity_`
        and the start of the ID.
      disabled: Refuses the logins of the entity, its tokens and all their descendants. It revokes
        nothing, so they work again when the entity is enabled.
    data:
      id: (string) The ID of the new entity.
      name: (string) Its name.
      aliases: (any) It is always null.
    may_be_empty: true
    response: An update returns no content.
    errors:
      400: No entity has the ID, or another one has the name.
    example: {name: amy, policies: [web], metadata: {team: a}}

  - route: POST identity/entity/name/{name}
    summary: Creates or updates the entity with a name.
    parameters:
      name: (example bob) The name of the entity, in any case.
      disabled: Refuses the logins of the entity, its tokens and all their descendants.
    data:
      id: (string) The ID of the new entity.
      name: (string) Its name.
      aliases: (any) It is always null.
    may_be_empty: true
    response: An update returns no content.
    example: {metadata: {team: b}}

  - route: POST identity/entity/id/{id}
    summary: Updates the entity with an ID.
    description: A user who has not logged in since the upgrade to 0.4.0 has an `entity_id` but no
      entity. Creating the user's alias creates the entity with that ID.
    parameters:
      id: (example <entity ID>) The ID of the entity.
      name: The new name.
      disabled: Refuses the logins of the entity, its tokens and all their descendants.
    errors:
      400: No entity has the ID, or another one has the name.
    example: {disabled: false, policies: [web]}

  - route: POST identity/entity-alias
    summary: Creates an alias, or updates the one with the given ID, or mount and name.
    description: The case of a name matters, except for the methods userpass, LDAP, GitHub and
      token. An entity has at most one alias for each mount. If an alias gets another name or
      entity, its entity leaves the external groups of that mount.
    parameters:
      id: The alias to update.
      name: The name that the login method gives the user, such as the user name, the `user_claim`
        or the role ID.
      canonical_id: The entity of the alias. Without it, a new alias gets a new entity.
      entity_id: (compat) The deprecated name of `canonical_id`.
      custom_metadata: Up to 64 pairs, which templates can read. They replace all stored ones.
    data:
      id: (string) The ID of the alias.
      canonical_id: (string) The ID of its entity.
    may_be_empty: true
    response: An update that changes nothing returns no content.
    errors:
      400: The mount or the entity does not exist, the entity has another alias for the mount, or
        another alias has the name.
    example: {name: amy, mount_accessor: <mount accessor>, canonical_id: <entity ID>}

  - route: POST identity/entity-alias/id/{id}
    like: POST identity/entity-alias
    summary: Updates an alias, or moves it to another entity.
    description: Tokens stay with the entity that they were issued for.
    parameters:
      id: (example <alias ID>) The ID of the alias.
    data:
      id: (string) The ID of the alias.
      canonical_id: (string) The ID of its entity.
    may_be_empty: true
    example: {custom_metadata: {desk: "7"}}

  - route: GET identity/entity-alias/id/{id}
    summary: Reads an alias.
    parameters:
      id: (example <alias ID>) The ID of the alias.
    data:
      +: alias

  - route: LIST identity/entity-alias/id
    summary: Lists the aliases of all entities.
    data:
      keys: (list of string) The IDs, sorted.
      key_info: (map of alias_info) The aliases by their ID.

  - route: POST identity/group
    summary: Creates a group, or updates the one with the given ID or name.
    description: An update changes only the fields that it sends.
    parameters:
      id: The group to update.
      name: A unique name of up to 512 bytes, whose case does not matter. By default, it is `group_`
        and the start of the ID.
      type: (default internal) Either `internal` or `external`. It cannot change.
      member_entity_ids: All entities of an internal group.
      member_group_ids: All groups in an internal group. Their members get the
        policies of this group.
    data:
      id: (string) The ID of the new group.
      name: (string) Its name.
    may_be_empty: true
    response: An update returns no content.
    errors:
      400: A member does not exist, the group would contain itself, or it is external and has
        members.
    example: {name: shop, policies: [web], member_entity_ids: [<entity ID>]}

  - route: POST identity/group/name/{name}
    like: POST identity/group
    summary: Creates or updates the group with a name.
    parameters:
      name: (example operators) The name of the group, in any case.
    data:
      id: (string) The ID of the new group.
      name: (string) Its name.
    may_be_empty: true
    example: {type: external, policies: [web]}

  - route: POST identity/group/id/{id}
    summary: Updates the group with an ID.
    parameters:
      id: (example <group ID>) The ID of the group.
      name: The new name.
      type: It must be the type that the group has.
      member_entity_ids: All entities of an internal group.
      member_group_ids: All groups in an internal group.
      cas: The `modify_index` that the group must have. It keeps two writers from overwriting each
        other's members.
    errors:
      409: The `modify_index` of the group differs from `cas`.
    example: {member_group_ids: [<ID of an external group>]}

  - route: POST identity/group-alias
    summary: Gives an external group its name at a login method.
    description: Each login at that method then replaces the user's external groups of the method.
      So does the renewal of a token of LDAP or GitHub, which asks the directory again. A group has
      one alias, and loses its members when the alias changes.
    parameters:
      id: The group alias to update.
      name: (required) The name of the group at the login method, in any case.
      mount_accessor: (required) The accessor of the login method, which `grove auth list` shows.
      canonical_id: The external group. Without it, a new alias gets a new group.
    data:
      id: (string) The ID of the group alias.
      canonical_id: (string) The ID of its group.
    may_be_empty: true
    response: An update that changes nothing returns no content.
    errors:
      400: The mount or the group does not exist, the group is internal, or another group has the
        alias.
    example: {name: ops, mount_accessor: <mount accessor>, canonical_id: <ID of an external group>}

  - route: POST identity/group-alias/id/{id}
    like: POST identity/group-alias
    summary: Updates a group alias, or moves it to another group.
    parameters:
      id: (example <group alias ID>) The ID of the group alias.
    data:
      id: (string) The ID of the group alias.
      canonical_id: (string) The ID of its group.
    may_be_empty: true
    example: {name: sre, mount_accessor: <mount accessor>}

  - route: GET identity/group-alias/id/{id}
    summary: Reads a group alias.
    parameters:
      id: (example <group alias ID>) The ID of the group alias.
    data:
      +: alias

  - route: LIST identity/group-alias/id
    summary: Lists the aliases of all groups.
    data:
      keys: (list of string) The IDs, sorted.
      key_info: (map of alias_info) The aliases by their ID.

  - route: GET identity/entity/id/{id}
    summary: Reads the entity with an ID.
    parameters:
      id: (example <entity ID>) The ID of the entity.
    data:
      +: entity

  - route: GET identity/entity/name/{name}
    summary: Reads the entity with a name.
    parameters:
      name: (example bob) The name of the entity, in any case.
    data:
      +: entity

  - route: POST identity/lookup/entity
    summary: Finds an entity by one of its keys.
    parameters:
      id: The ID of the entity.
      name: The name of the entity.
    data:
      +: entity
    may_be_empty: true
    response: There is no content if nothing matches.
    errors:
      400: The request has no key, or several.
    example: {alias_name: amy, alias_mount_accessor: <mount accessor>}

  - route: LIST identity/entity/id
    summary: Lists the entities by ID.
    data:
      keys: (list of string) The IDs, sorted.
      key_info: (map of entity_info) The entities by their ID.

  - route: LIST identity/entity/name
    summary: Lists the names of the entities.

  - route: GET identity/group/id/{id}
    summary: Reads the group with an ID.
    parameters:
      id: (example <group ID>) The ID of the group.
    data:
      +: group

  - route: GET identity/group/name/{name}
    summary: Reads the group with a name.
    parameters:
      name: (example operators) The name of the group, in any case.
    data:
      +: group

  - route: POST identity/lookup/group
    summary: Finds a group by one of its keys.
    parameters:
      id: The ID of the group.
      name: The name of the group.
    data:
      +: group
    may_be_empty: true
    response: There is no content if nothing matches.
    errors:
      400: The request has no key, or several.
    example: {name: shop}

  - route: LIST identity/group/id
    summary: Lists the groups by ID.
    data:
      keys: (list of string) The IDs, sorted.
      key_info: (map of group_info) The groups by their ID.

  - route: LIST identity/group/name
    summary: Lists the names of the groups.

  - route: POST identity/entity/merge
    summary: Merges entities that are the same person.
    description: Their aliases, groups and tokens go to the remaining entity. Their policies and
      metadata are dropped. The remaining entity is disabled if one of them is.
    parameters:
      to_entity_id: (required) The entity that remains.
      from_entity_ids: (required) The entities that end, at most 128.
      conflicting_alias_ids_to_keep: The aliases that stay where two are for the same mount. The
        others are deleted.
      force: Allows that several of the entities have a [TOTP secret](mfa.md) for one method. The one of
        `to_entity_id` stays, or else that of the first other entity.
    errors:
      400: An entity does not exist, or two aliases are for one mount and neither is to be kept.
    example: {to_entity_id: <entity ID>, from_entity_ids: [<ID of another entity>]}

  - route: POST identity/alias
    like: POST identity/entity-alias
    summary: Is the deprecated name of `POST identity/entity-alias`.
    data:
      id: (string) The ID of the alias.
      canonical_id: (string) The ID of its entity.
    may_be_empty: true
    example: {name: bob, mount_accessor: <mount accessor>}

  - route: POST identity/alias/id/{id}
    like: POST identity/entity-alias/id/{id}
    summary: Is the deprecated name of `POST identity/entity-alias/id/{id}`.
    data:
      id: (string) The ID of the alias.
      canonical_id: (string) The ID of its entity.
    may_be_empty: true
    example: {custom_metadata: {desk: "8"}}

  - route: GET identity/alias/id/{id}
    like: GET identity/entity-alias/id/{id}
    summary: Is the deprecated name of `GET identity/entity-alias/id/{id}`.

  - route: LIST identity/alias/id
    summary: Is the deprecated name of `LIST identity/entity-alias/id`.
    data:
      keys: (list of string) The IDs, sorted.
      key_info: (map of alias_info) The aliases by their ID.

  - route: DELETE identity/entity-alias/id/{id}
    summary: Deletes an alias.
    description: The entity keeps its tokens, and leaves the external groups of that mount. The next
      login of the user creates a new entity.
    parameters:
      id: (example <alias ID>) The ID of the alias.

  - route: DELETE identity/alias/id/{id}
    like: DELETE identity/entity-alias/id/{id}
    summary: Is the deprecated name of `DELETE identity/entity-alias/id/{id}`.

  - route: DELETE identity/group-alias/id/{id}
    summary: Deletes a group alias. The group loses its members at once.
    parameters:
      id: (example <group alias ID>) The ID of the group alias.

  - route: DELETE identity/group/id/{id}
    summary: Deletes the group with an ID.
    parameters:
      id: (example <group ID>) The ID of the group.

  - route: DELETE identity/group/name/{name}
    summary: Deletes the group with a name.
    parameters:
      name: (example operators) The name of the group, in any case.

  - route: DELETE identity/entity/id/{id}
    summary: Deletes the entity with an ID, and its aliases.
    description: Its tokens and their descendants are refused from now on, but keep their leases
      until they expire or are revoked. The user can log in again and gets a new entity. To keep a
      user out, disable the entity instead.
    parameters:
      id: (example <entity ID>) The ID of the entity.

  - route: DELETE identity/entity/name/{name}
    summary: Deletes the entity with a name, and its aliases.
    parameters:
      name: (example bob) The name of the entity, in any case.

  - route: POST identity/entity/batch-delete
    summary: Deletes several entities in one step.
    parameters:
      entity_ids: (required) The entities. A missing one is no error.
    example: {entity_ids: [<ID of another entity>]}
objects:
  - name: entity
    summary: A person or a program that owns tokens.
    fields:
      id: (string) The ID, which its tokens show as `entity_id`.
      name: (string) The name.
      disabled: (boolean) Whether its logins and tokens are refused.
      policies: (list of string) Its own policies, without those of its groups.
      metadata: (map of string or null) The metadata.
      aliases: (list of alias) Its names at the login methods.
      direct_group_ids: (list of string) The groups that list it as a member.
      inherited_group_ids: (list of string) The other groups that contain those, at any depth.
      group_ids: (list of string) Both lists together.
      merged_entity_ids: (list of string or null) Former IDs, whose tokens belong to this entity.
      implicit: (boolean) Whether a login has created it, and no operator has written it since.
      last_login_time: (time or null) The last login. For batch tokens and `entity_alias`, it is
        accurate to an hour. The introspections of an OAuth2 client do not count.
      creation_time: (time) The time of the creation.
      last_update_time: (time) The last change by an operator.
      namespace_id: (string) The ID of the namespace, or `root`.
  - name: alias
    summary: The name of an entity or of a group at one login method.
    fields:
      id: (string) The ID of the alias.
      name: (string) The name at the login method.
      canonical_id: (string) The ID of its entity or group.
      mount_accessor: (string) The accessor of the login method.
      mount_path: (string; optional) The path of the login method, unless it was disabled.
      mount_type: (string; optional) The type of the login method, unless it was disabled.
      metadata: (map of string or null) What the last login has reported about the user.
      custom_metadata: (map of string or null) What an operator has written.
      merged_from_canonical_ids: (list of string or null) The entities that it belonged to before merges.
      local: (boolean) Whether the mount is marked as local.
      creation_time: (time) The time of the creation.
      last_update_time: (time) The time of the last change.
      namespace_id: (string) The ID of the namespace, or `root`.
  - name: group
    summary: A set of entities and groups, with the policies that it grants them.
    fields:
      id: (string) The ID.
      name: (string) The name.
      type: (string) Either `internal` or `external`.
      policies: (list of string) The policies.
      metadata: (map of string or null) The metadata.
      alias: (object) The fields of its alias. It is empty if the group has none.
      member_entity_ids: (list of string or null) The entities that are direct members.
      member_group_ids: (list of string or null) The groups that are direct members.
      parent_group_ids: (list of string or null) The groups of which it is a direct member.
      modify_index: (integer) The number of its writes.
      creation_time: (time) The time of the creation.
      last_update_time: (time) The time of the last write.
      namespace_id: (string) The ID of the namespace, or `root`.
  - name: entity_info
    summary: An entity in a list.
    fields:
      name: (string) The name.
      aliases: (list of alias_summary; optional) Its aliases.
      disabled: (boolean) Whether its logins and tokens are refused.
      implicit: (boolean) Whether a login has created it, and no operator has written it since.
      last_login_time: (time or null) The last login.
  - name: group_info
    summary: A group in a list.
    fields:
      name: (string) The name.
      num_member_entities: (integer) The number of entities that are direct members.
      num_parent_groups: (integer) The number of groups of which it is a direct member.
      alias: (alias_summary; optional) Its alias.
  - name: alias_summary
    summary: An alias in the list of entities or groups.
    fields:
      id: (string) The ID of the alias.
      name: (string) The name at the login method.
      mount_accessor: (string) The accessor of the login method.
      mount_path: (string; optional) The path of the login method.
      mount_type: (string; optional) The type of the login method.
  - name: alias_info
    summary: An alias in a list of aliases.
    fields:
      name: (string) The name at the login method.
      canonical_id: (string) The ID of its entity or group.
      custom_metadata: (map of string or null) What an operator has written.
      local: (boolean) Whether the mount is marked as local.
      mount_accessor: (string) The accessor of the login method.
      mount_path: (string; optional) The path of the login method.
      mount_type: (string; optional) The type of the login method.
