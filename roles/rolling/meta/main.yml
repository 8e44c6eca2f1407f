---
galaxy_info:
  role_name: rolling
  author: The Primacy developers
  description: Runs a step on one database node at a time, the primary last
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
