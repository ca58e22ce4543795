# Alerts for one Tandem cluster, scraped as the job "tandem" (tandem help monitoring).
# The cluster monitors carriers, customers and hosts with its own alarm rules (tandem help alarms). These alerts
# forward those alarms, and add checks that work only from outside, because a dead cluster cannot send mail.
groups:
  - name: tandem
    rules:
      - alert: TandemDown
        expr: absent(tandem_serving{job="tandem"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node takes calls, or none can be scraped"
          next: "tandem status on each node"
      - alert: TandemNodeDown
        expr: up{job="tandem"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          next: "journalctl -u tandem there; check the token of the scrape"
      - alert: TandemNoLeader
        expr: tandem_raft_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          next: "tandem cluster members; bring the missing nodes back"
      - alert: TandemLeaderFlaps
        expr: max by (job) (increase(tandem_raft_leader_changes_total[15m])) > 10
        labels: {severity: major}
        annotations:
          summary: "The leader keeps changing"
          next: "tandem cluster raft peers; look at disks and the network between the nodes"
      - alert: TandemStatesDiffer
        expr: increase(tandem_fsm_state_hash_mismatch_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has seen states that differ"
          next: "keep the logs of all nodes before anything is restarted"
      - alert: TandemVerificationFailed
        expr: increase(tandem_verification_failures_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} failed a verification of kind {{ $labels.kind }}"
          next: "tandem help backup"
      - alert: TandemInternalError
        expr: increase(tandem_panics_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "a bug has ended a command, call or job on {{ $labels.instance }}"
          next: "tandem help internal-errors"
      - alert: TandemDiskHangs
        expr: tandem_disk_stalled_seconds > 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs or is full"
          next: "make room in its data directory, or replace the disk"
      - alert: TandemCommitsTimeOut
        expr: rate(tandem_commands_total{result="timeout"}[5m]) > 0.1
        for: 5m
        labels: {severity: major}
        annotations:
          summary: "Commands of {{ $labels.instance }} are not committed in time"
          next: "tandem cluster raft peers"
      - alert: TandemOutOfFiles
        expr: process_open_fds{job="tandem"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: major}
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors"
          next: "raise LimitNOFILE of its unit"
      - alert: TandemCertificateEnds
        expr: tandem_certificate_ends_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: major}
        annotations:
          summary: "The certificate {{ $labels.name }} of {{ $labels.instance }} ends within a week"
          next: "renew it, then systemctl reload tandem"
      - alert: TandemAlarmsOpen
        expr: max by (job, severity) (tandem_cluster_alarms{state="open"}) > 0
        annotations:
          summary: "Alarms that nobody has acknowledged: {{ $value }}"
          next: "tandem alarm list"
      - alert: TandemAlarmsUndelivered
        expr: max by (job) (tandem_alarm_messages_failing) > 0
        for: 5m
        labels: {severity: major}
        annotations:
          summary: "Messages about alarms do not arrive"
          next: "tandem alarm channel undelivered"
