---
galaxy_info:
  role_name: postgresql
  author: The Primacy developers
  description: Installs and configures PostgreSQL for the failover agent to run
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
