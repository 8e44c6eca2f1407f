---
galaxy_info:
  role_name: prove_backup
  author: The Primacy developers
  description: Tests a restore on a temporary instance
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
