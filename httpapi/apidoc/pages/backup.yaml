title: Backups and encryption keys
summary: Save and restore snapshots, schedule them, and rotate the keys that encrypt stored secrets.
intro: |
  A *snapshot* is a file with the whole state of the cluster. A cluster with a
  [seal](../seal.md) encrypts the whole file. Without a seal, accessors, policies and metadata are
  readable, but no token is. In both cases, secrets are encrypted with *data keys*, and those with
  the *seal key*. Another cluster needs [one of the snapshot's keys](../backups.md#keys-that-open-a-snapshot).
parameters:
  name: (example daily) The name of the schedule.
routes:
  - route: GET sys/storage/raft/snapshot
    summary: Downloads a snapshot with every write that was acknowledged before the request.
    permission: A rule that names exactly this path needs no `sudo`, unless its policy was last
      written before the upgrade to release 0.4.0.
    content: [application/octet-stream]
    response: The body is the file. The header `X-Grove-Index` has its log index, and
      `X-Grove-Snapshot-Id` its name.

  - route: POST sys/storage/raft/snapshot
    summary: Replaces the state of the whole cluster by a snapshot of this cluster.
    description: |
      Data and configuration go back, and newer tokens are gone. Credentials that have ended since
      [stay ended](../backups.md#credentials-stay-ended), as far as the cluster knows them.
      The restore takes effect on all nodes at once, without a restart. The cluster keeps its
      locks, signing keys, lockouts, nodes, join tokens, autopilot settings, audit devices and
      snapshot schedules.
    body: file
    parameters:
      dry_run: Only reports what the restore would change.
      revive_credentials: Also brings back the tokens, uses, keys, passwords, users and secret IDs that have ended
        since the snapshot.
      take_over: States that the cluster which saved the snapshot has stopped for good. Otherwise the snapshot of
        another cluster makes this one a [copy](../backups.md#a-copy-of-another-cluster).
    data:
      +: restore_report
      credentials_ended: (integer; optional) The sum of the `changes` with the effect `ended`. It is missing if all ended
        credentials work again, and a warning then gives the reason.
    errors:
      400: The file is damaged or comes from another cluster. Nothing was changed.

  - route: POST sys/storage/raft/snapshot-rehearsal
    like: POST sys/storage/raft/snapshot
    summary: Restores a snapshot as a [rehearsal](../backups.md#rehearsing-a-restore).
    description: Until a takeover or the next restore, the cluster serves, but ends and rotates nothing that the snapshot
      names in other systems. It needs cluster version 10.
    parameters:
      take_over: It is refused, because a rehearsal does not take over.
      force: Allows the snapshot of another cluster, as `snapshot-force` does.
    errors:
      400: The file is damaged, or it comes from another cluster and `force` is missing. Nothing was changed.

  - route: POST sys/storage/raft/snapshot-force
    like: POST sys/storage/raft/snapshot
    summary: Restores a snapshot, even if another cluster saved it.
    description: The cluster needs the `seal` block of the other one, or must have been initialized
      with its seal key. Otherwise, send the snapshot's unseal keys to `sys/unseal`.
      An encrypted snapshot takes them through any node, waits for up to 24 hours, and the last key restores it. Afterwards, only the
      tokens of the snapshot work, and the cluster is a [copy](../backups.md#a-copy-of-another-cluster) until it
      takes over.
    errors:
      400: The file is damaged, or it comes from another cluster and this cluster has open leases,
        or the key service does not unwrap its seal key, or it is encrypted and nothing opens it.

  - route: POST sys/grove/take-over
    summary: Lets a [restored copy](../backups.md#a-copy-of-another-cluster) or a rehearsal replace its original.
    description: The cluster then ends the restored leases on time, rotates the static roles, sends notices and runs
      secrets plugins. If the original still runs, that locks out its applications. In any other cluster, the
      request changes nothing. It needs cluster version 11.

  - route: POST sys/storage/raft/snapshot-auto/config/{name}
    summary: Creates or replaces a schedule, by which the leader saves snapshots in S3 or on its own
      machine.
    description: The first snapshot is taken at once. Each file is verified before the oldest is
      deleted. Writing a schedule again accepts a folder that it does not recognize. The parameters that start with `aws_` apply only to `aws-s3`, which needs cluster
      version 5.
    parameters:
      interval: (required) The time between two snapshots.
      storage_type: (required) Either `local`, or `aws-s3` for S3 and compatible stores.
      path_prefix: The folder in the bucket, or for `local` the absolute path of a folder, which is
        required. Use a shared folder to keep the files of all leaders in one place.
      file_prefix: (default vault-snapshot) The start of the file names.
      retain: The number of files to keep. If it is omitted, a new schedule keeps
        [a week](../backups.md#scheduled-snapshots), and no schedule keeps fewer files than before. A boolean is refused, and so is a text such as `030` that could mean another number.
      local_max_space: (default 0) The number of bytes that the kept files may take. 0 means no
        limit. It applies only to `local`.
      aws_s3_bucket: The name of the bucket, which must exist. It is required for `aws-s3`.
      aws_s3_region: (default us-east-1) The region of the bucket.
      aws_access_key_id: The ID of an access key. Without it, the leader uses the AWS credentials of
        its environment, or the role of its pod, container or machine.
      aws_secret_access_key: (secret) The secret of that key, which is stored encrypted. If it is
        omitted, a schedule keeps its secret as long as the key ID and the endpoint stay the same.
      aws_session_token: (secret) The session token of temporary credentials.
      aws_s3_endpoint: The host and port, or the URL, of a store other than AWS.
      aws_s3_disable_tls: Uses plain HTTP for an endpoint without a scheme.
      aws_s3_ca_cert: The authorities of the endpoint in PEM format, instead of those of the system.
      aws_s3_force_path_style: Puts the bucket into the path instead of the host name. Most stores
        other than AWS get this form anyway.
      aws_s3_server_side_encryption: Asks S3 to encrypt the objects with its own key.
      aws_s3_enable_kms: Asks S3 to encrypt the objects with a key in KMS instead.
      aws_s3_kms_key: The ID or ARN of that key. By default, it is the key that AWS manages for S3.
    example: {interval: 24h, retain: 7, storage_type: local, path_prefix: /var/backups/grove}

  - route: GET sys/storage/raft/snapshot-auto/config/{name}
    summary: Reads a schedule.
    echo: true
    data:
      aws_s3_bucket: (string; optional) Only for `aws-s3`.
      aws_s3_region: (string; optional) Only for `aws-s3`.
      aws_access_key_id: (string; optional) Only for `aws-s3`.
      aws_s3_endpoint: (string; optional) Only for `aws-s3`.
      aws_s3_disable_tls: (boolean; optional) Only for `aws-s3`.
      aws_s3_ca_cert: (string; optional) Only for `aws-s3`.
      aws_s3_force_path_style: (boolean; optional) Only for `aws-s3`.
      aws_s3_server_side_encryption: (boolean; optional) Only for `aws-s3`.
      aws_s3_enable_kms: (boolean; optional) Only for `aws-s3`.
      aws_s3_kms_key: (string; optional) Only for `aws-s3`.

  - route: LIST sys/storage/raft/snapshot-auto/config
    summary: Lists the schedules.

  - route: DELETE sys/storage/raft/snapshot-auto/config/{name}
    summary: Deletes a schedule. Its files stay.

  - route: GET sys/storage/raft/snapshot-auto/status/{name}
    summary: Reports the last successful snapshot of a schedule, and its last attempt.
    description: Times have the format of RFC 3339. Times and URLs are empty texts before the first
      snapshot.
    data:
      consecutive_errors: (integer) The number of failures since the last success. A failure to delete old snapshots
        counts too.
      last_snapshot_error: (string) The reason if the last attempt has failed, and otherwise `folder_error`.
      folder_error: (string) It is empty unless the folder is gone or is another one. Snapshots go on meanwhile.
      last_snapshot_start: (string) The start of the last successful snapshot.
      last_snapshot_end: (string) Its end.
      last_snapshot_url: (string) Its file, as a `file://` or `s3://` URL.
      last_snapshot_node: (string) The ID of the node that has saved it.
      last_snapshot_index: (integer) Its log index.
      snapshot_start: (string) The start of the last attempt.
      snapshot_url: (string) The file of the last attempt.
      snapshot_node: (string) The ID of the node that made the attempt.
      next_snapshot_start: (string) The time of the next attempt.

  - route: POST sys/rotate
    summary: Adds a data key, which encrypts all secrets that are stored from now on.
    description: The older keys stay, so older data remains readable. The seal key does not change.

  - route: POST sys/rotate/keyring
    summary: Adds a data key. This is another path of `sys/rotate`.

  - route: POST sys/grove/rotate-seal-key
    summary: Replaces the seal key on all nodes, and adds a data key.
    description: Without a seal, new snapshots need the new key, so save it with `grove operator
      seal-key`.
    parameters:
      revoke_batch_tokens: Ends all present batch tokens, and the logins that wait for a passcode.
        Without it, the earlier data keys, which an old copy of a disk may reveal, can forge both.
    data:
      +: seal_status
    errors:
      400: A member is down, the leader's key service fails, or an upgrade is unfinished. Nothing
        was changed.
      409: The key is rotated, but the archive lacks the rotation.

  - route: POST sys/grove/rewrap-seal
    summary: Stores the keys of all nodes under the present key of their key service.
    description: It needs no restart, and works even if the service has lost the version of its key
      that the nodes have used. That version then stays a former seal.
    data:
      +: seal_status
    errors:
      400: The node has no key service, or an upgrade is unfinished. Nothing was changed.

  - route: GET sys/grove/seal
    summary: Describes the seal key, and how each node stores it.
    data:
      +: seal_status

  - route: GET sys/key-status
    summary: Describes the newest data key.
    data:
      term: (integer) The number of the key.
      install_time: (time) The time at which it was added.
      encryptions: (integer) It is always 0, because Grove does not count them.

  - route: POST sys/rotate/config
    summary: Changes when Grove adds a data key by itself.
    parameters:
      interval: (default 0) The time between two keys, at least 24 hours. 0 means never.
      enabled: (default true) With `false`, the interval has no effect.
      max_operations: (compat) It is stored, and has no effect.
    example: {interval: 720h}

  - route: GET sys/rotate/config
    summary: Reads when Grove adds a data key by itself.
    echo: true
    data:
      interval: (any) The duration as a text, such as `720h0m0s`, or the number 0.
objects:
  - name: restore_report
    summary: The effects of a restore. For a restore to a moment, the snapshot is the state at that moment.
    fields:
      awaits_keys: (boolean; optional) It is true if the snapshot is encrypted, and the restore waits for its unseal
        keys. The report then has no counts or lists.
      tokens: (integer; optional) The number of live tokens after the restore.
      tokens_returned: (integer; optional) The number of those that did not work before it.
      tokens_lost: (integer; optional) The number of tokens that the snapshot does not have.
      archive_pending: (boolean; optional) It is true if the archive has not received the restore within 30
        seconds. With `ignore_archive`, there is only a warning.
      secrets_readable: (boolean) Whether this cluster can decrypt the secrets of the snapshot. If not,
        a warning says what it needs.
      seal_key_id: (string; optional) The ID of the seal key that the snapshot needs.
      snapshot_cluster_id: (string) The ID of the cluster that saved the snapshot.
      snapshot_index: (integer) The log index at which it was saved.
      snapshot_time: (time) The time of its state.
      tokens_extended: (integer; optional) The number of tokens that regain spent uses or a longer
        lifetime.
      returned_tokens: (list of object; optional) Up to 1,000 of the tokens that work again, or
        10,000 in a dry run, with `accessor`, `parent`, `display_name`, `path`, `policies`, `meta`,
        `expire_time`, `num_uses` and `locked`. The topmost tokens of the returning trees come
        first, and revoking them revokes the others. The texts of a token are left out if they
        exceed 1 KiB.
      extended_tokens: (list of object; optional) The extended tokens, in the same form and number.
      changes: (list of object; optional) The effects on other objects, each with their `kind`,
        their `count`, up to 200 `names`, and the `effect`. That is `returns` for deleted objects,
        `reverts` for changed ones, `removed` for new ones, `kept` for those that stay as they are,
        `omitted` for those that do not come back, or `ended` for credentials that stay ended. The kind
        `batch_tokens_of_path` names revoked paths, and offboarded entities as `:owner/ID`, in place of their
        batch tokens. The kind `batch_tokens_of_filter` does the same for revocations by filter. The kinds
        `token`, `token_uses` and `token_key` name the accessors of tokens that have ended, have lost uses or
        lifetime, or have a new key. The kind `credentials_of_mount` names the login methods that return with the
        users and secret IDs of the snapshot.
      rehearsal: (boolean; optional) It is true if the restore begins a [rehearsal](../backups.md#rehearsing-a-restore).
      copy: (boolean; optional) It is true if the cluster is a [copy](../backups.md#a-copy-of-another-cluster) afterwards.
      dry_run: (boolean; optional) It is true for a dry run, which has none of the following fields.
      index: (integer; optional) The log index of the restore.
      state_hash: (string; optional) The hash of the restored state.
      store_epoch: (integer; optional) A number that grows with each restore.
  - name: seal_status
    summary: The seal key of a cluster, and its protection.
    fields:
      seal_key_id: (string) The ID of the seal key, which does not reveal the key.
      rotation_time: (time or null) The time of its last rotation.
      archive_pending: (boolean; optional) It is true while the archive may not open with the present key service
        or unseal keys.
      snapshot_seal: (string) The type of the seal under which snapshots carry the key. It is empty
        if they do not carry it.
      snapshot_unseal_threshold: (integer) The number of unseal keys that open a snapshot. It is 0 if the
        cluster has no unseal keys, or has those of a release before 0.6.0.
      protected: (boolean) Whether every member answers and has its keys encrypted by a seal.
      nodes: (list of node_seal) The members.
  - name: node_seal
    summary: The seal of one member.
    fields:
      node_id: (string) The ID of the node.
      reachable: (boolean) Whether it answers. If not, the other fields are empty.
      failure: (string) Why its last check of the key service has failed. It is empty otherwise.
      configured: (string) The type of its active `seal` block. It is empty without one.
      stored: (string) The type of the seal that encrypts its keys. It is empty if they are in clear.
      pending: (string) Why its keys are not stored as configured yet. It is empty if they are.
      former: (string) The types of the former seals that still open its keys, separated by commas.
      differs: (boolean) Whether its seal has another type or key than that of most members.
