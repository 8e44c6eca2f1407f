---
- name: Check that the PostgreSQL version is supported
  ansible.builtin.assert:
    that: preflight__postgres_version | primacy.primacy.version_complaint == ''
    quiet: true
    fail_msg: >-
      PostgresVersionMissing: postgresql_version is {{ preflight__postgres_version }},
      {{ preflight__postgres_version | primacy.primacy.version_complaint }}. HINT: remove postgresql_version to use 17, which Debian 13 has.
      For another version, also set `primacy_pgdg: true`, which adds PostgreSQL's own apt repository.
