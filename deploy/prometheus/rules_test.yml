# promtool test rules rules_test.yml
# For twenty minutes all is well and no alert fires. Then everything breaks, and every alert must fire.
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'tandem_serving{job="tandem", instance="n1"}', values: 1x20 0x20}
      - {series: 'up{job="tandem", instance="n1"}', values: 1x20 0x20}
      - {series: 'tandem_raft_has_leader{job="tandem", instance="n1"}', values: 1x20 0x20}
      - {series: 'tandem_raft_leader_changes_total{job="tandem", instance="n1"}', values: 1x10 3x9 3+2x20}
      - {series: 'tandem_fsm_state_hash_mismatch_total{job="tandem", instance="n1"}', values: 0x20 1x20}
      - {series: 'tandem_verification_failures_total{job="tandem", instance="n1", kind="snapshot"}', values: 0x20 1x20}
      - {series: 'tandem_panics_total{job="tandem", instance="n1"}', values: 0x20 1x20}
      - {series: 'tandem_disk_stalled_seconds{job="tandem", instance="n1"}', values: 0x20 60+60x20}
      - {series: 'tandem_commands_total{job="tandem", instance="n1", result="timeout"}', values: 0x20 60+60x20}
      - {series: 'process_open_fds{job="tandem", instance="n1"}', values: 100x20 900x20}
      - {series: 'process_max_fds{job="tandem", instance="n1"}', values: 1000x40}
      - {series: 'tandem_certificate_ends_seconds{job="tandem", instance="n1", name="sip"}', values: 606100x40}
      - {series: 'tandem_cluster_alarms{job="tandem", instance="n1", severity="major", state="open"}', values: 0x20 1x20}
      - {series: 'tandem_cluster_alarms{job="tandem", instance="n1", severity="major", state="silenced"}', values: 1x40}
      - {series: 'tandem_alarm_messages_failing{job="tandem", instance="n1"}', values: 0x20 1x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing", severity!=""})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="TandemDown"}', value: 1}
          - {labels: '{alertname="TandemNodeDown"}', value: 1}
          - {labels: '{alertname="TandemNoLeader"}', value: 1}
          - {labels: '{alertname="TandemLeaderFlaps"}', value: 1}
          - {labels: '{alertname="TandemStatesDiffer"}', value: 1}
          - {labels: '{alertname="TandemVerificationFailed"}', value: 1}
          - {labels: '{alertname="TandemInternalError"}', value: 1}
          - {labels: '{alertname="TandemDiskHangs"}', value: 1}
          - {labels: '{alertname="TandemCommitsTimeOut"}', value: 1}
          - {labels: '{alertname="TandemOutOfFiles"}', value: 1}
          - {labels: '{alertname="TandemCertificateEnds"}', value: 1}
          - {labels: '{alertname="TandemAlarmsOpen"}', value: 1}
          - {labels: '{alertname="TandemAlarmsUndelivered"}', value: 1}
