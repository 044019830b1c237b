# Each case lists all alerts that fire within a quarter of an hour.
rule_files: [alerts.yml, manual.yml]
evaluation_interval: 15s
tests:
  - name: two seconds of full memory, which span two scrapes
    interval: 15s
    input_series:
      - series: 'redlock_quorum_margin{locker="a"}'
        values: 0x4 -1x20 0x40
      - series: 'redlock_node_errors_total{locker="a",node="n",kind="oom"}'
        values: 0x4 5 9x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples: []

  - name: a changed password
    interval: 15s
    input_series:
      - series: 'redlock_quorum_margin{locker="a"}'
        values: 0x4 -1x60
      - series: 'redlock_node_errors_total{locker="a",node="n",kind="denied"}'
        values: 0x4 1+1x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockNoQuorum"}', value: 1}
          - {labels: '{alertname="RedlockNodeErrors"}', value: 1}

  - name: a dead server beside an idle process
    interval: 15s
    input_series:
      - series: 'redlock_quorum_margin{locker="a"}'
        values: 0x4 -1x60
      - series: 'redlock_node_up{locker="a",node="n"}'
        values: 1x4 0x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockNoQuorum"}', value: 1}
          - {labels: '{alertname="RedlockNodeDown"}', value: 1}

  - name: full memory that only the exporter sees
    interval: 15s
    input_series:
      - series: 'redlock_quorum_margin{locker="a"}'
        values: -1x60
      - series: 'redlock_findings{locker="a",node="n",level="error",what="scripts"}'
        values: 1x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockNoQuorum"}', value: 1}
          - {labels: '{alertname="RedlockNodeUnfit"}', value: 1}

  - name: a refused TTL
    interval: 15s
    input_series:
      - series: 'redlock_findings{locker="a",node="n",level="info",what="ttl"}'
        values: 1x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockSettingRefused"}', value: 1}

  - name: a replica behind one address
    interval: 15s
    input_series:
      - series: 'redlock_verdict{locker="a",accident="node_loss",survives="unknown"}'
        values: 1x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples: []

  - name: the loss of that replica
    interval: 15s
    input_series:
      - series: 'redlock_verdict{locker="a",accident="node_loss",survives="no"}'
        values: 1x60
    promql_expr_test:
      - expr: group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RedlockSpareLost"}', value: 1}
