# A configuration of Prometheus for the manifests in deploy/base. Prometheus must run in the same
# Kubernetes cluster, in a namespace with the label rasputin-metrics: "true". It needs no rights,
# because it finds the pods by DNS.
global:
  scrape_interval: 10s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: rasputin
    # Replace "default" with the namespace of the nodes. This service also lists pods that are not
    # ready, and their names outlast a restart.
    dns_sd_configs:
      - names: [_peer._tcp.rasputin-peer.default.svc.cluster.local]
    relabel_configs:
      - source_labels: [__address__]
        regex: (.+):7770
        replacement: $1:9090
        target_label: __address__
      - source_labels: [__address__]
        regex: ([^.]+)\..*
        target_label: instance
