---
galaxy_info:
  role_name: pgpool
  author: The Primacy developers
  description: pgpool-II in front of a cluster's virtual IPs
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
