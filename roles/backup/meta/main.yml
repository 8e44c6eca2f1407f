---
galaxy_info:
  role_name: backup
  author: The Primacy developers
  description: Backups and WAL archiving to S3 with pgBackRest
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
