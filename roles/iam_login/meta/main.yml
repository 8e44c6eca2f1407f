---
galaxy_info:
  role_name: iam_login
  author: The Primacy developers
  description: Verifies the tokens of IAM logins for PostgreSQL
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
