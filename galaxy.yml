---
# The repository is an Ansible collection as well: docs/getting-started/install.md.
namespace: primacy
name: primacy
version: 0.5.0 # as in pyproject.toml
readme: README.md
authors: [The Primacy developers]
description: Self-managed high availability for PostgreSQL on EC2
license_file: LICENSE
tags: [database, postgresql, aws, ec2, cloud]
# Those that the playbooks are tested with; the PyPI package `ansible` has them all.
dependencies:
  amazon.aws: ">=12.1.0"
  community.crypto: ">=3.0.0"
  community.general: ">=11.0.0"
  community.postgresql: ">=4.1.0"
# The agent's source stays in: the roles build from it what they install. Secrets never go in, whatever folder they are in.
build_ignore:
  - .*
  - "*.egg-info"
  - secrets
  - "*/secrets"
  - "*/.secrets"
  - ansible.cfg
  - build
  - dist
  - inventory/lab
  - inventory/lab-partner
  - molecule
  - playbooks/collections
  - requirements.lock
  - run
  - src/ec2_lab
  - tests
  - tools
  - uv.lock
