title: KV secrets, version 2
types: [kv-v2]
intro: |
  A mount of the type `kv-v2`, or of the type `kv` with the option `version=2`, stores JSON objects
  under names of your choice. Each write adds a version, and the last ten are kept by default. Whole
  folders have [routes of their own](kv-folders.md).
parameters:
  path: (example team/db) The name of the secret, of up to 2,048 bytes. Slashes separate folders.
  version: The number of the version. By default, it is the current one.
  versions: (required) The numbers of the versions, as numbers or texts. Those that do not exist are ignored.
  after: Lists only the names that sort after this one. Send the last name of a page to get the next
    page.
  limit: The largest number of names. By default, all are listed.
  recursive: Lists all secrets below the folder, and no folders. Secrets in folders that the token
    may not list are omitted, with a warning.
  scan: OpenBao's name for `recursive`. It also makes a GET a list.
routes:
  - route: POST config
    summary: Changes the settings of all secrets in the mount.
    description: Omitted settings keep their values.
    parameters:
      max_versions: (default 0) The number of versions that each secret keeps, at most 100,000. 0
        means 10. A lower number takes effect at the next write of each secret.
      cas_required: Refuses every write of a value without `options.cas`.
      metadata_cas_required: Refuses every write of metadata without `metadata_cas`.
      delete_version_after: The time after which a new version is deleted. A negative value turns
        this off for all secrets.
    example: {max_versions: 20}

  - route: GET config
    summary: Reads the settings of the mount.
    data:
      +: kv_settings

  - route: POST data/{path}
    summary: Adds a version to a secret.
    description: Simultaneous writes without `cas` all succeed, and each gets its own number.
    parameters:
      data: (required) The value, of up to 2 MiB. Numbers keep all their digits.
      options: 'With `{"cas": N}`, the write succeeds only if the current version is N. 0 means that
        the secret has no version yet.'
      cas: (compat) As `options.cas`, except that 0 is ignored.
    data:
      +: kv_version
    errors:
      400: "`cas` differs from the current version, or is required and missing."
    example: {data: {username: shop, password: correct-horse}}

  - route: PATCH data/{path}
    summary: Adds a version that differs from the current one in some fields.
    description: The content type must be `application/merge-patch+json`. Simultaneous patches
      without `cas` all take effect.
    parameters:
      data: (required) A JSON merge patch. Objects are merged, `null` removes a field, and any other
        value replaces it.
      options: 'With `{"cas": N}`, the patch succeeds only if the current version is N.'
      cas: (compat) As `options.cas`, except that 0 is ignored.
    data:
      +: kv_version
    errors:
      404: The secret has no version, or the current one is deleted or destroyed.
    headers: {Content-Type: application/merge-patch+json}
    example: {data: {password: battery-staple}}

  - route: GET data/{path}
    summary: Reads a version, or waits for the next one.
    parameters:
      after_version: Delays the answer while the current version has this number. 0 waits for the
        first version. The wait also ends when the token dies or loses the right to read.
      wait: (default 30s) The longest delay, at most 10m. The answer then still has the version
        `after_version`.
    data:
      data: (object) The value.
      metadata: (kv_version) Its version.
    errors:
      404: There is no such version. If it is deleted or destroyed, the body still has `metadata`.
      429: The tokens of this holder have their share of the waiting requests on this node, which is at
        most half.
      503: The node has as many waiting requests as its memory allows.

  - route: DELETE data/{path}
    summary: Deletes the current version, which can be undeleted.

  - route: GET subkeys/{path}
    summary: Reads the names of the fields of a version, without their values.
    parameters:
      depth: (default 0) The number of levels to show. 0 means all.
    data:
      subkeys: (object) The value, with `null` in place of everything but objects with fields.
      metadata: (kv_version) Its version.
    errors:
      404: There is no such version, or it is deleted or destroyed.

  - route: POST delete/{path}
    summary: Deletes versions, which can be undeleted.
    example: {versions: ["1"]}

  - route: POST undelete/{path}
    summary: Makes deleted versions readable again.
    description: The time of `delete_version_after` starts anew.
    example: {versions: ["1"]}

  - route: POST destroy/{path}
    summary: Removes the values of versions for good.
    description: Earlier backups still contain them in encrypted form, and so does the Raft log
      until it is compacted.
    example: {versions: ["1"]}

  - route: POST metadata/{path}
    summary: Changes the settings and the custom metadata of a secret.
    description: Omitted parameters keep their values. A missing secret is created without a version.
    parameters:
      max_versions: (default 0) The number of versions to keep, at most 100,000. The larger of this
        and the mount's setting applies, or 10 if both are 0.
      cas_required: Refuses every write of a value without `options.cas`.
      metadata_cas_required: Refuses every write of metadata without `metadata_cas`.
      delete_version_after: The time after which a new version is deleted. The shorter of this and
        the mount's setting applies.
      custom_metadata: Up to 64 names of 128 bytes, with texts of 1 to 512 bytes. They belong to all
        versions, and every reader of the secret sees them.
      metadata_cas: The write succeeds only if `current_metadata_version` has this value.
    example: {max_versions: 5, custom_metadata: {owner: shop}}

  - route: PATCH metadata/{path}
    like: POST metadata/{path}
    summary: Changes the metadata of a secret that exists, and merges its custom metadata.
    description: The content type must be `application/merge-patch+json`. In `custom_metadata`,
      `null` removes a name.
    errors:
      404: There is no such secret.
    headers: {Content-Type: application/merge-patch+json}
    example: {custom_metadata: {tier: gold}}

  - route: GET metadata/{path}
    summary: Reads the settings and the history of a secret, without its values.
    data:
      +: kv_metadata
    errors:
      404: There is no such secret.

  - route: LIST metadata/{path}
    summary: Lists the secrets and folders in a folder.
    description: The names are sorted, and folders end in a slash. A secret is listed even if all its
      versions are deleted.
    parameters:
      path: (example team) The folder. It is empty for the top of the mount.
    errors:
      404: There are no names to list.

  - route: LIST detailed-metadata/{path}
    summary: Lists a folder with the metadata of its secrets.
    description: If the token's rules cover `metadata/`, the list shows only the folders that they let
      it list there, and only the metadata that they let it read.
    parameters:
      path: (example team) The folder. It is empty for the top of the mount.
    data:
      keys: (list of string) The names.
      key_info: (map of object) The [metadata](#kv_metadata) of each secret by its name, and an empty
        object for each folder and for each secret whose metadata the token may not read.
    errors:
      404: There are no names to list.

  - route: DELETE metadata/{path}
    summary: Removes a secret with all its versions for good.

objects:
  - name: kv_settings
    summary: The settings of a mount or of a secret.
    fields:
      max_versions: (integer) The number of versions to keep, or 0.
      cas_required: (boolean) Whether writes of values need `options.cas`.
      metadata_cas_required: (boolean) Whether writes of metadata need `metadata_cas`.
      delete_version_after: (string) The time after which a new version is deleted, such as `1h0m0s`.
  - name: kv_version
    summary: The description of one version of a secret.
    fields:
      version: (integer) The number of the version, from 1.
      created_time: (time) The time of the write.
      deletion_time: (string) The time from which the version is deleted, or an empty text.
      destroyed: (boolean) Whether the value was removed for good.
      custom_metadata: (map of string or null) The custom metadata of the secret.
  - name: kv_metadata
    summary: The settings and the history of a secret.
    fields:
      +: kv_settings
      created_time: (time) The time of the first write.
      updated_time: (time) The time of the last write of a value or of metadata.
      current_version: (integer) The number of the newest version, or 0.
      oldest_version: (integer) The number of the oldest version, or 0 until the history is full.
      current_metadata_version: (integer) The number of writes of metadata.
      custom_metadata: (map of string or null) The custom metadata.
      versions: (map of kv_history_entry) The versions by their numbers.
  - name: kv_history_entry
    summary: One version in the history of a secret.
    fields:
      created_time: (time) The time of the write.
      created_by: (map of string) The `accessor` of the token that wrote the version, and its display
        name as `actor`. A batch token has no accessor.
      deletion_time: (string) The time from which the version is deleted, or an empty text.
      destroyed: (boolean) Whether the value was removed for good.
