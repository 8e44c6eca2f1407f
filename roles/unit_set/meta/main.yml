---
galaxy_info:
  role_name: unit_set
  author: The Primacy developers
  description: Installs or removes a service and the timer that starts it
  license: PostgreSQL
  min_ansible_version: "2.22"
  platforms: [{name: Debian, versions: [trixie]}]
# The settings in the arguments need `primacy`: an imported role does not see the defaults of its caller's dependencies.
dependencies: [{role: primacy}]
