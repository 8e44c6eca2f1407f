---
galaxy_info:
  role_name: prewarm
  author: The Primacy developers
  description: Keeps the primary's working set in each standby's page cache
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
