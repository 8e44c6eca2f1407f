---
# Admits the next generation to the current one. It reloads PostgreSQL and restarts the agents, without a failover.
- name: Discover the cluster
  ansible.builtin.import_playbook: discover.yml

- name: Admit the next generation to PostgreSQL
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: true
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Write pg_hba.conf
      ansible.builtin.import_role:
        name: postgresql
        tasks_from: settings

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Admit the next generation to the agents
  ansible.builtin.import_playbook: agents.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: finish.yml
