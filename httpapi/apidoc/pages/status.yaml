title: Health and monitoring
summary: Ask a node about its health, its leader, its metrics and its profiles.
intro: |
  These routes describe the node that receives the request. Health, leader, members, metrics and
  profiles are answered even while the cluster has no majority. Several fields exist only because
  Vault's clients expect them, and are constant.
routes:
  - route: GET sys/health
    summary: Tells a load balancer whether this node can serve requests.
    description: Every healthy node answers 200, because every node serves reads and writes. The
      request is never queued or audited. A query parameter can replace a status by any other from
      100 to 999.
    parameters:
      activecode: (direct; type integer; default 200) The status of a healthy node.
      haunhealthycode: (direct; type integer; default 474) The status of a member that cannot serve.
      outagecode: (direct; type integer) The status of such a member if it reaches a majority in
        which no voter can serve. Without it, `haunhealthycode` applies.
      neededcode: (direct; type integer) The status of such a member if the voters that serve would
        lose their quorum without it. Without the parameter, `haunhealthycode` applies.
      nonvotercode: (direct; type integer) The status of a healthy non-voter while its cluster has
        fewer than three voters. Without the parameter, it has that of any healthy node.
      uninitcode: (direct; type integer; default 501) The status of a node that is not part of a
        cluster yet.
      removedcode: (direct; type integer; default 530) The status of a node that was removed from
        its cluster.
      sealedcode: (direct; type integer; default 503) The status of a node that waits for its key
        service or for unseal keys.
      standbycode: (direct; type integer; compat) It has no effect.
      performancestandbycode: (direct; type integer; compat) It has no effect.
      drsecondarycode: (direct; type integer; default 472) The status of a healthy node of a
        [standby](../standby.md).
      standbyok: (direct; type boolean; compat) It has no effect.
      perfstandbyok: (direct; type boolean; compat) It has no effect.
    any_status: true
    response: The body is the same for every status.
    plain:
      +: node_identity
      standby: (boolean) It is true until the node is initialized.
      unhealthy_cause: (string; optional) The [cause](../health.md#causes) that keeps the node from
        serving. A healthy node does not have it.
      unhealthy_reason: (string; optional) An explanation of that cause.
      server_time_utc: (integer) The time of the node, in seconds since 1970.
      clock_skew_ms: (integer) The difference between its clock and those of a majority of the
        voters.
      clock_warning: (string; optional) The [clocks](../cluster.md#clocks) that are wrong, and what
        follows from them. The node serves nevertheless.
      lookup_warning: (string; optional) The [host names of members](../cluster.md#host-names) whose
        lookups fail or are slow. The node serves nevertheless.
      clock_offset_ms: (integer; optional) How far cluster time is ahead of the clocks, after they
        were set back. It needs no action.
      performance_standby: (boolean) It is always false.
      enterprise: (boolean) It is always false.
      replication_performance_mode: (string) It is always `disabled`.
      replication_dr_mode: (string) It is `secondary` on a standby, and otherwise `disabled`.
      replication_primary_canary_age_ms: (integer) It is always 0.
      echo_duration_ms: (integer) It is always 0.
    errors:
      472: The cluster is a standby.
      474: The node cannot serve now. `unhealthy_cause` says why.
      501: The node is not initialized and has not joined a cluster.
      503: The node is sealed. It waits for its key service or for unseal keys.
      530: The node was removed from its cluster.

  - route: HEAD sys/health
    summary: Answers with the status of `GET`, without a body. It takes the same parameters.
    any_status: true
    response: There is no body.
    plain: {}

  - route: GET sys/seal-status
    summary: Describes the node in the form that `vault status` expects.
    description: A node without a [seal](../seal.md) starts by itself. A node with one is sealed
      until its key service answers, or until it has enough unseal keys.
    plain:
      +: node_identity
      storage_type: (string) It is always `raft`.
      type: (string) The type of the node's seal, or `shamir` if it has none.
      t: (integer) The number of [unseal keys](../cluster.md#unseal-keys) that a node needs, or 1 if
        there are none.
      n: (integer) The number of unseal keys, or 1 if there are none.
      progress: (integer) The number of keys that a waiting node has received.
      nonce: (string) It names the attempt while `progress` is not 0.
      migration: (boolean) It is true until the node has stored its keys under the configured seal.
      recovery_seal: (boolean) Whether the node has a key service.
      sealed_by_keys: (boolean; optional) It is true if the node needs unseal keys at each start.
      build_date: (time) It is always the start of 1970, so that equal sources give equal binaries.

  - route: GET sys/leader
    summary: Tells which node this node takes for the leader.
    description: The leader is the node that orders all writes. Clients need not know it.
    plain:
      is_self: (boolean) Whether this node is the leader.
      leader_address: (string) The API address of the leader, or an empty text if there is none.
      leader_cluster_address: (string) The address at which other nodes reach the leader.
      active_time: (time) The time at which this node became the leader, or the year 1 on other
        nodes.
      raft_committed_index: (integer) The last log entry that this node knows to be committed.
      raft_applied_index: (integer) The last log entry that it has applied.
      ha_enabled: (boolean) It is always true.
      performance_standby: (boolean) It is always false.
      performance_standby_last_remote_wal: (integer) It is always 0.

  - route: GET sys/ha-status
    summary: Lists the nodes with their addresses and versions.
    data:
      nodes: (list of node) The members of the cluster.

  - route: GET sys/metrics
    summary: Returns the [metrics](metrics.md) of this node.
    parameters:
      format: With `prometheus`, the response has the text format of Prometheus. By default, it is
        JSON, unless the header `Accept` asks for Prometheus or OpenMetrics.
    content: [text/plain]
    plain:
      Timestamp: (string) The time of the node.
      Gauges: (list of object) The gauges, each with `Name`, `Labels` and `Value`.
      Counters: (list of object) The counters, each with `Name`, `Labels` and `Count`.
      Samples: (list of object) The histograms and summaries, each with `Name`, `Labels`, `Count`,
        `Sum` and `Mean`.
      Points: (list of object) It is always empty.
    example: {format: prometheus}

  - route: GET sys/grove/diagnose
    summary: Checks all nodes and the settings of the cluster, and returns what needs an operator.
    description: The status is 200 even with findings, so look at `severity`. The node also answers
      without a quorum, and waits up to three seconds for the other members.
    data:
      severity: (string) The worst result of a check, from `ok` over `warning` and `unknown` to `critical`.
      findings: (list of diagnosis_finding) The findings, with the critical ones first.
      checks: (list of diagnosis_check) The result of each check.
      omitted: (list of string; optional) The checks that do not apply. Only a standby has this field.
      members: (list of diagnosis_member; optional) The members, with their zones and round trips.

  - route: GET sys/grove/stats
    summary: Returns the figures that `grove top` shows. They are cheap enough to read every second.
    parameters:
      history: Adds the activity of the last `5m`, `1h` or `24h`.
    data:
      node_id: (string) The ID of this node.
      time: (time) Its time.
      index: (integer) The last log entry that it has applied.
      tokens: (integer) The number of live service tokens.
      leases: (integer) The number of live leases.
      locks: (integer) The number of locks.
      revocations: (map of integer) The numbers of `pending`, `retrying`, `parked` and `held` revocations.
      memory: (memory) The memory budget and its use.
      counters: (map of integer) The `requests` of this node, with those that were `refused` or have
        `failed`, and the cluster's totals of tokens that were `created` or have `ended`, and of
        consumed `uses`.
      history: (activity; optional) The activity that the parameter asks for.
      quorum: (quorum; optional) The members that do not answer, while this node has no leader.

  - route: GET sys/grove/slow-requests
    summary: Lists [slow requests](../slow-requests.md) of the last 24 hours, each with the phases in which
      its time went.
    parameters:
      all_nodes: With `true`, the node asks all members, and waits up to five seconds for them. Otherwise it lists
        only its own requests.
      since: Omits requests that were answered before this time (RFC 3339) or age, such as `15m`.
      until: Omits requests that were answered at or after this time or age.
      order: (default latest) With `slowest`, the list starts with the slowest request.
      limit: (default 100) The largest number of requests to list, at most 1000. With 0, they are only counted.
        The longest phases take turns at these places.
    data:
      requests: (list of slow_request) The requests.
      total: (integer) The number of kept requests that match, before the limit.
      threshold_ms: (integer) The milliseconds from which a request is slow.
      nodes: (list of slow_request_node; optional) The members, with `all_nodes`.
    example: {since: 15m, limit: 0}

  - route: GET sys/internal/counters/tokens
    summary: Counts the live service tokens.
    data:
      counters: (map of map of integer) The number, in `service_tokens.total`.

  - route: LIST sys/version-history
    summary: Returns the version of this node. Grove does not record earlier ones.
    data:
      keys: (list of string) The version.
      key_info: (map of object) Constant dates for Vault's clients, by version.

  - route: GET sys/pprof/{profile}
    summary: Returns a profile of this node's process for `go tool pprof`, or a trace for `go tool
      trace`.
    parameters:
      profile: (example heap) One of `allocs`, `block`, `goroutine`, `goroutineleak`, `heap`,
        `mutex`, `threadcreate`, `trace`, and `profile` for the CPU.
      seconds: (default 30) The duration of a CPU profile or a trace, at most five minutes.
      debug: (default 0) With 1 or 2, the other profiles are readable text.
    content: [application/octet-stream, text/plain]
    response: The body is the profile.
    errors:
      503: A CPU profile or a trace is already running on this node.
objects:
  - name: diagnosis_finding
    summary: One thing that needs an operator.
    fields:
      check: (string) The name of the check.
      severity: (string) It is `warning` or `critical`.
      nodes: (list of string; optional) The nodes that it concerns, unless that is the whole cluster.
      problem: (string) The state that the check has found.
      consequence: (string) The harm that it can do.
      advice: (string) The remedy.
      commands: (list of string) The commands of the remedy. Replace their words in capitals.

  - name: slow_request
    summary: A request that took long. It has no text that the client has chosen, except for a trace ID.
    fields:
      request_id: (string) The ID that its response and its audit records have. For a running request, it is
        the key in `sys/in-flight-req`.
      time: (time) The time of its answer, or the present while it runs.
      node_id: (string) The node that received it.
      method: (string) Its HTTP method.
      route: (string) Its path, with the names of variables in the place of their values.
      namespace: (string; optional) The path of its namespace, unless that is the root namespace.
      status: (integer) The status of its response, or 0 while it runs.
      duration_ms: (integer) The milliseconds that it took.
      phases: (list of request_phase) Its phases of a millisecond or more, the longest first. A running request has
        only its current wait.
      trace_id: (string; optional) The ID of its trace, if it was traced.

  - name: request_phase
    summary: The time that a request spent in one [phase](../slow-requests.md#phases).
    fields:
      phase: (string) The name of the phase.
      duration_ms: (integer) The milliseconds in it.
      subject: (string; optional) The mount, audit device or leader that the request waited for.

  - name: slow_request_node
    summary: The figures of a member that tell a slow disk from a slow link.
    fields:
      node_id: (string) The ID of the node.
      disk_ms: (number) The milliseconds that a write to its log takes now.
      round_trip_ms: (number) The milliseconds in which it answers the node that was asked, and 0 for that node.
      error: (string; optional) The reason why its requests and figures are missing.

  - name: diagnosis_member
    summary: The place of a member in its cluster.
    fields:
      node_id: (string) The ID of the node.
      redundancy_zone: (string; optional) Its [zone](../cluster.md#redundancy-zones), if it has one.
      voter: (boolean) Whether it votes.
      round_trip: (string; optional) The time in which it answers the node that was asked, such as `1.2ms`.
        That node and a silent one do not have it.

  - name: diagnosis_check
    summary: The result of one check.
    fields:
      name: (string) The name of the check.
      severity: (string) It is `ok`, `warning`, `unknown` or `critical`.
      incomplete: (string; optional) The reason why the check could not run, or not for all nodes.

  - name: activity
    summary: The activity that one node has sampled since its start. Each list has one element for
      each step, oldest first, which is null if the node has no sample of that step.
    fields:
      start: (time) The start of the first step.
      step: (seconds) The length of a step, which is 1, 10 or 300 seconds.
      requests: (list of any) The number of requests that this node has answered.
      refused: (list of any) Those with a status from 400 to 499.
      failed: (list of any) Those with a status of 500 or more.
      latency_p50_us: (list of any) The microseconds that half of them took at most, rounded up.
        Streams and reads that wait for a change do not count.
      latency_p99_us: (list of any) The same for 99 % of them.
      created: (list of any) The number of service tokens that were created in the cluster.
      ended: (list of any) The number of those that have ended, by any cause.
      uses: (list of any) The number of consumed uses of use-limited tokens.
  - name: quorum
    summary: The members that a node without a leader can reach.
    fields:
      voters: (integer) The number of voters.
      needed: (integer) The number of voters that form a quorum.
      answering: (integer) The number of voters that answer, including this node.
      silent: (list of object) The other members, each with `node_id`, `address` and `voter`.
  - name: node_identity
    summary: The version of a node, and the cluster that it belongs to.
    fields:
      initialized: (boolean) Whether the node is part of a cluster.
      sealed: (boolean) It is true until the node is initialized, and while a starting node waits
        for its key service or for unseal keys.
      warnings: (list of string; optional) Why the node is sealed, or why its seal is not in effect.
      version: (string) The version of Vault's API that Grove serves, followed by `+grove.` and its
        own release.
      cluster_name: (string; optional) The name of the cluster.
      cluster_id: (string; optional) The ID of the cluster.
      removed_from_cluster: (boolean) Whether the node was removed from its cluster.
  - name: node
    summary: A member of the cluster.
    fields:
      node_id: (string) The ID of the node.
      hostname: (string) The name of its machine.
      api_address: (string) The address of its API.
      cluster_address: (string) The address at which other nodes reach it.
      active_node: (boolean) Whether it is the leader.
      version: (string) The version of Grove that it runs.
      upgrade_version: (string) The same version.
      redundancy_zone: (string; optional) Its [zone](../cluster.md#redundancy-zones), if it has one.
      clock_skew_ms: (integer) The difference between its clock and those of a majority of the
        voters.
      last_echo: (time or null) It is always null.
      echo_duration_ms: (integer) It is always 0.
      replication_primary_canary_age_ms: (integer) It is always 0.
