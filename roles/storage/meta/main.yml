---
galaxy_info:
  role_name: storage
  author: The Primacy developers
  description: Grows the data volume and its file system
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
