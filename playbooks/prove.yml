---
- name: Wait until the agents have made a cluster
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Wait for the nodes that copy the data
      ansible.builtin.import_role:
        name: failover_agent
        tasks_from: await_copies
      run_once: true
      vars:
        failover_agent__awaited: "{{ ansible_play_hosts_all }}"

    - name: Wait for one primary, streaming standbys and the writer's route
      ansible.builtin.import_role:
        name: failover_agent
        tasks_from: wait_healthy
      vars:
        failover_agent__wait: {timeout_s: 45, nodes: "{{ ansible_play_hosts_all }}", routed: true}
      run_once: true

    - name: Remember who is primary now
      ansible.builtin.set_fact:
        prove_cluster: "{{ failover_agent__wait_result.stdout | from_json }}"

    - name: Verify that the agents know the nodes of the inventory
      ansible.builtin.assert:
        that: prove_cluster.members | map(attribute='name') | sort == groups['db'] | sort
        quiet: true
      run_once: true

    - name: Put it into a group of its own for the next play
      ansible.builtin.group_by:
        key: prove_{{ 'primary' if inventory_hostname == prove_cluster.holder else 'standby' }}
      changed_when: false

- name: Make the declared roles, databases and extensions on the node that is primary now
  hosts: prove_primary
  any_errors_fatal: true
  become: true
  gather_facts: false
  # Settings of postgresql.conf, roles and databases rule these sessions, too, where they say nothing themselves.
  environment:
    PGOPTIONS: >-
      -c default_transaction_read_only=off -c default_transaction_isolation=read\ committed -c role=none
      -c statement_timeout=0 -c lock_timeout=0
  module_defaults:
    group/community.postgresql.all:
      login_user: postgres
      login_unix_socket: /run/postgresql
  tasks:
    - name: Make what the inventory declares
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: objects

- name: Let the poolers know the roles' passwords
  ansible.builtin.import_playbook: pool_passwords.yml

- name: Have the cluster promise of commits what the inventory says
  hosts: prove_primary
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Switch the mode if the lease names another
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: mode

- name: See WAL arrive in the archive
  hosts: prove_primary
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Make the cluster's place there
      ansible.builtin.include_role:
        name: backup
        tasks_from: prepare
      when: primacy_backup | default(false) | bool

- name: Verify that a client can write through the virtual address
  hosts: app:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Does the writer answer, and is it no standby?
      ansible.builtin.command: psql service=writer -XAtc "select pg_is_in_recovery()"
      register: prove_writer
      changed_when: false
      check_mode: false
      until: prove_writer.rc == 0
      retries: 10
      delay: 1
      failed_when: prove_writer.stdout != 'f'
      # A check run makes no roles, so on a new cluster there is nobody yet as whom a client could come.
      when: not ansible_check_mode

- name: Remember the cluster on the controller
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    # From now on no node is given the bootstrap token: without its lease this cluster is an
    # alarm, never a reason to make an empty database.
    - name: Record the system identifier
      ansible.builtin.copy:
        content: "{{ hostvars[groups['prove_primary'][0]].prove_cluster.system_identifier }}\n"
        dest: "{{ primacy_secrets_dir }}/system-identifier"
        mode: "0600"

    - name: Name the nodes that are more than were asked for
      ansible.builtin.debug:
        msg: >-
          primacy_node_count is {{ primacy_node_count }}, and {{ primacy_surplus | join(', ') }} go on as members: no node is
          ended unasked. HINT: playbooks/shrink.yml takes them out and terminates their machines, their data volumes stay.
          Or raise primacy_node_count again.
      when: primacy_surplus | length > 0
