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
      - alert: CairnCritical
        expr: max(cairn_health_state) == 3
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Objects are unavailable or damaged, or one more failure would make them so: run `cairn status`"}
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
      # Left out are notes, planned work, and the findings that another rule reports.
      - alert: CairnFinding
        expr: max by (kind) (cairn_findings{kind!~"problem|replication_behind|draining|volume_empty|host_paused|shared_disk|cheaper_code|stronger_goal|log_time_ahead|clock_unconfirmed|minio_files"}) > 0 unless on (kind) cairn_problems > 0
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
      - alert: CairnReplicationBehind
        expr: max(cairn_replication_lag_seconds) > 900
        labels: {severity: warning}
        annotations: {summary: "The target of a replication lacks changes older than 15 minutes: run `cairn replication status`"}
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
