---
galaxy_info:
  role_name: partner
  author: The Primacy developers
  description: Pairs a cluster with its partner in another region
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
