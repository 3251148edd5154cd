# For `promtool test rules`: the alerts on requests, problems and findings.
rule_files: [../../deploy/alerts.yml]
tests:
  - name: just within the thresholds
    interval: 1m
    input_series:
      - {series: 'cairn_requests_total{outcome="ok"}', values: 0+92x90}
      - {series: 'cairn_requests_total{outcome="failed"}', values: 0+4x90}
      - {series: 'cairn_requests_total{outcome="limited"}', values: 0+4x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="1"}', values: 0+91x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="2.5"}', values: 0+100x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="+Inf"}', values: 0+100x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: []
  - name: just beyond the thresholds
    interval: 1m
    input_series:
      - {series: 'cairn_requests_total{outcome="ok"}', values: 0+88x90}
      - {series: 'cairn_requests_total{outcome="failed"}', values: 0+6x90}
      - {series: 'cairn_requests_total{outcome="limited"}', values: 0+6x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="1"}', values: 0+89x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="2.5"}', values: 0+100x90}
      - {series: 'cairn_gateway_request_duration_seconds_bucket{operation="HeadObject", le="+Inf"}', values: 0+100x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="CairnRequestsFail"}', value: 1}
          - {labels: '{alertname="CairnRequestsSlow"}', value: 1}
          - {labels: '{alertname="CairnRequestsLimited"}', value: 1}
  - name: an overdue lock has an alert of its own
    interval: 1m
    input_series:
      - {series: 'cairn_problems{kind="clock_overdue"}', values: 1+0x5}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CairnClockOverdue"}', value: 1}
  - name: a problem is reported once, and a note never
    interval: 1m
    input_series:
      - {series: 'cairn_health_state', values: 3+0x20}
      - {series: 'cairn_problems{kind="keys_lost"}', values: 1+0x20}
      - {series: 'cairn_findings{kind="keys_lost"}', values: 1+0x20}
      - {series: 'cairn_findings{kind="shared_disk"}', values: 1+0x20}
      - {series: 'cairn_findings{kind="below_goal"}', values: 1+0x20}
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CairnCritical"}', value: 1}
          - {labels: '{alertname="CairnProblem", kind="keys_lost"}', value: 1}
          - {labels: '{alertname="CairnFinding", kind="below_goal"}', value: 1}
