# A configuration of Prometheus for three nodes on machines. Keep alerts.yaml beside it.
global:
  scrape_interval: 10s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  # Give each cluster a job of its own, with "rasputin" in its name.
  - job_name: rasputin
    static_configs:
      # These are the nodes' --http-port.
      - targets: [node1:9090, node2:9090, node3:9090]
