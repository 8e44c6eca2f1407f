---
# Changes nothing. For the start of a playbook, on any host.
- name: Refuse a restart of pgpool that the inventory does not ask for
  ansible.builtin.include_tasks: unasked.yml
  when:
    - primacy_pooler == 'pgpool' and inventory_hostname in primacy_pool_hosts
    - pgpool__may_stop_splitting or pgpool__may_shrink
