global:
  scrape_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: triolet
    authorization:
      credentials_file: /prometheus/token
    static_configs:
      - targets: ["n1:7331", "n2:7331", "n3:7331"]
