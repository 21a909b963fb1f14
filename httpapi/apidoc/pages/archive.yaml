title: The archive and the standby
summary: Keep every write in S3 or a folder, follow it at a second site, and fail over to it.
intro: |
  The leader of a *primary* copies its log to the [archive](../archive.md) every second. A
  [standby](../standby.md) is a cluster that reads the archive and serves no client. It answers only
  the routes that operate a cluster, and only to a root token. These routes need cluster version 7.
routes:
  - route: POST sys/storage/raft/archive/config
    summary: Enables the archive, or changes its settings.
    description: Settings that are omitted stay as they are, but a location is always given as a whole.
      Every node tries a location before it is stored. A restore keeps the configuration.
    permission: Keys need a root token.
    parameters:
      retention: (default 168h) How long each moment stays restorable. If it is omitted, an archive that is enabled
        again keeps a longer retention that it had before.
      base_interval: (default 1h) The longest stretch of the log between two base snapshots.
      has_standby: Makes a node that starts, or had no leader for ten seconds, refuse clients until it
        has read in the archive that no standby was promoted. The primary sets it by itself when a standby follows.
        After `false`, it waits a minute before it does so again.
      stop_after: (default 0) Sets `has_standby`, and makes a node refuse clients when it could not read the
        archive for so long. It is at least ten seconds, and 0 means never.
      take_over: Begins a new timeline with the state of this cluster although the archive has writes of it that
        its log lacks, or a new archive if the configured one has disappeared. It needs a root token, and never
        replaces another cluster.
      seal_key_saved: Confirms that you keep the seal key. A cluster with neither unseal keys nor a seal needs it
        to begin an archive.
      force: Accepts a retention below an hour, and changes the location also if the former archive cannot be
        marked as abandoned. It also accepts `has_standby` and `stop_after` although a node cannot read the archive.
    example: {storage_type: local, path_prefix: /mnt/archive/grove, retention: 72h}
    errors:
      400: The store cannot be used, the archive belongs to another cluster, or this cluster is a standby.
        The location of an archive with `has_standby` cannot change, and that of one that cannot be marked
        as abandoned needs `force`. So does a setting that would stop a node that cannot read the archive.
      409: The location is stored, but the leader has not saved the first base yet.

  - route: GET sys/storage/raft/archive/config
    summary: Reads the location and the settings of the archive.
    data:
      storage_type: (string) Either `local` or `aws-s3`.
      path_prefix: (string) The folder.
      retention: (integer) In seconds.
      base_interval: (integer) In seconds.
      has_standby: (boolean) Whether the cluster expects a standby.
      stop_after: (integer) In seconds.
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
    errors:
      404: The cluster has no archive.

  - route: DELETE sys/storage/raft/archive/config
    summary: Stops writing or following the archive. Its objects stay.
    parameters:
      force: Goes on if the archive cannot be marked as abandoned. Also allows this on a standby, which then
        serves its own, outdated state.
    errors:
      400: The cluster is a primary with `has_standby`. Without `force`, also if it is a standby, or if the
        archive cannot be marked as abandoned.

  - route: GET sys/storage/raft/archive/status
    summary: Reports the role of the cluster, and how far its leader has written or read the archive.
    description: A standby also answers this route to other tokens than root tokens. Times have the format
      of RFC 3339, and are empty texts if they are unknown.
    data:
      cluster_id: (string) The ID of this cluster.
      enabled: (boolean) Whether the cluster has an archive.
      location: (string) Its `file://` or `s3://` URL.
      role: (string) One of `primary`, `demoting`, `standby`, and `replaced` for a standby that was the
        primary until another cluster was promoted.
      role_since: (string) The time at which the role began.
      successor: (string) On a former primary, the ID of the first cluster whose timeline marker it has seen.
      node: (string) The ID of the leader, which reports the following fields.
      timeline: (integer) The timeline of the last moment in the archive, or of the one that a standby has
        reached. It is 0 until the leader knows it.
      last_index: (integer) The log index of that moment.
      last_time: (string) Its time, which is that of the last write.
      lag_seconds: (number) The time since the archive last had the whole log, or a standby the whole archive.
      lag_entries: (integer) The number of log entries that the archive lacks.
      error: (string) The reason if the last attempt has failed.
      last_base_time: (string) On a primary, the time of the newest base snapshot.
      last_gap_time: (string) On a primary, the end of the last gap in the timeline.
      primary: (string) On a standby, the ID of the cluster whose log it replays.
      verified_index: (integer) On a standby, the last index at which its state hash equalled the primary's.
        It is 0 before the first comparison since the standby has read a base snapshot.
      demoted: (boolean) On a standby, whether the archive ends with the demotion of the primary.
      needs_rotation: (boolean) On a standby, whether a promotion needs a rotation of its seal key first.
      copies: (list of standby_copy) On a standby, the copy of the archive on each node.
      lacks: (site_settings) On a standby, the settings of the primary that it lacks.

  - route: GET sys/storage/raft/archive/timelines
    summary: Lists the moments that can be restored.
    data:
      spans: (list of archive_span) The spans, oldest first. Two spans of one timeline have a gap between them.
    errors:
      400: The cluster has no archive, or the archive cannot be read.

  - route: POST sys/storage/raft/archive/timelines
    summary: Lists the moments of any archive, such as that of a lost cluster.
    permission: A location or keys need a root token.
    example: {storage_type: local, path_prefix: /mnt/archive/grove}
    data:
      spans: (list of archive_span) As for `GET`.
    errors:
      400: There is no archive, or the keys do not open it.

  - route: POST sys/storage/raft/standby/demote
    summary: Stops this primary from serving, and makes it a standby once the archive has every write.
    description: The role is `demoting` until then, which usually takes a second. The primary cannot tell whether a
      standby is ready, so read the status of that site first, as `grove operator standby switchover` does.
    permission: It needs a root token.
    errors:
      400: The archive cannot be written now. The cluster goes on serving.

  - route: POST sys/storage/raft/standby/follow
    summary: Makes this cluster a standby, or gives a standby other keys or credentials.
    description: The cluster stops serving clients. It stores the seal keys of the archive, encrypted. The response
      waits for the first reading, and up to six seconds for the primary to learn of its standby. It warns of
      anything that a promotion would refuse.
    permission: It needs a root token.
    parameters:
      force: Goes on although this cluster has mounts, policies other than `default`, token roles, entities,
        groups, signing keys, or tokens other than root tokens. A promotion deletes them.
    example: {storage_type: local, path_prefix: /mnt/archive/grove, unseal_keys: [<unseal key>]}
    errors:
      400: There is no archive, the keys do not open its end, the given ones open nothing, or this cluster writes an archive.
        Also an archive that this cluster has left, and no other has continued, is refused.

  - route: POST sys/storage/raft/standby/revoke-roots
    summary: Revokes root tokens that only this site has, while it does not serve.
    description: Those are the tokens that were generated there, and all root tokens of a standby whose primary has
      other tokens. Their descendants end too. A warning counts the root tokens that another site may have, which stay.
    permission: It needs a root token.
    parameters:
      tokens: Either `others` for all of them except the token of the request, or `self` for only that one. It is required.
    example: {tokens: others}
    data:
      accessors: (list of string) The accessors of the revoked root tokens.
    errors:
      400: The cluster serves clients, or `self` names a token that another site may have.

  - route: POST sys/storage/raft/standby/promote
    summary: Makes this standby the primary.
    description: It fences the old primary with a timeline marker, reads the archive to the end, and replaces
      its own state. It first gives the old primary three seconds to find the marker, or a demoted one up to six
      to answer it.
      Afterwards only the tokens of the old primary work, and only the keys of this cluster open its writes. A former
      primary keeps its own state if that is newer than the archive.
    permission: It needs a root token.
    parameters:
      force: Uses the newest state that a node of the standby has if the archive is damaged or unreachable. If the marker
        fails, this cluster serves without the store and keeps trying, and the old primary serves until then.
    data:
      replaced_cluster_id: (string) The ID of the old primary.
      last: (archive_moment) The state that was taken over.
      complete: (boolean) Whether the old primary was demoted, and has confirmed that it has not served since.
      missing_seconds: (number) Otherwise, the time from that state to the end of the wait for the old
        primary. Writes that it has acknowledged in that time are lost.
      verified_index: (integer) As in the status.
      tokens: (integer) The number of live tokens.
      index: (integer) The log index of the promotion.
      lacks: (site_settings) The settings of the old primary that this cluster lacks.
    errors:
      400: The cluster is not a standby, the archive is damaged or unreachable, or this cluster needs other keys.
        The message says whether the old primary was stopped.
objects:
  - name: standby_copy
    summary: The end of the archive on the disk of one node.
    fields:
      node: (string) The ID of the node.
      reachable: (boolean) Whether the node has answered the leader.
      last: (object) The `timeline`, `index` and `time` of the copy's last moment. The timeline is 0 without a copy.
      lag_seconds: (number) The time since the copy last had the whole archive. After a restart without the store,
        it is the age of the last moment.
      error: (string) The reason if the last attempt to extend the copy from the store has failed.
  - name: site_settings
    summary: Settings of a primary that a promotion does not bring along, and whose names the other site does not have.
    fields:
      audit_devices: (list of string) The paths of audit devices.
      snapshot_schedules: (list of string) The names of schedules of automatic snapshots.
  - name: archive_span
    summary: A stretch of a timeline in which every moment can be restored.
    fields:
      cluster_id: (string) The ID of the cluster that wrote it.
      from: (archive_moment) Its first moment.
      to: (archive_moment) Its last moment.
  - name: archive_moment
    summary: The state after one log entry.
    fields:
      timeline: (integer) The number of the timeline, from 1.
      index: (integer) The log index.
      time: (time) The time of the entry.
