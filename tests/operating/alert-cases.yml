# For `promtool test rules`: the alerts on requests and space. Two nodes export sizes, as after a change of leader.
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
      - {series: 'cairn_capacity_bytes', values: 100000+0x90}
      - {series: 'cairn_free_bytes', values: 30000-2x90}
      - {series: 'cairn_account_bytes{account="a", kind="current", instance="1"}', values: 50+0x90}
      - {series: 'cairn_account_bytes{account="a", kind="current", instance="2"}', values: 50+0x90}
      - {series: 'cairn_account_bytes{account="a", kind="old", instance="1"}', values: 39+0x90}
      - {series: 'cairn_account_quota_bytes{account="a"}', values: 100+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="current", instance="1"}', values: 50+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="current", instance="2"}', values: 50+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="old", instance="1"}', values: 39+0x90}
      - {series: 'cairn_bucket_quota_bytes{account="a", bucket="b"}', values: 100+0x90}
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
      - {series: 'cairn_capacity_bytes', values: 100000+0x90}
      - {series: 'cairn_free_bytes', values: 30000-4x90}
      - {series: 'cairn_account_bytes{account="a", kind="current", instance="1"}', values: 50+0x90}
      - {series: 'cairn_account_bytes{account="a", kind="current", instance="2"}', values: 50+0x90}
      - {series: 'cairn_account_bytes{account="a", kind="old", instance="1"}', values: 41+0x90}
      - {series: 'cairn_account_quota_bytes{account="a"}', values: 100+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="current", instance="1"}', values: 50+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="current", instance="2"}', values: 50+0x90}
      - {series: 'cairn_bucket_bytes{account="a", bucket="b", kind="old", instance="1"}', values: 41+0x90}
      - {series: 'cairn_bucket_quota_bytes{account="a", bucket="b"}', values: 100+0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="CairnRequestsFail"}', value: 1}
          - {labels: '{alertname="CairnRequestsSlow"}', value: 1}
          - {labels: '{alertname="CairnRequestsLimited"}', value: 1}
          - {labels: '{alertname="CairnFullSoon"}', value: 1}
          - {labels: '{alertname="CairnAccountNearQuota"}', value: 1}
          - {labels: '{alertname="CairnBucketNearQuota"}', value: 1}
  - name: an overdue lock has an alert of its own
    interval: 1m
    input_series:
      - {series: 'cairn_problems{kind="clock_overdue"}', values: 1+0x5}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CairnClockOverdue"}', value: 1}
