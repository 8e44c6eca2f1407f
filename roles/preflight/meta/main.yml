---
galaxy_info:
  role_name: preflight
  author: The Primacy developers
  description: Validates the inventory and the AWS account before anything is changed
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
