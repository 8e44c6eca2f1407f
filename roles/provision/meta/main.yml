---
galaxy_info:
  role_name: provision
  author: The Primacy developers
  description: Creates a cluster's network, instances, IAM role and lease table
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
