# Alert rules for Prometheus. They take all nodes with one value of the label "job" for one cluster.
groups:
  - name: grove
    rules:
      - alert: GroveNoLeader
        expr: max by (job) (grove_raft_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and serves no requests."
          description: Start a majority of the voters, and check the network between them.
      - alert: GroveDown
        # This also covers targets that have disappeared, for which "up" has no value.
        expr: max by (job) (max_over_time(grove_build_info[1d])) unless max by (job) (up == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers the scrapes of Prometheus."
          description: All nodes are down or have restarted without a majority, or the token of Prometheus has expired.
      - alert: GroveNodeDown
        # The second part selects the targets that are nodes of Grove.
        expr: up == 0 and on (job) max_over_time(grove_build_info[1d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer the scrapes of Prometheus."
          description: Check the node's log, and the token with which Prometheus reads the metrics.
      - alert: GroveNodeUnhealthy
        expr: grove_unhealthy_cause == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot serve. The cause is {{ $labels.cause }}."
          description: The command grove status shows the reason. Do not restart the other nodes meanwhile.
      - alert: GroveNoHealthyNode
        expr: max by (job) (grove_healthy) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can serve."
          description: The command grove status shows the reason. Check what the nodes share, such as an audit receiver.
      - alert: GroveSealed
        expr: grove_sealed == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} waits for its key service, for unseal keys or for a cluster."
          description: The command grove status shows the reason. Do not restart the other nodes meanwhile.
      - alert: GroveSealFailing
        expr: grove_seal_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use its key service, and may stay sealed at its next start."
          description: The command grove status shows the reason. Restart no node until the check passes again.
      - alert: GroveNodeBehind
        expr: grove_state_age_seconds > 30
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot confirm that its state is current."
          description: The node is cut off from the leader, or too slow to apply the log.
      - alert: GroveSlowDisk
        # An idle node keeps its last value, which says nothing about its disk now.
        expr: grove_disk_sync_seconds > 0.1 and changes(grove_disk_sync_seconds[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a sync."
          description: Find what else uses the disk, or replace it. It can delay writes and elections.
      - alert: GroveDiskFull
        expr: grove_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is full."
          description: Free or enlarge it. Without a quorum that has room, writes and revocations fail.
      - alert: GroveUnstableLeader
        expr: max by (job) (changes(grove_raft_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps electing leaders."
          description: Check disks, processors and the network, or raise performance_multiplier.
      - alert: GroveServerErrors
        # The probes of a node that is not ready are no failures of clients.
        expr: >-
          sum by (job) (rate(grove_http_request_duration_seconds_count{code=~"50[034]",route!="sys/health"}[5m]))
          / sum by (job) (rate(grove_http_request_duration_seconds_count{route!="sys/health"}[5m])) > 0.02
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
          description: The errors in the responses and in the log of the nodes name the cause.
      - alert: GroveAuditFailures
        expr: increase(grove_audit_failures_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The audit device {{ $labels.device }} fails on {{ $labels.instance }}."
          description: Requests are refused while no device works. Check its disk or its receiver.
      - alert: GroveMemoryBudgetNearlyFull
        expr: max by (job) (grove_memory_used_bytes / (grove_memory_budget_bytes > 0)) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} uses {{ $value | humanizePercentage }} of its memory budget."
          description: A full cluster refuses new tokens and secrets. Revoke some, or add memory.
      - alert: GroveNamespaceNearlyFull
        expr: max by (job, limit) (grove_namespaces_near_limit) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} namespaces of {{ $labels.job }} use at least 80% of their limit of {{ $labels.limit }}."
          description: A full namespace refuses logins or writes. grove operator diagnose names it, and grove namespace limits raises the limit.
      - alert: GroveNoRecentBackup
        expr: max by (job) (grove_build_info) unless min by (job) (grove_backup_age_seconds) < 26 * 3600 unless max by (job) (grove_archive_role{role=~"standby|replaced"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no backup of the last day."
          description: Create a schedule of snapshots, or read the last error of the existing one.
      - alert: GroveBackupFails
        expr: max by (job, schedule) (grove_backup_schedule_failures) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The snapshots of the schedule {{ $labels.schedule }} of {{ $labels.job }} fail."
          description: The command grove operator raft snapshot schedules shows the error.
      - alert: GroveBackupFolderMissing
        expr: max by (job, schedule) (grove_backup_schedule_folder_missing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The folder of the schedule {{ $labels.schedule }} of {{ $labels.job }} is gone or is another one."
          description: Mount the folder, or write the schedule again to accept the new one.
      - alert: GroveArchiveLags
        expr: max by (job) (grove_archive_lag_seconds) > 60 or max by (job) (grove_archive_failing) > 0 or max by (job) (grove_standby_copy_lag_seconds) > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot write or follow its archive."
          description: The loss of a site would lose more than seconds. The command grove operator archive status shows the error.
      - alert: GroveArchiveGap
        expr: time() - max by (job) (grove_archive_last_gap_timestamp_seconds) < 3600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.job }} has got a gap."
          description: The moments in the gap cannot be restored. The command grove operator archive timelines shows it.
      - alert: GroveDrillFails
        expr: max by (job) (grove_archive_drill_failures) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The last trial restore of the archive of {{ $labels.job }} has failed."
          description: The command grove operator archive drill -status shows the error.
      - alert: GroveCertificateExpires
        # The certificate of a node ends with the authority, which has a series of its own.
        expr: grove_certificate_expiry_timestamp_seconds{certificate!="node"} - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.instance }} ends within a week."
          description: Replace the listener's certificate, or rotate the authority of the cluster.
      - alert: GroveClockSkew
        expr: abs(grove_clock_skew_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from those of the other nodes."
          description: The cluster ignores this clock, and needs a majority of right ones. Synchronize it.
      - alert: GroveParkedRevocations
        expr: max by (job) (grove_revocations{state="parked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has given up revoking {{ $value }} leases."
          description: Their database users still exist. Mend the cause and retry the revocations.
      - alert: GroveNeedsAttention
        # The delay lets a rolling restart pass. The urgent causes have rules of their own.
        expr: max by (job, check) (grove_diagnose_severity) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} does not pass the check {{ $labels.check }}."
          description: The command grove operator diagnose shows the finding and its remedy.
      - alert: GroveUpgradeUnfinished
        expr: max by (job) (grove_max_cluster_version) > max by (job) (grove_cluster_version > 0)
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.job }} has run two releases for a day."
          description: New features and protections start when all nodes are upgraded.
