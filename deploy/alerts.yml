# Alert rules for Prometheus. Scrape /metrics of every daemon.
groups:
  - name: cairn
    rules:
      # Every daemon has `cairn_secret_info`, so this finds Cairn's targets under any job name.
      - alert: CairnDaemonSilent
        expr: up == 0 and on (job, instance) last_over_time(cairn_secret_info[7d])
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The daemon at {{ $labels.instance }} does not answer: see `cairn cluster status`"}
      - alert: CairnNoToleranceLeft
        expr: min by (policy) (cairn_survives) < 1 and min by (policy) (cairn_survives) < min by (policy) (cairn_survives_at_best)
        labels: {severity: critical}
        annotations: {summary: "Objects of {{ $labels.policy }} survive no further loss: see `cairn cluster health`"}
      - alert: CairnLessThanWhole
        expr: min by (policy) (cairn_survives) < min by (policy) (cairn_survives_at_best)
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Objects of {{ $labels.policy }} lack chunks: see `cairn cluster health`"}
      - alert: CairnNotCounted
        expr: count(cairn_proof_age_seconds{kind="census"} != cairn_proof_age_seconds{kind="census"}) > 0 # NaN
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "A partition has no count, so the safety of its objects is unknown: see `cairn cluster health`"}
      - alert: CairnProofTooOld
        expr: max by (kind) (cairn_proof_age_seconds) > 2 * max by (kind) (cairn_worker_period_seconds)
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The last {{ $labels.kind }} is older than twice its period: see `cairn worker list`"}
      - alert: CairnFinding
        expr: max by (kind) (cairn_findings{kind!~"problem|draining|volume_empty|host_paused"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.kind }}: `cairn cluster health` names the next step"}
      - alert: CairnProblem
        expr: max by (kind) (cairn_problems) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.kind }}: see `cairn cluster status`"}
      - alert: CairnDamagedSmallContent
        expr: cairn_pack_damaged_contents_total > 0
        labels: {severity: critical}
        annotations: {summary: "A small content is damaged: the log of {{ $labels.instance }} names it"}
