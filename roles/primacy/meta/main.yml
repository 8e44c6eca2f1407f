---
galaxy_info:
  role_name: primacy
  author: The Primacy developers
  description: Variables derived from the inventory, shared by all other roles
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: []
