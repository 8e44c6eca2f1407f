---
galaxy_info:
  role_name: pgbouncer
  author: The Primacy developers
  description: PgBouncer in front of a cluster's virtual IPs
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [bookworm, trixie]}]
dependencies: [{role: primacy}]
