---
galaxy_info:
  role_name: rotation
  author: The Primacy developers
  description: Rotates the passwords of roles with rotate_days
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
