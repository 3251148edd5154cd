# Alert rules for Prometheus. Scrape /metrics of every daemon.
groups:
  - name: cairn
    rules:
      # Every daemon has `cairn_secret_info`, so this finds Cairn's targets under any job name.
      - alert: CairnDaemonSilent
        expr: up == 0 and on (job, instance) last_over_time(cairn_secret_info[7d])
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The daemon at {{ $labels.instance }} is not responding: run `cairn cluster status`"}
      - alert: CairnNoToleranceLeft
        expr: min by (policy) (cairn_survives) < 1 and min by (policy) (cairn_survives) < min by (policy) (cairn_survives_at_best)
        for: 5m # a lost chunk may count twice while it awaits repair and its volume is checked
        labels: {severity: critical}
        annotations: {summary: "Objects with policy {{ $labels.policy }} cannot survive another lost volume: run `cairn cluster health`"}
      - alert: CairnLessThanWhole
        expr: min by (policy) (cairn_survives) < min by (policy) (cairn_survives_at_best)
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Objects with policy {{ $labels.policy }} have reduced redundancy: run `cairn cluster health`"}
      - alert: CairnNotCounted
        expr: count(cairn_proof_age_seconds{kind="census"} != cairn_proof_age_seconds{kind="census"}) > 0 # NaN
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "A partition has no census, so the redundancy of its objects is unknown: run `cairn cluster health`"}
      - alert: CairnNoBackup
        expr: count(cairn_proof_age_seconds{kind="backup"} != cairn_proof_age_seconds{kind="backup"}) > 0 # NaN
        for: 48h
        labels: {severity: warning}
        annotations: {summary: "The cluster has no metadata backup: run `cairn worker run backup`, then check `cairn worker list`"}
      - alert: CairnProofTooOld
        expr: max by (kind) (cairn_proof_age_seconds) > 2 * max by (kind) (cairn_worker_period_seconds)
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The last {{ $labels.kind }} is older than twice its period: run `cairn worker list`"}
      - alert: CairnFinding
        expr: max by (kind) (cairn_findings{kind!~"problem|draining|volume_empty|host_paused|cheaper_code|stronger_goal|log_time_ahead|clock_unconfirmed|replication_behind"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The health check reports {{ $labels.kind }}: run `cairn cluster health` for the next step"}
      - alert: CairnProblem
        expr: max by (kind) (cairn_problems{kind!="clock_overdue"}) > 0
        labels: {severity: warning}
        annotations: {summary: "The cluster reports the problem {{ $labels.kind }}: run `cairn cluster status` for details"}
      - alert: CairnClockOverdue
        expr: max(cairn_problems{kind="clock_overdue"}) > 0
        labels: {severity: warning}
        annotations: {summary: "After a downtime, a lock or a lifecycle rule is over a day overdue: if the clock is right, run `cairn cluster set --confirm-clock`, or start the server with --trust-clock"}
      - alert: CairnDamagedSmallContent
        expr: cairn_pack_damaged_contents_total > 0
        labels: {severity: critical}
        annotations: {summary: "The inline data of a small object is corrupt: see the log of {{ $labels.instance }}"}
      - alert: CairnReplicationBehind
        expr: max(cairn_replication_lag_seconds) > 900
        labels: {severity: warning}
        annotations: {summary: "The target of a replication lacks changes older than 15 minutes: run `cairn replication status`"}
      - alert: CairnReplicationNotCompared
        expr: max(cairn_replication_verified_age_seconds) > 3 * 86400
        labels: {severity: warning}
        annotations: {summary: "A bucket was not compared with its target for three days: run `cairn replication status`"}
      - alert: CairnAuditLinesLost
        expr: increase(cairn_audit_lost_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The audit log cannot be written: see the log of {{ $labels.instance }}"}
      - alert: CairnAuditUploadsFail
        expr: increase(cairn_audit_failed_uploads_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The audit log does not reach its bucket: see the log of {{ $labels.instance }}"}
      - alert: CairnRequestsFail
        expr: sum(rate(cairn_requests_total{outcome="failed"}[5m])) / sum(rate(cairn_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "More than 5% of the requests fail: run `cairn trace --status 5xx`"}
      # The time of a HEAD depends neither on the size of the object nor on the speed of the client.
      - alert: CairnRequestsSlow
        expr: histogram_quantile(0.9, sum by (le) (rate(cairn_gateway_request_duration_seconds_bucket{operation=~"Head.+"}[5m]))) > 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "A tenth of the HEAD requests take more than a second: run `cairn top`"}
      - alert: CairnRequestsLimited
        expr: sum(rate(cairn_requests_total{outcome="limited"}[5m])) / sum(rate(cairn_requests_total[5m])) > 0.05
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "Limits reject more than 5% of the requests: run `cairn top`"}
      - alert: CairnFullSoon
        expr: max(predict_linear(cairn_free_bytes[1d], 7 * 86400) < 0 and cairn_free_bytes < 0.4 * cairn_capacity_bytes)
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "At the rate of the last day, the volumes are full within a week: run `cairn usage`"}
      # The next two rules need --metrics-by-bucket.
      - alert: CairnAccountNearQuota
        expr: sum by (account) (max without (job, instance) (cairn_account_bytes)) / max by (account) (cairn_account_quota_bytes > 0) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The account {{ $labels.account }} uses more than 90% of its quota: run `cairn usage`"}
      - alert: CairnBucketNearQuota
        expr: sum by (account, bucket) (max without (job, instance) (cairn_bucket_bytes)) / max by (account, bucket) (cairn_bucket_quota_bytes > 0) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The bucket {{ $labels.bucket }} of {{ $labels.account }} uses more than 90% of its quota: run `cairn usage`"}
