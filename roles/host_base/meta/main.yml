---
galaxy_info:
  role_name: host_base
  author: The Primacy developers
  description: Operating system settings for every host of a Primacy cluster
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
