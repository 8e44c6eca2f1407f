---
galaxy_info:
  role_name: ownership
  author: The Primacy developers
  description: Finds out which AWS resources belong to a cluster, and tags its own
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
