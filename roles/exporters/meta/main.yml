---
galaxy_info:
  role_name: exporters
  author: The Primacy developers
  description: Runs node_exporter and postgres_exporter with mTLS
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
