---
galaxy_info:
  role_name: prometheus
  author: The Primacy developers
  description: Runs Prometheus and Alertmanager, and writes the files for another Prometheus
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
