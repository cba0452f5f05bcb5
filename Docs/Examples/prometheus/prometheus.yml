# Scrapes the local cluster and its gateway: prometheus --config.file Docs/Examples/prometheus/prometheus.yml
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: ddbnode
    static_configs:
      - targets: ["127.0.0.1:7201", "127.0.0.1:7202", "127.0.0.1:7203"]
  # A gateway's HTTP port is 200 above its MySQL port. For a Prometheus on another machine, set the gateway's http.listen.
  - job_name: ddbnode-gateway
    static_configs:
      - targets: ["127.0.0.1:7300"]
