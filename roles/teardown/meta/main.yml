---
galaxy_info:
  role_name: teardown
  author: The Primacy developers
  description: Removes a Primacy cluster from EC2
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
