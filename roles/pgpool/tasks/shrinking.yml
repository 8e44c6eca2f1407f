---
# Changes nothing. The pools of an inventory that was lenient by default ignored a lower max_connections in postgresql_settings. Following
# it restarts pgpool, so the inventory must choose.
- name: Refuse a pooler that would shrink unasked
  when:
    - primacy_max_connections | default(postgresql_max_connections) | int < postgresql_max_connections | int
    - "'primacy_strict_inventory' not in hostvars[inventory_hostname]"
    - "'primacy_pool_connections' not in hostvars[inventory_hostname]"
  block:
    - name: Read how many clients the installed pgpool serves
      ansible.builtin.command:
        argv: [sh, -c, 'test ! -e "$0" || sed -n "s/^num_init_children = //p" "$0"', "{{ pgpool__folder }}/pgpool.conf"]
      register: pgpool__served
      changed_when: false
      check_mode: false

    - name: Check that it would serve no fewer
      ansible.builtin.assert:
        that: pgpool__served.stdout | int <= pgpool_num_init_children | int
        quiet: true
        fail_msg: >-
          PoolsWouldShrink: pgpool on {{ inventory_hostname }} serves {{ pgpool__served.stdout }} clients at once, and would be restarted
          with {{ pgpool_num_init_children }}, because postgresql_settings lowers max_connections to {{ primacy_max_connections }}. It was
          not changed. HINT: set primacy_pool_connections: {{ primacy_pool_connections }} to accept that, which ends pgpool's sessions. Or
          set primacy_strict_inventory: false to keep the pools as they are.
      any_errors_fatal: true
