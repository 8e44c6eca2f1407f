---
galaxy_info:
  role_name: app_host
  author: The Primacy developers
  description: Client programs and connection services for a Primacy cluster
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
