---
galaxy_info:
  role_name: pool_watch
  author: The Primacy developers
  description: Closes a pooler's connections to a server that has lost its virtual IP
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
