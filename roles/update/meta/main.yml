---
galaxy_info:
  role_name: update
  author: The Primacy developers
  description: Updates packages and applies pending restarts, one host at a time
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
