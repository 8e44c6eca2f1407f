---
galaxy_info:
  role_name: restore
  author: The Primacy developers
  description: Restores a cluster's backups as the start of a new cluster
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
