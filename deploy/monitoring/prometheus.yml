# An example configuration of Prometheus for a cluster of three brokers. Each broker needs an
# http.listen that Prometheus can reach, such as 0.0.0.0:9644.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Every broker reports on itself. This page needs no login. With `login`, set metrics.names = on,
  # or five panels of the dashboard, for topics and groups, have no data.
  - job_name: leat
    static_configs:
      - targets: ["broker1:9644", "broker2:9644", "broker3:9644"]

  # Only for dashboards and alerts that were made for kafka_exporter. Every broker reports the whole
  # cluster, so give one target: a broker, or a load balancer in front of all.
  - job_name: leat-kafka
    metrics_path: /metrics/kafka
    # This page is part of the HTTP API. Without `login`, the brokers need http.allow.anonymous = true.
    # With it:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/leat-ca.crt}  # the ca.crt of the cluster
    # basic_auth: {username: prometheus, password_file: /etc/prometheus/leat.password}
    static_configs:
      - targets: ["broker1:9644"]
