---
galaxy_info:
  role_name: adopt
  author: The Primacy developers
  description: Adopts a standalone PostgreSQL server as the first node of a cluster
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
