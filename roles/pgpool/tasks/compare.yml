---
# Changes nothing. For the start of a playbook, on any host.
- name: Refuse a restart of pgpool that the inventory does not ask for
  ansible.builtin.include_tasks: "{{ item }}"
  loop: [splitting.yml, shrinking.yml]
  when: primacy_pooler == 'pgpool' and inventory_hostname in primacy_pool_hosts
