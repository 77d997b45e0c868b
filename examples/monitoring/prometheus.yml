# Scrapes a mesh on this machine. In a copy of this folder, beside the mesh:
#   shoal token --scope metrics > shoal.token
#   prometheus --config.file=prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: shoal
    authorization:
      credentials_file: shoal.token
    static_configs:
      # List every peer: each one counts only what it does itself.
      - targets: ['127.0.0.1:4040', '127.0.0.1:4041', '127.0.0.1:4042']
