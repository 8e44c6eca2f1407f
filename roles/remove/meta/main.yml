---
galaxy_info:
  role_name: remove
  author: The Primacy developers
  description: Removes Primacy from hosts and leaves PostgreSQL running
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
