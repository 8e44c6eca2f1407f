---
# Upgrades PostgreSQL in place to the major version in postgresql_version; writes stop for some seconds
# (docs/how-to/upgrade-postgresql.md). An interrupted run continues when you repeat it.
#   ansible-playbook primacy.primacy.upgrade_postgresql -i inventory/NAME [-e upgrade_check_only=true] [-e upgrade_hold_back=db3]
- name: Allow the version to differ from the running cluster's
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Disable the version check for this run
      ansible.builtin.set_fact:
        check_version_may_differ: true # not check_may_differ, which the user's -e would override

- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars:
    check__prefix: upgrade_
    check_operation: major-upgrade
    check_is_destructive: true
    check_pair_needs: "{{ '' if upgrade_pair_part | default('') else 'upgrade' }}"

- name: Choose the step
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Read the nodes, and refuse what cannot work
      ansible.builtin.include_role: {name: upgrade, tasks_from: look}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Install the new version
  hosts: ~^(db|app)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Install the packages
      ansible.builtin.include_role: {name: upgrade, tasks_from: install}
      when: hostvars['localhost'].upgrade_plan.step in ['upgrade', 'copy'] and not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Change the version
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Run the step
      ansible.builtin.include_role: {name: upgrade}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Update the poolers, whose settings differ from version 14 on
  hosts: ~^(db|pool)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Set up PgBouncer
      ansible.builtin.include_role: {name: pgbouncer}
      when:
        - hostvars['localhost'].upgrade_plan.finishes and hostvars['localhost'].upgrade_plan.from_version < 14
        - primacy_pooler == 'pgbouncer' and inventory_hostname in primacy_pool_hosts

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Update the exporters
  ansible.builtin.import_playbook: internal/prometheus.yml
  when: hostvars['localhost'].upgrade_plan.finishes

- name: Clean up the read replicas
  hosts: "{{ 'read*:&up' if groups['up'] | default([]) | select('match', 'read[0-9]') | list else '!all' }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Remove what is no longer needed
      ansible.builtin.include_role: {name: upgrade, tasks_from: clean_up}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Verify the data, and clean up
  hosts: "db:&up{{ ':!read*' if groups['db'] | default([]) | select('match', 'read[0-9]') | list else '' }}" # without replicas
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Compare the standbys with the primary, remove what is no longer needed, and report the result
      ansible.builtin.include_role: {name: upgrade, tasks_from: end}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
