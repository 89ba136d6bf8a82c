# Prometheus alert rules for Leat. They expect the job "leat" of prometheus.yml.
#
# The three rules about problems cover every kind that `leat cluster problems` lists, such as
# under-replicated or leaderless partitions, a missing controller, a full disk and a certificate
# that expires. The label `kind` says which.
groups:
  - name: leat
    rules:
      - alert: LeatBrokerDown
        expr: up{job="leat"} == 0
        for: 1m
        labels: {urgency: page}
        annotations:
          summary: "The broker at {{ $labels.instance }} does not answer."
          description: "Start it, or check its network. 'leat cluster status' shows the effect."

      - alert: LeatUnavailable
        expr: min by (job, kind, node_id, place, advice) (leat_problem_since_seconds{severity="unavailable"})
        for: 30s
        labels: {urgency: page}
        annotations:
          summary: "Requests fail: {{ $labels.kind }} {{ $labels.place }}"
          description: "{{ $labels.advice }}"

      - alert: LeatDegraded
        expr: min by (job, kind, node_id, place, advice) (leat_problem_since_seconds{severity="degraded"})
        for: 10m
        labels: {urgency: page}
        annotations:
          summary: "The next failure may not be survived: {{ $labels.kind }} {{ $labels.place }}"
          description: "{{ $labels.advice }}"

      - alert: LeatWarning
        expr: min by (job, kind, node_id, place, advice) (leat_problem_since_seconds{severity="warning"})
        for: 30m
        labels: {urgency: ticket}
        annotations:
          summary: "Needs attention: {{ $labels.kind }} {{ $labels.place }}"
          description: "{{ $labels.advice }}"

      # The second line covers groups without series of their own (metrics.names, metrics.series.max).
      - alert: LeatGroupLagging
        expr: |
          max by (job, group, topic) (leat_group_lag_seconds) > 300
            or on (job) max by (job) (leat_groups_lag_max_seconds) > 300
        for: 5m
        labels: {urgency: ticket}
        annotations:
          summary: "{{ with $labels.group }}The group {{ . }}{{ else }}A group{{ end }} is {{ $value | humanizeDuration }} behind."
          description: "'leat group lag' shows where. Check that its consumers run and commit."

      # A transaction usually times out before LeatWarning would fire.
      - alert: LeatTransactionOld
        expr: sum by (job) (leat_transactions_old) > 0
        for: 1m
        labels: {urgency: ticket}
        annotations:
          summary: "read_committed consumers wait for a transaction that is older than transaction.warning.ms."
          description: "'leat transaction list' names it. Restart its producer, or run 'leat transaction abort'."

      - alert: LeatProduceSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(leat_request_duration_seconds_bucket{api="produce"}[5m]))) > 1
        for: 10m
        labels: {urgency: ticket}
        annotations:
          summary: "One in a hundred produce requests at {{ $labels.instance }} takes more than a second."
          description: "Compare leat_journal_write_duration_seconds (its disk) with leat_replication_duration_seconds (its followers)."

      - alert: LeatSeriesOmitted
        expr: max by (job) (leat_series_omitted or leat_kafka_series_omitted) > 0
        for: 1h
        labels: {urgency: ticket}
        annotations:
          summary: "Metrics of some topics or groups are left out."
          description: "Raise metrics.series.max for /metrics, or metrics.kafka.series.max for /metrics/kafka."
