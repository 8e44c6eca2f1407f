---
galaxy_info:
  role_name: failover_agent
  author: The Primacy developers
  description: The failover agent and its gate
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
