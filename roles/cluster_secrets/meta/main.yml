---
galaxy_info:
  role_name: cluster_secrets
  author: The Primacy developers
  description: Generates a cluster's passwords, keys and certificates on the controller
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
