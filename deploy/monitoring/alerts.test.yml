# What the rules make of a cluster in trouble: `promtool test rules alerts.test.yml`.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  - name: a member is down, and the disk of another is full soon
    interval: 1m
    input_series:
      - series: 'up{job="etcd", instance="a"}'
        values: '1x30'
      - series: 'up{job="etcd", instance="b"}'
        values: '1x30'
      - series: 'up{job="etcd", instance="c"}'
        values: '0x30'
      - series: 'etcd_server_has_leader{job="etcd", instance="a"}'
        values: '1x30'
      - series: 'cairn_archive_lag_seconds{job="etcd", instance="a"}'
        values: '100x30'
      - series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="a"}'
        values: '850x30'
      - series: 'etcd_server_quota_backend_bytes{job="etcd", instance="a"}'
        values: '1000x30'
      - series: 'etcd_server_proposals_applied_total{job="etcd", instance="a"}'
        values: '9000x30'
      - series: 'etcd_server_proposals_applied_total{job="etcd", instance="b"}'
        values: '100x30'
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="CairnArchiveLate", instance="a"}'
            value: 1
          - labels: '{alertname="CairnMemberDown", instance="c"}'
            value: 1
          - labels: '{alertname="CairnNoFailureLeft"}'
            value: 1
          - labels: '{alertname="CairnSpaceLow", instance="a"}'
            value: 1
          - labels: '{alertname="CairnMemberLags", instance="b"}'
            value: 1
  - name: Kubernetes gives up a lost pod, so its target vanishes after seven minutes
    interval: 1m
    input_series:
      - series: 'up{job="cairn", instance="a"}'
        values: '1x60'
      - series: 'up{job="cairn", instance="b"}'
        values: '1x60'
      - series: 'etcd_server_has_leader{job="cairn", instance="c"}'
        values: '1x9 stale'
      - series: 'up{job="cairn", instance="c"}'
        values: '1x9 0x6 _x44'
      - series: 'etcd_network_known_peers{job="cairn", instance="a", Local="aa", Remote="bb"}'
        values: '1x60'
      - series: 'etcd_server_has_leader{job="cairn", instance="a"}'
        values: '1x60'
      - series: 'etcd_network_known_peers{job="cairn", instance="a", Local="aa", Remote="aa"}'
        values: '1x60'
      - series: 'etcd_network_known_peers{job="cairn", instance="a", Local="aa", Remote="cc"}'
        values: '1x60'
      - series: 'etcd_network_known_peers{job="cairn", instance="b", Local="bb", Remote="aa"}'
        values: '1x60'
      - series: 'etcd_server_has_leader{job="cairn", instance="b"}'
        values: '1x60'
      - series: 'etcd_network_known_peers{job="cairn", instance="b", Local="bb", Remote="bb"}'
        values: '1x60'
      - series: 'etcd_network_known_peers{job="cairn", instance="b", Local="bb", Remote="cc"}'
        values: '1x60'
      - series: 'etcd_network_active_peers{job="cairn", instance="a", Local="aa", Remote="bb"}'
        values: '1x60'
      - series: 'etcd_network_active_peers{job="cairn", instance="a", Local="aa", Remote="cc"}'
        values: '1x9 0x50'
      - series: 'etcd_network_active_peers{job="cairn", instance="b", Local="bb", Remote="aa"}'
        values: '1x60'
      - series: 'etcd_network_active_peers{job="cairn", instance="b", Local="bb", Remote="cc"}'
        values: '1x9 0x50'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - expr: 'count by (alertname, Remote) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples: &gone
          - labels: '{alertname="CairnMemberDown", Remote="cc"}'
            value: 1
          - labels: '{alertname="CairnNoFailureLeft"}'
            value: 1
      - expr: 'count by (alertname, Remote) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples: *gone
      - expr: 'count by (alertname, Remote) (ALERTS{alertstate="firing"})'
        eval_time: 58m
        exp_samples: *gone
  - name: restores from the archive fail, and have not been seen to work for long
    interval: 1m
    input_series:
      - series: 'cairn_archive_proof_failed{job="etcd", instance="a"}'
        values: '0x60 1x150'
      - series: 'cairn_archive_proof_age_seconds{job="etcd", instance="a"}'
        values: '170000+60x210'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2h
        exp_samples:
          - labels: '{alertname="CairnArchiveUnproven"}'
            value: 1
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3h
        exp_samples:
          - labels: '{alertname="CairnArchiveBroken"}'
            value: 1
          - labels: '{alertname="CairnArchiveUnproven"}'
            value: 1
  - name: the archive lacks objects, and has another current timeline
    interval: 1m
    input_series:
      - series: 'cairn_archive_objects_missing{job="etcd", instance="a"}'
        values: '0x10 1x60'
      - series: 'cairn_archive_timeline_not_current{job="etcd", instance="a"}'
        values: '1x70'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 35m
        exp_samples:
          - labels: '{alertname="CairnArchiveNotCurrent"}'
            value: 1
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - labels: '{alertname="CairnArchiveIncomplete"}'
            value: 1
          - labels: '{alertname="CairnArchiveNotCurrent"}'
            value: 1
  - name: the retention fails once, and later stalls
    interval: 1m
    input_series:
      - series: 'cairn_archive_retention_stalled{job="etcd", instance="a"}'
        values: '1x60 0x60 1x200'
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 230m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 310m
        exp_samples:
          - labels: '{alertname="CairnArchiveRetentionStalled"}'
            value: 1
  - name: all members are gone
    interval: 1m
    input_series:
      - series: 'up{job="etcd", instance="a"}'
        values: '0x30'
      - series: 'up{job="etcd", instance="b"}'
        values: '0x30'
      - series: 'up{job="etcd", instance="c"}'
        values: '0x30'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="CairnMemberDown"}'
            value: 3
          - labels: '{alertname="CairnNoFailureLeft"}'
            value: 1
  - name: both sides of a divergence alert
    interval: 1m
    input_series:
      - series: 'cairn_diverged_members{job="etcd", instance="a"}'
        values: '0 1 1 0'
      - series: 'cairn_diverged_members{job="etcd", instance="c"}'
        values: '0 2 2 0'
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="CairnMembersDiverged", alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - labels: '{}'
            value: 2
      - expr: 'ALERTS{alertname="CairnMembersDiverged"}'
        eval_time: 3m
        exp_samples: []
  - name: a member on a small disk says how much free space it needs
    interval: 1m
    input_series:
      - series: 'cairn_disk_free_bytes{job="etcd", instance="a"}'
        values: '200000000x2 10000000x3'
      - series: 'cairn_disk_needed_bytes{job="etcd", instance="a"}'
        values: '17000000x6'
    promql_expr_test:
      - expr: 'ALERTS{alertname="CairnDiskAlmostFull"}'
        eval_time: 2m
        exp_samples: []
      - expr: 'count(ALERTS{alertname="CairnDiskAlmostFull", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - labels: '{}'
            value: 1
  - name: a witness fails for a moment and then for long, and a voter of another cluster lacks the flag
    interval: 1m
    input_series:
      - series: 'cairn_witness_ready{job="etcd", instance="a"}'
        values: '1 0x2 1x5 0x10'
      - series: 'cairn_witness_ready{job="etcd", instance="b"}'
        values: '1x20'
      - series: 'cairn_cluster_voters{job="etcd", instance="b"}'
        values: '2x20'
      - series: 'cairn_cluster_voters{job="etcd", instance="learner"}'
        values: '2x20'
      - series: 'etcd_server_is_learner{job="etcd", instance="learner"}'
        values: '1x20'
      - series: 'cairn_witness_ready{job="etcd-mixed", instance="c"}'
        values: '1x20'
      - series: 'cairn_cluster_voters{job="etcd-mixed", instance="d"}'
        values: '2x20'
      - series: 'cairn_cluster_voters{job="etcd-plain", instance="e"}'
        values: '2x20'
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="CairnWitnessNotReady", alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - labels: '{instance="d"}'
            value: 1
      - expr: 'count by (instance) (ALERTS{alertname="CairnWitnessNotReady", alertstate="firing"})'
        eval_time: 18m
        exp_samples:
          - labels: '{instance="a"}'
            value: 1
          - labels: '{instance="d"}'
            value: 1
