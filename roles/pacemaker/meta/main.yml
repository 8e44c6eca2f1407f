---
galaxy_info:
  role_name: pacemaker
  author: The Primacy developers
  description: Failover under the control of Pacemaker and Corosync
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
dependencies: [{role: primacy}]
