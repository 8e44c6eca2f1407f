---
# Changes nothing. For the start of a playbook, on any host.
- name: Refuse what this host's pgpool cannot follow
  ansible.builtin.include_tasks: splitting.yml
  when: primacy_pooler == 'pgpool' and inventory_hostname in primacy_pool_hosts
