# Alert rules for Prometheus, on the metrics of package redlockprom and of redlock exporter.
#
# Some thresholds depend on your locks: a comment says which. Each alert has a section in docs/alerts.md that says what
# to do.
#
# Critical alerts wake somebody. They are for what users notice (locks cannot be acquired, or may have been held twice), and
# for a cluster that has been one failure away from that for an hour. Warnings can wait for the next working day.
groups:
  - name: redlock
    rules:
      - alert: RedlockNodeDown
        # One process must have been cut off for two minutes, and still run. Without "for", which would add up short
        # failures of several processes. Or the node fails again and again: for example, its disk is full, and it is restarted
        # after each crash. The value is how many more nodes may fail, in the process that reaches the fewest.
        expr: |
          (min by (locker, node) (max_over_time(redlock_node_up[2m]) and redlock_node_up offset 2m and redlock_node_up) == 0
            or 0 * (max by (locker, node) (changes(redlock_node_up[30m])) > 12))
            + on (locker) group_left () min by (locker) (redlock_quorum_margin)
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of {{ $labels.locker }} cannot be reached"
          description: "At least one process has not reached the node for two minutes, or has lost it again and again within half an hour. {{ if lt $value 0.0 }}That process reaches too few nodes to acquire locks.{{ else if eq $value 0.0 }}Locks work, but no other node may fail.{{ else }}Locks work, and {{ $value }} more may fail.{{ end }}"
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-node-down

      - alert: RedlockNodeErrors
        # Other alerts cover timeouts, broken connections, and what follows a restart.
        expr: sum by (locker, node, kind) (rate(redlock_node_errors_total{kind!~"timeout|unreachable|loading|quarantined"}[5m])) > 0
        # Longer than the window, so that errors which end within a minute do not raise the alert.
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of {{ $labels.locker }} replies with errors ({{ $labels.kind }})"
          description: "The node can be reached, but {{ $value | printf \"%.2g\" }} commands per second fail there."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-node-errors

      - alert: RedlockNodeUnfit
        # Only redlock exporter has this metric.
        expr: max by (locker, node, what) (redlock_findings{level="error",what=~"duplicate|eviction|guard|role|scripts"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of {{ $labels.locker }} is not fit for locks ({{ $labels.what }})"
          description: "{{ if eq $labels.what \"eviction\" }}Two clients could hold a lock at the same time.{{ else if eq $labels.what \"duplicate\" }}Two addresses lead to one server, so fewer others may fail. If other libraries lock here, two clients could hold a lock at the same time.{{ else }}The node grants no locks.{{ end }} redlock check says what to do."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-node-unfit

      - alert: RedlockSettingRefused
        # Only redlock exporter has this metric. Programs do not count the calls that their options rule out.
        expr: max by (locker) (redlock_findings{what="ttl"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The TTL of {{ $labels.locker }} gets no lock"
          description: "The exporter's REDLOCK_TTL is malformed, out of range or longer than the guard. Clients with the same variables get no lock."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-setting-refused

      - alert: RedlockQuorumMarginZero
        # More than half of the processes must see it: one without a network is no reason to wake anybody, and some learn of a
        # failed node only when they need it. A single node never has a margin. An hour is longer than a restart and the restart
        # guard take.
        expr: avg by (locker) (redlock_quorum_margin <= bool 0) > 0.5 and max by (locker) (redlock_nodes) > 1
        for: 1h
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.locker }} has had no node to spare for an hour"
          description: "Locks work. If one more node fails, none can be acquired or renewed."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-quorum-margin-zero

      - alert: RedlockNoQuorum
        # Longer than the window of the rate, so that an outage of less than a minute does not raise the alert.
        # While a guard holds nodes back and they would complete a quorum, the alert waits ten minutes longer.
        #
        # A program's margin remembers an error for five minutes, so it needs a sign that the fault lasts: a node is down or
        # paused, the exporter finds an error, errors go on, or the margin stays negative. The last sign is for a process that
        # locks rarely: it has got no lock since an earlier failure, up to a day ago.
        # The two failures of such a process may come from separate faults. Without the exporter, a
        # daily job that a different process runs each day can fail unnoticed.
        expr: |
          (max by (locker) (redlock_quorum_margin) < 0 and on (locker) (
            redlock_node_up == 0
            or redlock_node_quarantined == 1
            or redlock_findings{level="error"}
            or increase(redlock_node_errors_total[2m]) > 0
            or redlock_quorum_margin offset 4m < 0
            or redlock_attempts_total{result="acquired"} == last_over_time(
              (redlock_attempts_total{result="acquired"} and ignoring (result) redlock_quorum_margin < 0)[25h:4m] offset 4m))
          or
          sum by (locker) (rate(redlock_acquisitions_total{result="no_quorum"}[2m]))
            / sum by (locker) (rate(redlock_acquisitions_total[2m])) > 0.05)
          unless on (locker)
          (redlock_quorum_margin < 0) + sum without (node) (
            redlock_node_quarantined == 1 unless redlock_node_quarantined offset 10m == 1 unless redlock_node_up == 0) >= 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "Locks of {{ $labels.locker }} cannot be acquired"
          description: "No process reaches a quorum of nodes, or more than one acquisition in twenty fails because too few nodes can vote. The programs' logs have the cause."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-no-quorum

      - alert: RedlockLocksForgotten
        expr: sum by (locker, name, reason) (increase(redlock_locks_lost_total{reason=~"deleted|stolen|found_at_release"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "Nodes of {{ $labels.locker }} forgot held locks ({{ $labels.reason }})"
          description: "About {{ $value | printf \"%.0f\" }} in ten minutes. Two holders may have worked at the same time, unless the guard covered the loss, as it does in a restart or failover. The runbook says how to tell."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-locks-forgotten

      - alert: RedlockListsDiffer
        # The exporter sees such a holder only while it holds its lock, and a program only when it is refused.
        expr: |
          max by (locker) (max_over_time(redlock_findings{level="error",what="holders"}[10m])) == 1
          or sum by (locker) (increase(redlock_nodes_differ_total[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "Clients of {{ $labels.locker }} have different lists of nodes"
          description: "They do not exclude each other, so a lock can have two holders. redlock check and the programs' logs name one of them."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-lists-differ

      - alert: RedlockLocksExpired
        expr: sum by (locker, name) (increase(redlock_locks_lost_total{reason="expired"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Locks of {{ $labels.locker }} expired while they were held"
          description: "About {{ $value | printf \"%.0f\" }} in ten minutes. Work that continued after that had no lock."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-locks-expired

      - alert: RedlockRenewalsFailing
        # Three suit TTLs of up to an hour. Locks that last longer are renewed less often.
        expr: |
          sum by (locker, job, instance) (rate(redlock_renewals_total{result!="renewed"}[5m]))
            / sum by (locker, job, instance) (rate(redlock_renewals_total[5m])) > 0.05
          and sum by (locker, job, instance) (increase(redlock_renewals_total{result!="renewed"}[5m])) > 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Renewals of {{ $labels.locker }} fail"
          description: "{{ $value | humanizePercentage }} of the renewals in {{ $labels.instance }} fail. A lock that is not renewed ends with its TTL."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-renewals-failing

      - alert: RedlockValidityLow
        # 100 ms suits TTLs of seconds. Another bound must be a bucket (le) of the histogram.
        expr: |
          sum by (locker, name) (rate(redlock_release_validity_seconds_bucket{le="0.1"}[15m]))
            / sum by (locker, name) (rate(redlock_release_validity_seconds_count[15m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Locks of {{ $labels.locker }} are released just before they end"
          description: "{{ $value | humanizePercentage }} of them had less than 100 ms left. The TTL is too short for the work."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-validity-low

      - alert: RedlockCleanupsPiling
        expr: min_over_time(redlock_cleanups_pending[10m]) > 100
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.locker }} cannot clean up after {{ $value }} locks and attempts"
          description: "For ten minutes, {{ $labels.instance }} has had more than 100 ended locks and failed attempts whose keys it cannot delete on some node."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-cleanups-piling

      - alert: RedlockWaitsLong
        # 10 s is a guess. Set it to what your callers can tolerate.
        expr: histogram_quantile(0.99, sum by (locker, name, le) (rate(redlock_wait_seconds_bucket[10m]))) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Callers wait too long for locks of {{ $labels.locker }}"
          description: "One call in a hundred takes more than {{ $value | humanizeDuration }} to get a lock, or to give up."
          runbook_url: https://github.com/redquorum/go-redlock/blob/main/docs/alerts.md#alert-redlock-waits-long
