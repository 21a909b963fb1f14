title: KV folders
summary: Copy, move and delete a folder of secrets in one step.
intro: |
  These routes act on all secrets below a folder, with their versions and metadata, in mounts of KV
  [version 1](engine-kv.md) and [version 2](engine-kv-v2.md). A request takes effect completely or
  not at all. It covers at most 50,000 secrets plus versions, and a copy or move at most 12 MiB.

  A path is the mount and the name, without `data/` or `metadata/`. With a final slash it names a
  folder, and without one a single secret.

  The routes need no policy of their own. The token needs the rights with which it could do the same
  by single requests, and an error names the first one that is missing:

  | for | version 2 | version 1 |
  |---|---|---|
  | each folder | `list` on `metadata/FOLDER/` | `list` on `FOLDER/` |
  | each secret that is deleted or moved | `delete` on `metadata/NAME` | `delete` on `NAME` |
  | each secret that is copied or moved | `read` on `data/NAME` and `metadata/NAME` | `read` on `NAME` |
  | … if it has a deleted version | `update` on `undelete/NAME` | |
  | each new name | `create` on `data/NEW` | `create` on `NEW` |
  | … if the secret has settings or custom metadata | `create` on `metadata/NEW` | |
parameters:
  dry_run: Checks everything and lists the secrets, but changes nothing.
  expect: The number of secrets that the request must cover.
routes:
  - route: POST sys/grove/kv/copy
    summary: Copies a folder or a secret with its history.
    description: The copies keep the numbers, times and writers of the versions. Nothing is
      overwritten.
    permission: It needs the rights for each secret that the table above lists.
    parameters:
      from: (required) The folder or the secret.
      to: (required) The new folder or name. It may be in another mount of the same KV version.
    data:
      +: kv_folder_report
    errors:
      400: The two paths overlap, or the folder is too large for one step.
      404: There is no secret at `from`.
      409: One of the new names exists, or the number of secrets differs from `expect`.
    example: {from: secret/shop/, to: secret/staging/shop/}

  - route: POST sys/grove/kv/move
    like: POST sys/grove/kv/copy
    summary: Moves a folder or renames a secret, with its history.
    description: Policies do not change, so those that name the old paths no longer cover the secrets.
    permission: It needs the rights for each secret that the table above lists.
    example: {from: secret/shop/, to: secret/archive/shop/}

  - route: POST sys/grove/kv/delete
    summary: Removes a folder or a secret with all versions for good.
    permission: It needs the rights for each secret that the table above lists.
    parameters:
      path: (required) The folder or the secret. To empty a whole mount, also send `expect`.
    data:
      +: kv_folder_report
    errors:
      404: There is no secret at `path`.
      409: The number of secrets differs from `expect`.
    example: {path: secret/staging/, dry_run: true}

objects:
  - name: kv_folder_report
    summary: The secrets that a request has copied, moved or deleted.
    fields:
      dry_run: (boolean) Whether the request was a dry run.
      secrets: (integer) The number of secrets.
      versions: (integer) The number of their versions.
      keys: (list of string; optional) In a dry run, the names, relative to the folder.
