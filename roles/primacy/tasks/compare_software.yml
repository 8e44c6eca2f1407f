---
# Changes nothing. The roles pacemaker and pgbouncer check the hosts that do not exist yet.
- name: Read the versions of Debian and PgBouncer
  primacy.primacy.host_program:
    name: read_versions
  register: primacy__software
  check_mode: false

- name: Check that these versions have what the features need
  ansible.builtin.assert:
    that: primacy__problems | length == 0
    quiet: true
    fail_msg: |-
      {% for problem in primacy__problems %}
      {{ problem }}
      {% endfor %}
      Nothing was changed.
  any_errors_fatal: true
  when: primacy__software.result is defined
  vars:
    primacy__problems: >-
      {{ primacy__features | primacy.primacy.software_problems(inventory_hostname, primacy__software.result,
      is_node=inventory_hostname in primacy_node_hosts, has_pgdg=primacy_pgdg | bool,
      has_pgbouncer=primacy_pooler == 'pgbouncer' and inventory_hostname in primacy_pool_hosts) }}
