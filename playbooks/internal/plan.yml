---
# The first run of `primacy plan`. plugins/callback/plan.py passes on the facts whose names start with plan_.
- name: Check that nothing can change
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Refuse to run without check mode
      ansible.builtin.assert:
        that: ansible_check_mode
        quiet: true
        fail_msg: "ChangeRefused: this playbook runs only with --check. HINT: run `primacy plan`."

- name: Compare the AWS resources with the inventory
  ansible.builtin.import_playbook: ../provision.yml

- name: Describe the cluster
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Summarize the cluster
      ansible.builtin.include_role: {name: primacy, tasks_from: summary}

    - name: Load the variables that name the cluster's resources
      ansible.builtin.import_role: {name: ownership}
      when: false

    - name: Describe the cluster's resources
      ansible.builtin.include_role: {name: provision, tasks_from: describe}

- name: Ask which settings need a restart
  hosts: "{{ 'db:&up' if 'db' in groups and 'up' in groups else '!all' }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  roles:
    - role: primacy # for its settings
  tasks:
    - name: List the settings that PostgreSQL reads only at its start
      community.postgresql.postgresql_query:
        login_user: postgres
        login_unix_socket: /run/postgresql
        login_db: postgres
        login_port: "{{ postgresql_port }}"
        query: SELECT name FROM pg_settings WHERE context = 'postmaster'
      register: plan_asked
      changed_when: false
      failed_when: false # another node may answer
      when: hostvars['localhost'].plan_cluster.is_built

    - name: Record those settings
      ansible.builtin.set_fact:
        plan_restart_settings: "{{ plan_asked.query_result | map(attribute='name') | list }}"
      when: plan_asked.query_result is defined
