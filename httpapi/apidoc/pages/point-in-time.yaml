title: Restores to a moment
summary: Restore the cluster or one thing from the archive, and run drills.
intro: |
  These routes replay the [archive](../archive.md) of the log; the [guide](../point-in-time.md) shows
  them at work. A request names its *moment* with one of `time`, `before` and `index`. It can take as
  long as the replay does, at most two hours, and a node serves one of them at a time. They need
  cluster version 7.
parameters:
  time: The moment, in the format of RFC 3339. It is that after the last log entry that is not later.
  before: The moment is just before the request with this ID, which is `request.id` in its audit record.
    The request itself is undone. It must be [destructive](../undo.md), or have written something while
    an audit device was enabled.
  index: The moment is just after the log entry with this index.
  timeline: The timeline of the moment. By default, it is the newest one that has the moment.
  dry_run: Only reports what would change.
  namespace: The path of the namespace that has the object. The fields `path` and `to` may continue it.
  allow_gaps: Goes on although the archive lacks some writes after the moment. Revocations and changes
    of credentials among them can then be undone unnoticed.
  revive_credentials: Confirms that logins work again. A login method and its roles need it.
  all_objects: Also reads and authenticates the objects of the archive that the restore does not need.
routes:
  - route: POST sys/storage/raft/archive/recover/secrets
    summary: Brings back a KV secret or a folder.
    description: Missing secrets return with their history, except for versions that were destroyed
      since. Secrets that were created later stay. A large folder or history returns in several steps.
    permission: It needs a root token.
    parameters:
      path: (required) The secret, or with a final slash the folder, as it was named at the moment.
      to: The secret or folder to which it is written. By default, it is `path`.
      overwrite: Writes the former value over a secret that has another one by now. In a mount of
        version 2, that adds a version.
    data:
      +: recovery
      recovered: (list of string) The secrets that were missing.
      overwritten: (list of string) The secrets that get their former value.
      skipped: (list of string) The secrets that keep another value, for lack of `overwrite`.
      unreadable: (list of string) The secrets whose value of the moment is destroyed or deleted, and stays so.
        A missing one is also in `recovered`.
      unchanged: (integer) The number of the other secrets of the moment.
    errors:
      400: The archive lacks the moment.
      404: There was no such secret at the moment.
    example: {path: shop/payments/, time: <time>}

  - route: POST sys/storage/raft/archive/recover/policy
    summary: Brings back a policy.
    permission: It needs a root token.
    parameters:
      name: (required) The name of the policy.
      overwrite: Replaces a policy that has changed since.
    data:
      +: recovered_object
      policy: (string) The text at the moment.
      replaced_policy: (string; optional) The present text, if it differs.
    errors:
      404: There was no such policy at the moment.
      409: The policy has changed since, and `overwrite` is not set.
    example: {name: shop, time: <time>}

  - route: POST sys/storage/raft/archive/recover/role
    summary: Brings back a token role, or a role of an enabled login method or secrets engine.
    description: An AppRole role returns with its role ID, and without its secret IDs. The static roles
      of databases cannot be recovered, because their passwords have changed.
    permission: It needs a root token.
    parameters:
      path: (required) The path at which the role is written, such as `auth/approle/role/web`.
      overwrite: Replaces a role that has changed since.
    data:
      +: recovered_object
    errors:
      404: This mount had no such role at the moment.
      409: The request lacks `overwrite` or `revive_credentials`, or another role has the role ID.
    example: {path: auth/token/roles/shop, time: <time>}

  - route: POST sys/storage/raft/archive/recover/mount
    summary: Enables a disabled mount again, with its settings, its content and its quotas.
    description: The later changes that [stay in effect after a restore](../backups.md#what-a-restore-keeps)
      do so here too. The tokens and leases of the mount stay revoked.
    permission: It needs a root token.
    parameters:
      path: (required) The path of the mount at the moment, such as `shop/` or `auth/userpass/`.
      to: Its new path. By default, it is `path`.
      skip_groups: Goes on without the external groups that were deleted, unlinked or linked elsewhere since.
        Their deny rules and MFA enforcements then do not apply to the logins at this mount.
    data:
      +: recovered_object
      type: (string) The type of the mount.
      accessor: (string) Its accessor, which is the former one.
      secrets: (integer) The number of its KV secrets.
      certificates: (integer) The number of its valid certificates.
      group_aliases: (integer) The number of external groups that get their alias back.
      entries: (map of integer) The number of its other stored entries by kind, such as `user`.
      reverted: (list of string) The roles and settings that were edited after the moment, and lose those edits.
    errors:
      400: The mount needs [several steps](../recover.md#large-things), and the cluster version is below 8.
      404: There was no such mount at the moment.
      409: The mount is still enabled, its path is taken, or the request lacks `revive_credentials` or
        `skip_groups`.
      503: Its leases are still being revoked.
    example: {path: former/, time: <time>}

  - route: POST sys/storage/raft/archive/drill
    summary: Restores the archive into a temporary replica in the memory of the node, and verifies it.
    description: Without a moment, it restores the end of the archive, compares it with the state of
      the cluster, and records the result. A drill that fails has the status 200, too.
    permission: A location or keys need a root token.
    data:
      +: drill
    example: {}

  - route: POST sys/storage/raft/archive/drill-schedule
    summary: Lets the leader run drills.
    parameters:
      interval: (required) The time from the end of a drill to the next one. A failed drill is repeated
        within 15 minutes.
    example: {interval: 24h}

  - route: GET sys/storage/raft/archive/drill
    summary: Reports the schedule of the drills, and their last results.
    data:
      interval: (seconds) It is 0 without a schedule.
      all_objects: (boolean) As in the schedule.
      next_drill: (string) The time of the next drill, or an empty text.
      consecutive_errors: (integer) The number of failures since the last success.
      last_drill: (drill or null) The last attempt.
      last_good_drill: (drill or null) The last success.

  - route: DELETE sys/storage/raft/archive/drill-schedule
    summary: Ends the scheduled drills.

  - route: POST sys/storage/raft/archive/restore
    summary: Restores the whole cluster to a moment, and begins a new timeline.
    description: |
      Everything that was created after the moment is gone, and later revocations, rotations, disables,
      changed credentials and spent uses [stay in effect](../backups.md#what-a-restore-keeps). A new
      cluster names the location of the archive and its keys.
    permission: It needs a root token, except for a dry run without a location and keys.
    parameters:
      end: The moment is the end of the archive, or of `timeline`.
      undo: The later changes to undo. Each is named by its `name`, by the ID of its request,
        or by the accessor of the token that made it.
      force: Allows the archive of another cluster.
      take_over: States that the cluster of the archive has stopped for good. Otherwise the archive of another cluster
        makes this one a [copy](../backups.md#a-copy-of-another-cluster).
      rehearsal: Begins a [rehearsal](../backups.md#rehearsing-a-restore). It needs cluster version 10.
      revert_rules: Accepts that the restore undoes the edits in `reverted_rules`.
      list_from: The name of the change with which `later_changes` begins. Only a dry run takes it.
      hold_again: Accepts that changes return which an earlier restore has undone.
      keep_unlisted: Accepts that the changes which `later_unlisted` counts stay in effect.
    data:
      +: restore_report
      later_changes: (list of later_change) The changes after the moment that take access away. Of each kind, it has the
        first 1,000 that stay in effect, and up to 1,000 more that are undone or end several tokens.
      later_kept: (integer) The number of such changes that stay in effect.
      later_undone: (integer) The number of those that are undone.
      later_next: (string) The `list_from` that continues the list, or an empty text at its end.
      later_unlisted: (integer) The number of changes from `list_from` on that stay in effect and do not fit into the list,
        except for revocations.
      later_held_again: (list of string) The names of the first 1,000 changes that apply although an earlier restore
        has undone them by name, except for revocations and uses.
      needs_hold_again: (boolean) Whether there are such changes, or others may return that an earlier restore has dropped.
      needs: (list of string; optional) In a dry run, the fields that the restore needs among `force`, `allow_gaps`,
        `hold_again`, `keep_unlisted` and `revert_rules`, whether the request has them or not.
      later_uses: (integer) The number of requests whose uses stay spent. They are not listed.
      reverted_rules: (list of object) The later edits that the restore undoes, although they may have
        taken access away. They have the form of `changes`.
      tokens_returned_since_end: (integer; optional) On a cluster with other tokens, the number of tokens that
        are dead at the end of the archive and work again.
    errors:
      400: The archive lacks the moment or some later writes, one of its objects is damaged, no key
        opens it, `undo` has an unknown name,
        or the request lacks fields of `needs`, all of which the message names.
        Nothing was changed.
    example: {time: <time>, dry_run: true}
objects:
  - name: later_change
    summary: A command after the moment of a restore.
    fields:
      name: (string) The name by which `undo` takes it.
      time: (time) The time of its log entry.
      kind: (string) One of `revocation`, `rotation`, `disable`, `deletion`, `removal`, `enforcement`,
        `change`, `destruction` and `use`.
      target: (string) The token, prefix, filter, entity, mount, stored entry or secret that it concerns.
      tokens: (integer) The number of tokens of the moment that it ends, with their descendants.
      request_id: (string) The ID of its request, if that was audited.
      caller: (string) The accessor of the service token that made it.
      undone: (boolean) Whether the restore undoes it.
  - name: recovery
    summary: The moment of a recovery.
    fields:
      dry_run: (boolean) Whether nothing was changed.
      time: (time) The time of the last log entry at the moment.
      index: (integer) The index of that entry.
  - name: recovered_object
    summary: A recovered policy, role or mount.
    fields:
      +: recovery
      path: (string) The path of the object.
      effect: (string) It is `returns` for a deleted object, `reverts` for a changed one, or `unchanged`.
  - name: drill
    summary: The result of a drill.
    fields:
      ok: (boolean) Whether the restore and all checks have succeeded.
      error: (string) The reason if not.
      node: (string) The ID of the node that ran it.
      start: (time) Its start.
      restore_seconds: (number) The time for reading and replaying the archive.
      total_seconds: (number) That time with the checks.
      time: (string) The time of the restored moment, or an empty text if it was not reached.
      timeline: (integer) Its timeline.
      index: (integer) Its log index.
      state_hash: (string) The hash of the restored state, as `sys/grove/check` computes it.
      hash_compared_at: (integer) The last index at which the hash was known to be that of the cluster, or 0.
      tokens: (integer) The number of live tokens.
      secrets_decrypted: (integer) The number of KV values that were decrypted.
      objects_verified: (integer) The number of objects that `all_objects` has authenticated.
