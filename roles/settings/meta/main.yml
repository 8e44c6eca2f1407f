---
galaxy_info:
  role_name: settings
  author: The Primacy developers
  description: The types and meanings of the settings that belong to no single role
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: []
