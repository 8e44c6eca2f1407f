---
galaxy_info:
  role_name: monitor
  author: The Primacy developers
  description: Runs the monitor, which records load, history and alerts, on a database node
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
