title: KV folders
summary: Copy, move and delete a folder of secrets in one step.
intro: |
  These routes act on all secrets below a folder, with their versions and metadata, in mounts of KV
  [version 1](engine-kv.md) and [version 2](engine-kv-v2.md). A request takes effect completely or
  not at all. It covers at most 50,000 secrets plus versions, and a copy or move at most 12 MiB.

  A path is the mount and the name, without `data/` or `metadata/`. With a final slash it names a
  folder, and without one a single secret.

  The routes need no grant of their own, but a deny of them applies. Each secret costs one request in
  uses, budgets and rate limits. The token needs the rights with which it could do the same by single
  requests, and an error names the first one that is missing:

  | for | version 2 | version 1 |
  |---|---|---|
  | each folder | `list` on `metadata/FOLDER/` | `list` on `FOLDER/` |
  | each secret that is deleted or moved | `delete` on `metadata/NAME` | `delete` on `NAME` |
  | each secret that is copied or moved | `read` on `data/NAME` and `metadata/NAME` | `read` on `NAME` |
  | … if it has a deleted version | `update` on `undelete/NAME` | |
  | each new name | `create` on `data/NEW` | `create` on `NEW` |
  | … if the secret has several versions | `update` on `data/NEW` | |
  | … if it has a deleted or a destroyed version | `update` on `delete/NEW` (or `delete` on `data/NEW`), or on `destroy/NEW` | |
  | … if it has settings or custom metadata | `update` on `metadata/NEW`, or `create` there and `update` on `data/NEW` | |

  An upgraded cluster asks for less until the switch [`kv-folders`](../switches.md#kv-folders) is on.
parameters:
  dry_run: Checks everything and lists the secrets, but changes nothing.
  expect: The number of secrets that the request must cover.
routes:
  - route: POST sys/grove/kv/copy
    summary: Copies a folder or a secret with its history.
    description: The copies keep the numbers and times of the versions, and name the caller as their
      writer. `delete_version_after` of the destination applies to them. Nothing is overwritten.
    permission: It needs the rights for single requests to each secret, and a dry run names a missing one.
    parameters:
      from: (required) The folder or the secret.
      to: (required) The new folder or name. It may be in another mount of the same KV version.
    data:
      +: kv_folder_report
    errors:
      400: The two paths overlap, the folder is too large for one step, or the destination keeps too few
        versions.
      404: There is no secret at `from`.
      409: One of the new names exists, or the number of secrets differs from `expect`.
      429: A budget or a rate limit has fewer requests left than there are secrets.
    example: {from: secret/shop/, to: secret/staging/shop/}

  - route: POST sys/grove/kv/move
    like: POST sys/grove/kv/copy
    summary: Moves a folder or renames a secret, with its history.
    description: Policies do not change, so those that name the old paths no longer cover the secrets.
    permission: It needs the rights for single requests to each secret, and a dry run names a missing one.
    example: {from: secret/shop/, to: secret/archive/shop/}

  - route: POST sys/grove/kv/delete
    summary: Removes a folder or a secret with all versions for good.
    permission: It needs the rights for single requests to each secret, and a dry run names a missing one.
    parameters:
      path: (required) The folder or the secret. To empty a whole mount, also send `expect`.
    data:
      +: kv_folder_report
    errors:
      404: There is no secret at `path`.
      409: The number of secrets differs from `expect`.
      429: A budget or a rate limit has fewer requests left than there are secrets.
    example: {path: secret/staging/, dry_run: true}

objects:
  - name: kv_folder_report
    summary: The secrets that a request has copied, moved or deleted.
    fields:
      dry_run: (boolean) Whether the request was a dry run.
      secrets: (integer) The number of secrets.
      versions: (integer; optional) The number of their versions. A deletion omits it unless the token may read the metadata of each secret.
      keys: (list of string; optional) In a dry run, the names, relative to the folder.
