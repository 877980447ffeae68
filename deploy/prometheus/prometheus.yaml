# Scrapes the servers of `tidemill dev` on their usual ports.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: tidemill
    static_configs:
      - targets:
          - 127.0.0.1:9404 # broker
          - 127.0.0.1:8083 # Connect
          - 127.0.0.1:8088 # SQL
          - 127.0.0.1:8081 # Schema Registry
          - 127.0.0.1:8080 # console
