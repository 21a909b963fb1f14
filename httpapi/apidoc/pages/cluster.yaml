title: The cluster
summary: Initialize a cluster, add and remove nodes, compare their states, set the memory budget,
  and replace a lost root token.
intro: |
  The nodes of a cluster agree on every write by the Raft protocol. One of them, the *leader*,
  orders the writes, and a write is committed when a majority of the *voters* has stored it. A
  *non-voter* serves requests too, but does not count for the majority. *Autopilot* is the part of
  the leader that gives new nodes their vote and can remove dead ones.
routes:
  - route: POST sys/init
    summary: Creates a new cluster on this node, and returns its first root token.
    description: Send it once, to one node. The other nodes then join that node. Until then, anyone
      who reaches the API can initialize it. The node refuses if one of its `retry_join` addresses has a
      cluster or is creating one.
    parameters:
      secret_shares: The number of [unseal keys](../cluster.md#unseal-keys), at most 255. Without
        it, the cluster has none. A node with no `seal` block or with the seal `shamir` needs it, and is
        sealed afterwards.
      secret_threshold: The number of keys that admit a node. The default is a majority.
      stored_shares: (compat) It has no effect.
      recovery_shares: On a node with a key service, it replaces `secret_shares`. Otherwise it has no effect.
      recovery_threshold: The threshold of `recovery_shares`.
      recovery_pgp_keys: On a node with a key service, one PGP public key for each of `recovery_shares`.
      pgp_keys: One [PGP public key](../pgp.md#the-api) for each of `secret_shares`, which encrypts that share.
      root_token_pgp_key: A PGP public key that encrypts `root_token`.
    plain:
      root_token: (string) A token that may do everything and never expires. Grove cannot show it
        again.
      keys: (list of string) The unseal keys, in hexadecimal. With a key service, the list is empty.
      keys_base64: (list of string) The same keys in base64.
      recovery_keys: (list of string; optional) The keys of a node with a key service, in hexadecimal.
      recovery_keys_base64: (list of string; optional) The same keys in base64.
      note: (string; optional) It says what the keys are for.
      sealed_by_keys: (boolean; optional) It is true if the keys are the seal.
      warnings: (list of string; optional) It is present if the cluster was created without the
        requested keys.
    errors:
      400: A PGP key is unusable, the node is already initialized, or its `retry_join` names a member of a cluster.
        A node without a `seal` block also refuses a request without `secret_shares`, and any request if it has a cluster key.

  - route: GET sys/init
    summary: Tells whether this node is part of a cluster.
    plain:
      initialized: (boolean) Whether the node was initialized, has joined a cluster, or waits for the
        unseal keys of one.

  - route: POST sys/grove/unseal-keys
    summary: Creates or replaces the unseal keys, which admit nodes and open snapshots.
    description: Earlier keys stop admitting nodes, and open only earlier snapshots. Members are not affected.
      The new keys only admit nodes, unless the caller is a root token without inline rules or other limits.
    parameters:
      secret_shares: (required) The number of keys, at most 255.
      secret_threshold: The number of keys that admit a node. The default is a majority.
      pgp_keys: One [PGP public key](../pgp.md#the-api) for each share, which encrypts it.
      lost_keys: Confirms that keys which are the seal are to be replaced without the present ones.
      discard_unfinished: Confirms that nobody has received the new keys of an interrupted rekey.
    data:
      sealed_by_keys: (boolean; optional) It is true if the keys are the seal.
      keys: (list of string) The keys, in hexadecimal. Grove cannot show them again.
      keys_base64: (list of string) The same keys in base64.
      pgp_fingerprints: (list of string; optional) The fingerprints of `pgp_keys`.
      n: (integer) The number of keys.
      t: (integer) The threshold.
      note: (string) It says what the keys are for.
    errors:
      400: A number is out of range, an upgrade is unfinished, or `lost_keys` or `discard_unfinished` is needed.
      403: The keys are the seal, and the caller is not a root token.
      409: The `Idempotency-Key` is that of a completed request, whose keys are not stored.
    example: {secret_shares: 3, secret_threshold: 2}

  - route: POST sys/unseal
    summary: Gives one unseal key to a node that is sealed or waits to join.
    description: A [sealed node](../unseal-keys.md) starts with the last required key. A new node must have found its cluster through `retry_join` or
      `sys/storage/raft/join`. It joins with the last required key. On a member, the keys
      [open a restored snapshot](../backups.md#restoring-on-a-new-cluster) that the cluster cannot
      decrypt. If that snapshot is encrypted, the last key restores it. Without such a snapshot, the request succeeds and changes nothing. The response is that of `sys/seal-status`.
    parameters:
      key: One unseal key, in hexadecimal or base64. It is required without `reset`.
      reset: Discards the keys that the node has received.
      migrate: Makes the keys the seal of a running member that has no active `seal` block, or the seal `shamir`.
      confirm_peers: The SHA-256 of `raft/peers.json` in hexadecimal. A sealed node that has this file needs it with each key.
    plain:
      sealed: (boolean) It is true until the node has started or joined.
      t: (integer) The number of keys that the node needs.
      progress: (integer) The number of keys that the node has received.
      "*": (any) The other fields of `sys/seal-status`.
    errors:
      400: The key is malformed or is not one of the cluster, or the node has found no cluster.
      429: The client's address has sent more than ten wrong keys, and more than one a second.
      503: The cluster is not reachable, or has not accepted the keys. The node's log has the reason.
    example: {key: <unseal key>}

  - route: DELETE sys/grove/unseal-keys
    summary: Ends the unseal keys without creating new ones.
    errors:
      400: The keys are the seal of a node.

  - route: POST sys/grove/join-token
    summary: Creates a join token, which admits one new node to the cluster.
    parameters:
      ttl: (default 1h) The time within which the node must join, at most 24 hours.
    data:
      join_token: (string) The join token. Grove cannot show it again.
      ttl: (seconds) Its lifetime.
      expire_time: (time) The time at which it expires.
    example: {ttl: 10m}

  - route: POST sys/storage/raft/join
    summary: Makes this node join a cluster.
    description: Send it to the new node. The response arrives when the leader has added the node,
      which gets its vote once it has caught up. A node with `retry_join` in its configuration needs
      no such request.
    permission: The cluster admits the node only with a join token, the cluster key, the same seal,
      or unseal keys that the node receives afterwards.
    parameters:
      leader_api_addr: (required) The API address of any member of the cluster.
      join_token: The join token, unless the node is admitted in another way.
      non_voter: Makes the node a permanent non-voter.
      leader_ca_cert: The certificate authority of that member's listener, in PEM format.
      leader_client_cert: A client certificate for that listener, in PEM format.
      leader_client_key: The key of the client certificate, in PEM format.
      leader_tls_servername: The name in the listener's certificate, if it differs from the host of
        the address.
      retry: If the cluster is not reachable, the node keeps trying until it joins or restarts.
      auto_join: (compat) It has no effect.
      auto_join_scheme: (compat) It has no effect.
      auto_join_port: (compat) It has no effect.
    plain:
      joined: (boolean) It is true if the node is a member or waits for unseal keys, and false if it
        keeps trying because of `retry`.
      warnings: (list of string; optional) It is present if the node waits for unseal keys, or was in a
        cluster already.
    errors:
      400: The node is the only member of its own cluster, or was removed from one.
      503: No cluster was found at the address, or it did not admit the node. Only the node's log
        has the reason, because the caller is not authenticated.
    example: {leader_api_addr: "https://grove1.example.com:8200", leader_ca_cert: <CA of the listener>, join_token: <join token>}

  - route: GET sys/grove/cluster
    summary: Names the cluster and the addresses of its leader. A joining node reads it.
    plain:
      initialized: (boolean) Whether this node is part of a cluster.
      node_id: (string) The ID of this node.
      cluster_id: (string) The ID of the cluster.
      cluster_name: (string) The name of the cluster.
      grove_version: (string) The release of Grove that this node runs.
      cluster_version: (integer) The version of the replicated behavior that is in force. It rises
        when all members support a newer one.
      max_cluster_version: (integer) The newest cluster version that this node supports.
      seal: (string) The type of the seal that encrypts this node's keys. It is empty without one.
      seal_pending: (string) Why that is not the configured seal. It is empty otherwise.
      seal_failure: (string) Why the last check of the key service has failed. It is empty otherwise.
      role: (string) It is `primary` unless the cluster is a [standby](../standby.md).
      copy: (boolean; optional) It is true if the cluster is a [restored copy](../backups.md#a-copy-of-another-cluster)
        and no rehearsal.
      rehearsal: (boolean; optional) It is true if the cluster is a [rehearsal](../backups.md#rehearsing-a-restore).
      memory_level: (string) The `level` of the [memory budget](#memory).
      cluster_address: (string) The address at which other nodes reach this one.
      leader_id: (string) The ID of the leader, or an empty text if there is none.
      leader_api_address: (string) The API address of the leader.
      leader_cluster_address: (string) The address at which other nodes reach the leader.
      voters: (list of string) The sorted IDs of the voters, as far as this node knows them.
      non_voters: (list of string) The sorted IDs of the other members.
      redundancy_zone: (string; optional) The [zone](../cluster.md#redundancy-zones) of this member, if it has one.
      unhealthy_cause: (string; optional) The [cause](../health.md#causes) that keeps the node from
        serving. A healthy node does not have it.
      unhealthy_reason: (string; optional) An explanation of that cause.
      unused: (boolean; optional) True if the cluster has one member, and is still
        [new and empty](../troubleshooting.md#there-are-two-clusters).
      init_claim: (string; optional) A random text while `sys/init` runs on this node. Of several nodes
        that name each other in `retry_join`, only one creates the cluster.
      initialize_candidate: (string; optional) The name of this node in the election of the one that
        runs the `initialize` blocks. Only a node with such blocks and without a cluster has it.
      initialize_vote: (string; optional) The name that this node votes for, or an empty text.
    errors:
      503: The node is sealed. Beside `errors`, the body has `initialized`.

  - route: GET sys/storage/raft/configuration
    summary: Lists the members of the cluster, and tells which of them vote.
    description: Without a majority, the node answers within two seconds with what it knows, and
      adds a warning.
    data:
      config: (object) An `index` for Vault's clients, and the `servers`, each with `node_id`,
        `address`, `leader`, `voter`, `protocol_version` and the `version` of its release.

  - route: POST sys/storage/raft/autopilot/configuration
    summary: Changes the rules by which the leader judges, promotes and removes nodes.
    parameters:
      last_contact_threshold: (default 10s) The silence after which a node is unhealthy, and after
        which a voter hands its vote to a node that is due for promotion.
      max_trailing_logs: (default 1000) The number of log entries by which a healthy node may be
        behind.
      server_stabilization_time: (default 10s) The time for which a new node must be healthy before
        it gets its vote.
      cleanup_dead_servers: Removes dead nodes automatically. It needs a `min_quorum` of at least 3.
      dead_server_last_contact_threshold: (default 24h) The silence after which a node is dead, at
        least one minute.
      min_quorum: (default 0) The number of voters below which no dead node is removed.
      disable_upgrade_migration: (compat) The value `true` is refused.
    example: {cleanup_dead_servers: true, min_quorum: 3, server_stabilization_time: 1s}

  - route: GET sys/storage/raft/autopilot/configuration
    summary: Reads the rules of autopilot.
    echo: true
    omit: [dr_operation_token]
    data:
      last_contact_threshold: (string) The duration as a text, such as `10s`.
      server_stabilization_time: (string) The duration as a text.
      dead_server_last_contact_threshold: (string) The duration as a text.

  - route: GET sys/storage/raft/autopilot/state
    summary: Returns the leader's view of the health of all members.
    data:
      healthy: (boolean) Whether all members are healthy.
      failure_tolerance: (integer) The number of healthy voters beyond a majority.
      optimistic_failure_tolerance: (integer) That number plus the healthy spares. So many members may
        fail one after the other, if a spare takes each vote in between.
      redundancy_zones: (map of redundancy_zone; optional) The [zones](../cluster.md#redundancy-zones), by
        name. A cluster without zones does not have it.
      critical_zones: (list of string; optional) The zones whose loss would end the quorum now. A
        cluster without zones does not have it.
      cleaned_up: (list of string; optional) The IDs of the nodes that were removed as dead, and may
        [return](../cluster.md#dead-nodes-and-autopilot).
      leader: (string) The ID of the leader.
      cluster_version: (integer) The version of the replicated behavior that is in force.
      voters: (list of string) The IDs of the voters.
      non_voters: (list of string) The IDs of the other members.
      servers: (map of server) The members, by ID.

  - route: GET sys/grove/memory
    summary: Reports the memory budget of the state, and what uses it.
    description: Every node keeps the whole state in memory, so the cluster has one budget. When it
      is used up, new tokens and data get a 503, while lookups, renewals and revocations go on.
    data:
      +: memory
      areas: (map of integer) The used bytes by area of the state.
      automatic_bytes: (integer) The budget that follows from the memory of the smallest voter.
      smallest_voter: (string) The ID of that voter.
      configured_bytes: (integer) The budget that an operator has set, or 0.

  - route: POST sys/grove/memory
    summary: Sets the memory budget, or returns to the automatic one.
    description: A warning tells if the budget is too large for the smallest voter, or is already
      used up.
    parameters:
      budget: (required) A size of at least 1 MiB, such as `512MiB` or `2GiB`, or `auto`.
    example: {budget: 16MiB}

  - route: POST sys/grove/check
    summary: Compares the states of all nodes at one log index, and verifies the invariants of each.
    description: The status is 200 even if the check finds a problem, so look at `ok`.
    data:
      +: state_check

  - route: GET sys/grove/check
    summary: Returns the result of the leader's last comparison of the states.
    description: The leader compares them every `state_check_interval`.
    data:
      +: state_check

  - route: POST sys/step-down
    summary: Makes the leader hand over to another voter.
    description: Any node accepts the request. The response arrives when another node leads, or has
      the reason why none can.

  - route: POST sys/storage/raft/demote
    summary: Makes a node a non-voter.
    description: The node keeps replicating and serving requests. It stays a non-voter until it is
      promoted or removed, whatever its configuration says. The leader is refused, and so is a voter
      without which no majority would answer or fewer than `min_quorum` voters would remain.
    parameters:
      server_id: (required) The ID of the node.
    example: {server_id: grove2}

  - route: POST sys/storage/raft/promote
    summary: Lets a non-voter become a voter.
    description: The autopilot gives the node its vote after the response, as soon as the node is
      healthy and has caught up. This overrides `non_voter` in the node's configuration. The request
      is refused if no majority of the resulting voters answers. A node with a
      [redundancy zone](../cluster.md#redundancy-zones) becomes a spare, and the request is refused for
      a spare that was never demoted.
    parameters:
      server_id: (required) The ID of the node.
    example: {server_id: grove2}

  - route: POST sys/storage/raft/remove-peer
    summary: Removes a node from the cluster.
    description: The node can return only with a new data directory. That also holds for a node that was
      cleaned up as dead before. If it is no longer trusted,
      rotate the authority afterwards.
    parameters:
      server_id: (required) The ID of the node.
    errors:
      400: The node is unknown or the last voter, or no majority of the remaining voters answers.
        Nothing has changed, and the error names the silent voters.
    example: {server_id: grove2}

  - route: POST sys/grove/rotate-ca
    summary: Starts to replace the certificate authority that secures the links between the nodes.
    description: All certificates of the nodes and the gossip key are replaced too, while the
      cluster serves. A node that is down delays the rotation. The certificates of the API listeners
      are not affected.
    data:
      +: link_authorities

  - route: GET sys/grove/rotate-ca
    summary: Describes the authority of the links, and the progress of its rotation.
    data:
      +: link_authorities

  - route: POST sys/generate-root/attempt
    summary: Starts the generation of a root token, for the holders of unseal keys, or an operator
      who has access to this node's disk.
    description: The node writes a key to the file `generate-root.key` in its data directory,
      encrypted if it has a seal. That key is valid at this node for ten minutes. If the cluster has
      unseal keys, the attempt lasts 24 hours, and [every node](../unseal-keys.md#attempts-in-a-cluster)
      continues it. `grove operator generate-root` performs all steps.
    parameters:
      otp: A one-time pad of `otp_length` characters, with which the token is encoded. By default,
        Grove generates one and returns it once.
      ttl: The lifetime of the root token, at most 24 hours. The shortest of all steps applies.
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.
      pgp_key: A [PGP public key](../pgp.md#the-api) that encrypts the token, in place of `otp`.
    plain:
      +: root_generation
    errors:
      400: An attempt is already under way, or the PGP key is unusable.

  - route: GET sys/generate-root/attempt
    summary: Tells whether the generation of a root token is under way.
    parameters:
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.
    plain:
      +: root_generation
    errors:
      403: The attempt was begun with a token, and the request has none for `sys/generate-root-token`.

  - route: DELETE sys/generate-root/attempt
    summary: Cancels the generation of a root token, which also ends the key in its file.
    parameters:
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.
    errors:
      403: The attempt was begun with a token, and the request has none for `sys/generate-root-token`.

  - route: POST sys/generate-root/update
    summary: Takes one key, and returns the encoded root token with the last required one.
    description: The token cannot be renewed.
    permission: The caller presents an unseal key, or the content of the key file.
    parameters:
      nonce: (required) The `nonce` of the attempt.
      key: (required) One unseal key, or the content of `generate-root.key`, which suffices alone.
      ttl: The lifetime of the root token, at most 24 hours. The shortest of all steps applies. Without
        any, a token from the key file lasts an hour, and one from unseal keys never expires.
    plain:
      +: root_generation
    errors:
      400: No attempt is under way, or the nonce or the key is wrong. A wrong key does not end the
        attempt.
    example: {nonce: <nonce>, key: <content of generate-root.key>}
objects:
  - name: redundancy_zone
    summary: The members of a zone.
    fields:
      servers: (list of string) The IDs of its members.
      voters: (list of string) The IDs of its voters.
      failure_tolerance: (integer) The number of its healthy voters and spares beyond the first.

  - name: server
    summary: The health of a member.
    fields:
      id: (string) The ID of the node.
      name: (string) The same ID.
      address: (string) The address at which other nodes reach it.
      status: (string) Its present part, which is `leader`, `voter` or `non-voter`.
      node_type: (string) Whether it is meant to be a `voter` or a `non-voter`. With a zone, a voter is a
        `zone-voter`, each further one of its zone a `zone-extra-voter`, and a spare a `zone-standby`.
      redundancy_zone: (string; optional) Its zone, if it has one.
      round_trip: (string; optional) The time in which it answers the leader, such as `1.2ms`. The leader
        and a silent node do not have it.
      node_status: (string) Whether the other nodes consider it `alive`.
      healthy: (boolean) Whether it is in contact, has caught up, and reports that it can serve.
      unhealthy_cause: (string; optional) The [cause](../health.md#causes) that keeps the node from
        serving. A healthy node does not have it.
      unhealthy_reason: (string; optional) An explanation of that cause.
      common_outage: (boolean; optional) It is true if this node reaches a majority in which no voter can serve.
      stable_since: (time) The time at which it last caught up, fell behind or lost contact.
      last_contact: (string) The time since its last contact with the leader, such as `12ms`.
      last_term: (integer) Its Raft term.
      last_index: (integer) The last log index of the leader, less the lag of the node.
      version: (string) The release of Grove that it runs.
      max_cluster_version: (integer or null) The newest cluster version that it supports, if that is
        known.
  - name: memory
    summary: The memory budget and its use.
    fields:
      budget_bytes: (integer) The budget in force, or 0 if there is none.
      used_bytes: (integer) The memory that counts against it.
      used_percent: (integer) The used share.
      level: (string) It is `ok`, `low` from 80 percent on, or `full`.
      warning: (string) The remedy if the level is not `ok`, and otherwise an empty text.
  - name: state_check
    summary: The result of comparing the states of all nodes.
    fields:
      ok: (boolean) Whether all nodes have the same sound state.
      index: (integer) The log index at which they were compared.
      state_hash: (string) The hash of the majority's state.
      nodes: (list of object) For each node, its `node_id`, `index`, `state_hash`, `error`, and
        `state`. That is `ok`, `mismatch` for another hash, `broken` for a violated invariant,
        `unreachable`, or `unknown` if no majority agrees.
  - name: link_authorities
    summary: The certificate authorities of the links between the nodes.
    fields:
      rotating: (boolean) Whether a rotation is under way.
      version: (integer) A number that grows with each step of a rotation.
      authorities: (list of object) The trusted authorities, each with its `fingerprint`, its
        `expire_time`, and whether it `signs` new certificates.
      waiting_for: (list of string) The IDs of the nodes that have not completed the current step.
      failures: (object; optional) For each of those nodes that cannot store its new credentials, the reason.
  - name: root_generation
    summary: The state of an attempt to generate a root token.
    fields:
      started: (boolean) Whether an attempt is under way.
      nonce: (string) The ID of the attempt.
      otp: (string) The one-time pad, only in the response that generated it.
      otp_length: (integer) The length that a one-time pad must have.
      complete: (boolean) Whether the token was generated.
      encoded_token: (string) The root token, combined with the one-time pad by XOR, in base64
        without padding. With `pgp_key`, it is a PGP message in base64.
      encoded_root_token: (string) The same value.
      progress: (integer) The number of keys that were accepted.
      required: (integer) The threshold of the unseal keys, or 1 without any.
      pgp_fingerprint: (string) The fingerprint of `pgp_key`, or empty.
