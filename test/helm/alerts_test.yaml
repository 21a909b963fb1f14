# Input for `promtool test rules`: the alerts that fire for a healthy cluster and for a broken one.
rule_files: [../../scripts/helm/grove/files/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'up{job="g",instance="a"}', values: 1x100}
      - {series: 'up{job="other",instance="x"}', values: 0x100}
      - {series: 'grove_build_info{job="g",instance="a"}', values: 1x100}
      - {series: 'grove_healthy{job="g",instance="a"}', values: 1x100}
      - {series: 'grove_raft_leader{job="g",instance="a"}', values: 1x100}
      - {series: 'grove_raft_leader{job="g",instance="b"}', values: 0x100}
      - {series: 'grove_disk_sync_seconds{job="g",instance="a"}', values: 0.002+0.0001x100}
      - {series: 'grove_disk_sync_seconds{job="g",instance="idle"}', values: 0.5x100}
      - {series: 'grove_backup_age_seconds{job="g",instance="a"}', values: 60x100}
      - {series: 'grove_memory_used_bytes{job="g",instance="a"}', values: 900x100}
      - {series: 'grove_namespaces_near_limit{job="g",instance="a",limit="tokens"}', values: 0x100}
      - {series: 'grove_memory_budget_bytes{job="g",instance="a"}', values: 0x100}
      - {series: 'grove_http_request_duration_seconds_count{job="g",instance="a",code="501"}', values: 0+60x100}
      - {series: 'grove_http_request_duration_seconds_count{job="g",instance="b",code="503",route="sys/health"}', values: 0+30x100}
      - {series: 'grove_backup_schedule_failures{job="g",instance="a",schedule="s"}', values: 0x100}
      - {series: 'grove_backup_schedule_folder_missing{job="g",instance="a",schedule="s"}', values: 0x100}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 90m, exp_samples: []}
  - name: broken
    interval: 1m
    input_series:
      - {series: 'up{job="g",instance="b"}', values: 0x1500}
      - {series: 'grove_build_info{job="g",instance="a"}', values: 1x1500}
      - {series: 'grove_raft_leader{job="g",instance="a"}', values: 0x1500}
      - {series: 'grove_healthy{job="g",instance="a"}', values: 0x1500}
      - {series: 'grove_unhealthy_cause{job="g",instance="a",cause="audit"}', values: 1x1500}
      - {series: 'grove_disk_sync_seconds{job="g",instance="a"}', values: 0.25+0.0001x1500}
      - {series: 'grove_disk_full{job="g",instance="a"}', values: 1x1500}
      - {series: 'grove_sealed{job="g",instance="c"}', values: 1x1500}
      - {series: 'grove_seal_failing{job="g",instance="a"}', values: 1x1500}
      - {series: 'grove_state_age_seconds{job="g",instance="a"}', values: 0+60x1500}
      - {series: 'grove_raft_term{job="g",instance="a"}', values: 0+1x1500}
      - {series: 'grove_http_request_duration_seconds_count{job="g",instance="a",code="503"}', values: 0+60x1500}
      - {series: 'grove_audit_failures_total{job="g",instance="a",device="file/"}', values: 0+1x1500}
      - {series: 'grove_memory_used_bytes{job="g",instance="a"}', values: 900x1500}
      - {series: 'grove_memory_budget_bytes{job="g",instance="a"}', values: 1000x1500}
      - {series: 'grove_namespaces_near_limit{job="g",instance="a",limit="tokens"}', values: 1x1500}
      - {series: 'grove_certificate_expiry_timestamp_seconds{job="g",instance="a",certificate="tls.crt"}', values: 100000x1500}
      - {series: 'grove_clock_skew_seconds{job="g",instance="a"}', values: -5x1500}
      - {series: 'grove_revocations{job="g",instance="a",state="parked"}', values: 2x1500}
      - {series: 'grove_backup_schedule_failures{job="g",instance="a",schedule="s"}', values: 3x1500}
      - {series: 'grove_backup_schedule_folder_missing{job="g",instance="a",schedule="s"}', values: 1x1500}
      - {series: 'grove_archive_drill_failures{job="g",instance="a"}', values: 1x1500}
      - {series: 'grove_diagnose_severity{job="g",instance="a",check="seal"}', values: 3x1500}
      - {series: 'grove_cluster_version{job="g",instance="a"}', values: 4x1500}
      - {series: 'grove_max_cluster_version{job="g",instance="a"}', values: 5x1500}
    promql_expr_test:
      - expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        eval_time: 1450m
        exp_samples: [{labels: "{}", value: 24}]
  - name: a standby takes no snapshots
    interval: 1m
    input_series:
      - {series: 'grove_build_info{job="g",instance="a"}', values: 1x100}
      - {series: 'grove_archive_role{job="g",instance="a",role="standby"}', values: 1x100}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="GroveNoRecentBackup"}', eval_time: 90m, exp_samples: []}
  - name: all targets disappear
    interval: 1m
    input_series:
      - {series: 'up{job="g",instance="a"}', values: 1x10 stale}
      - {series: 'grove_build_info{job="g",instance="a"}', values: 1x10 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="GroveDown"}', value: 1}]
