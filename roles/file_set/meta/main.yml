---
galaxy_info:
  role_name: file_set
  author: The Primacy developers
  description: A module that writes many files in one round trip
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: []
