# Scrapes `seedlog dev --nodes 3`. Use one job per cluster, with a name that starts with "seedlog".
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yaml]
scrape_configs:
  - job_name: seedlog
    static_configs:
      - targets: ["127.0.0.1:9644", "127.0.0.1:9645", "127.0.0.1:9646"]
