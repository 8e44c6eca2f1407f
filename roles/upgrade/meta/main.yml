---
galaxy_info:
  role_name: upgrade
  author: The Primacy developers
  description: Upgrades PostgreSQL to a new major version in place
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
