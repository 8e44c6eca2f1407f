---
galaxy_info:
  role_name: scaling
  author: The Primacy developers
  description: Changes instance types and removes surplus nodes
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
