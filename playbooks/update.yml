---
# Installs package updates, applies PostgreSQL's settings and reboots where that is due, one host at a time: the standbys, the primary
# after a switchover, then all other hosts. It stops at the first host that is worse off, and resumes when you repeat it.
#   ansible-playbook primacy.primacy.update -i inventory/NAME [--check]
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: update_}

- name: Find what is due, and download it
  hosts: ~^(db|nat|pool|quorum|mon|app)$:&up # a regular expression avoids the warning about a missing group
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: update

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Finish the host at which an earlier run stopped
  hosts: "{{ 'update_unfinished' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: internal/tasks/stop_if_lost.yml
  tasks:
    - name: Finish the host's update
      ansible.builtin.include_role: {name: update, tasks_from: unfinished}
      when: not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Apply PostgreSQL's settings
  hosts: "{{ 'update_nodes' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Write and reload the settings
      ansible.builtin.include_role: {name: update, tasks_from: settings}
      when: not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Update the database nodes
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: update_nodes_due
    rolling_role: update
    rolling_tasks: host

- name: Resize the pools, and lower settings
  ansible.builtin.import_playbook: internal/update_limits.yml

- name: Update the other hosts, one at a time
  hosts: "{{ 'nat:quorum:pool:mon:app:&update_others' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: internal/tasks/stop_if_lost.yml
  tasks:
    - name: Update the host
      ansible.builtin.include_role: {name: update, tasks_from: host}
      when: update__found.due and not ansible_check_mode and not primacy_window_has_closed

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

# Last, because an object of the user's can block it for good.
- name: Update the extensions
  hosts: "{{ 'update_nodes' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  module_defaults:
    group/community.postgresql.all: {login_user: postgres, login_unix_socket: /run/postgresql}
  tasks:
    - name: Leave the extensions to the next maintenance window
      ansible.builtin.meta: end_play
      when: primacy_window_has_closed

    - name: Update the extensions on the primary
      ansible.builtin.include_role: {name: update, tasks_from: extensions}
      when: groups['db'] | difference(groups['update_nodes']) | length == 0 # a skipped node lacks their new libraries

    - name: Create the declared extensions, now that their libraries are loaded
      ansible.builtin.include_role: {name: postgresql, tasks_from: extensions}
      when: primacy_is_sized and not ansible_check_mode and groups['db'] | difference(groups['update_nodes']) | length == 0

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
