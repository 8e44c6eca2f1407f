---
galaxy_info:
  role_name: nat_instance
  author: The Primacy developers
  description: NAT for the private subnets of a VPC
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
