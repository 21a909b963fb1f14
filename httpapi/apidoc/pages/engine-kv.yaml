title: KV secrets, version 1
types: [kv]
intro: |
  A mount of the type `kv` stores JSON objects under names of your choice, and keeps only the last
  value of each. The types `kv-v1` and `generic` mean the same. To turn the mount into
  [version 2](engine-kv-v2.md), tune it with the option `version=2`. Whole folders have [routes of
  their own](kv-folders.md).
parameters:
  path: (example team/db) The name of the secret, of up to 2,048 bytes. Slashes separate folders.
routes:
  - route: POST {path}
    summary: Creates or replaces a secret.
    description: The body is the value, of up to 2 MiB. Numbers keep all their digits.
    body: object
    errors:
      400: The body has no field.
    example: {username: shop, password: correct-horse}

  - route: GET {path}
    summary: Reads a secret.
    response: "`lease_duration` tells the client when to read again. It is the field `ttl` of the
      secret, or else the `default_lease_ttl` of the mount. No lease is issued, and nothing expires."
    data:
      "*": (any) The fields of the secret.
    errors:
      404: There is no such secret.

  - route: LIST {path}
    summary: Lists the secrets and folders in a folder.
    description: The names are sorted, and folders end in a slash.
    parameters:
      path: (example team) The folder. It is empty for the top of the mount.
      after: Lists only the names that sort after this one. Send the last name of a page to get the
        next page.
      limit: The largest number of names. By default, all are listed.
      recursive: Lists all secrets below the folder, and no folders. Secrets in folders that the
        token may not list are omitted, with a warning.
      scan: OpenBao's name for `recursive`. It also makes a GET a list.
    errors:
      404: There are no names to list.

  - route: DELETE {path}
    summary: Deletes a secret for good.
