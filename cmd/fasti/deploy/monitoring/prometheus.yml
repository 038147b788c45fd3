# A Prometheus configuration for one Fasti cluster. List the --http address of every node.
#
# The alerts and the dashboard treat each job as one cluster. Give a further cluster a job of its
# own, whose name also begins with "fasti".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: fasti
    static_configs:
      - targets: ["127.0.0.1:8433"]
