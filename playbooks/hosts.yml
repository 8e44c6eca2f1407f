---
- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

- name: Make the nodes' certificates
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Make the nodes' certificates
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: nodes

# The others' way to package mirrors leads through these.
- name: Set up the NAT instances
  hosts: nat:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    host_base__ahead: [nftables]
  pre_tasks: &arrive
    - name: Wait until the host answers
      ansible.builtin.wait_for_connection:
        timeout: 300
        sleep: 1

    - name: Note the time
      ansible.builtin.set_fact:
        preflight_asked_at_s: "{{ now().timestamp() }}"
      run_once: true # for all of them

    - name: Gather facts
      ansible.builtin.setup:
        gather_subset: [min]

    - name: Refuse a host whose clock is off
      ansible.builtin.import_role:
        name: preflight
        tasks_from: clocks

    - name: Refuse a host that cannot run Pacemaker
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: refuse
      when: primacy_has_pacemaker and inventory_hostname in groups['db'] + groups['quorum'] | default([])
  roles:
    - role: host_base
    - role: nat_instance

- name: Set up what nodes, poolers and application hosts have in common
  hosts: ~^(db|pool|app|quorum)$:&up # a group that the inventory does not have is no reason for a warning
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    host_base__ahead: >-
      {{ (['python3-venv', 'nftables', 'conntrack'] if inventory_hostname in groups['db'] else []) + hosts_pooler }}
    host_base__masked_ahead: "{{ hosts_pooler | map('regex_replace', '$', '.service') }}"
    # Not pgpool: some hosts' package sources have none that fits, and the role says so.
    hosts_pooler: "{{ ['pgbouncer'] if primacy_pooler == 'pgbouncer' and inventory_hostname in primacy_pool_hosts else [] }}"
  pre_tasks: *arrive
  roles:
    - role: host_base

- name: Begin to install the clients of the application hosts, which goes on while the nodes are set up
  hosts: app:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Begin to install them
      ansible.builtin.include_role:
        name: app_host
        tasks_from: begin

# Before anything of PostgreSQL's is touched: what units there are still are the old server's own.
- name: Adopt the data that was named, and refuse any other
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: adopt
      when: restore_cluster | default('') == '' or inventory_hostname != postgresql_adopt_host # its data comes later

- name: Set up PostgreSQL on the database nodes
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: postgresql
  post_tasks:
    # Before PostgreSQL starts: it archives from its first segment on.
    - name: Back the cluster up, or no longer
      ansible.builtin.include_role:
        name: backup
        tasks_from: "{{ 'main' if primacy_backup | bool else 'retire' }}"

    - name: Put the adopted data where the cluster has it
      ansible.builtin.include_role:
        name: adopt
        tasks_from: place

    - name: Bring the data of a lost or older cluster back
      ansible.builtin.include_role:
        name: restore
      when: restore_cluster | default('') != '' and inventory_hostname == postgresql_adopt_host and not ansible_check_mode

- name: Set up the agents
  ansible.builtin.import_playbook: internal/agents.yml

- name: Give two nodes under Pacemaker a third vote
  hosts: ~^quorum$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up the third vote
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: quorum
      when: primacy_has_pacemaker and groups['db'] | length == 2

- name: Have Pacemaker decide who is primary, where it shall
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up Pacemaker
      ansible.builtin.include_role:
        name: pacemaker
      when: primacy_has_pacemaker

    - name: Hand it the decision
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: decide
      when: primacy_has_pacemaker and not ansible_check_mode

- name: Set up the poolers
  hosts: ~^(db|pool)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Stop what the inventory no longer names
      ansible.builtin.include_role:
        name: pool_watch
        tasks_from: retire

    - name: Set up the pooler
      ansible.builtin.include_role:
        name: "{{ primacy_pooler }}"
      when: inventory_hostname in primacy_pool_hosts

- name: Set up the application hosts
  hosts: app:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: app_host
