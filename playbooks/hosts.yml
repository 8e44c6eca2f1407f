---
# Installs and configures PostgreSQL, the agents, the poolers and the other software on provisioned instances. It is the second
# part of site.yml. Its first plays validate all variables, so the roles that it includes need not do that again.
- name: Begin the part discovery
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: discovery}

- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml

- name: Begin the part certificates
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: certificates}

- name: Issue the node certificates
  ansible.builtin.import_playbook: internal/certificates.yml

- name: Begin the part os
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: os}

# First, because the other hosts reach the package mirrors through them.
- name: Set up the NAT instances
  hosts: "{{ 'nat:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    host_base__ahead: [nftables]
  pre_tasks: &arrive
    - name: Wait for SSH
      primacy.primacy.wait_for_ssh:
        timeout: 300

    - name: Refuse changes on a node that did not answer at the start
      ansible.builtin.include_role:
        name: primacy
        tasks_from: compare_node
      when: inventory_hostname in groups['db'] and primacy__has_data is not defined

    - name: Record the controller's time
      ansible.builtin.set_fact:
        preflight_asked_at_s: "{{ now().timestamp() }}"
      run_once: true # one value for all hosts

    - name: Gather facts
      ansible.builtin.setup:
        gather_subset: [min]

    - name: Check the host's clock
      ansible.builtin.import_role:
        name: preflight
        tasks_from: clocks

    - name: Refuse a host that cannot run Pacemaker
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: refuse
      when: primacy_has_pacemaker and inventory_hostname in primacy_node_hosts + groups['quorum'] | default([])
  roles:
    - role: host_base
    - role: nat_instance

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Configure the operating system on all other hosts
  hosts: "{{ '~^(db|pool|app|quorum)$:&up' | primacy.primacy.if_due }}" # a regular expression avoids the warning about a missing group
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    host_base__ahead: >-
      {{ (['python3-venv', 'nftables', 'conntrack'] if inventory_hostname in groups['db'] else []) + hosts_pooler }}
    host_base__masked_ahead: "{{ hosts_pooler | map('regex_replace', '$', '.service') }}"
    # pgpool is not installed ahead: some hosts have no suitable package, which its role reports.
    hosts_pooler: "{{ ['pgbouncer'] if primacy_pooler == 'pgbouncer' and inventory_hostname in primacy_pool_hosts else [] }}"
  pre_tasks: *arrive
  roles:
    - role: host_base

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Start installing clients on the application hosts, in parallel with the nodes
  hosts: "{{ 'app:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Start installing the client packages
      ansible.builtin.include_role:
        name: app_host
        tasks_from: begin

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part postgresql
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: postgresql}

# This runs before the role postgresql, while the old server still has its own systemd units.
- name: Adopt the named data directory, and refuse any other
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Adopt the named data directory, and refuse any other
      ansible.builtin.include_role:
        name: adopt
      when:
        - &is_new (primacy_secrets_dir ~ '/system-identifier') is not file
        - restore_cluster | default('') == '' or inventory_hostname != postgresql_adopt_host # restored below

- name: Set up PostgreSQL on the database nodes
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  pre_tasks:
    # The role storage rewrites this unit before the agents are set up, and a node of 0.4.0 lacks the program that it then names.
    - name: Install the release next to the current one, for storage autoscaling
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: "{{ hosts__step }}"
      loop: [build, place]
      loop_control: {loop_var: hosts__step}
      when:
        - not ansible_check_mode and '/etc/systemd/system/failover-storage.service' in primacy__found_paths
        - "'/opt/failover-agent/current/venv/bin/primacy-node' not in primacy__found_paths"
  roles:
    - role: postgresql

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part data
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: data}

- name: Set up the data volume's growth and the backups, and put existing data into place
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  pre_tasks:
    - name: Load the variables of the role postgresql
      ansible.builtin.import_role: {name: postgresql, tasks_from: variables}
  roles:
    - role: storage
  post_tasks:
    # Before PostgreSQL starts, so that archiving covers the first WAL segment.
    - name: Enable or disable backups
      ansible.builtin.include_role:
        name: backup
        tasks_from: "{{ 'main' if primacy_backup | bool else 'retire' }}"
        rolespec_validate: false

    - name: Move the adopted data into place
      ansible.builtin.include_role:
        name: adopt
        tasks_from: place
      when: *is_new

    - name: Restore the data of another cluster
      ansible.builtin.include_role:
        name: restore
      when: restore_cluster | default('') != '' and inventory_hostname == postgresql_adopt_host and not ansible_check_mode

    - name: Record that no node requires certificates for replication any longer
      when: primacy_replicates_by_certificate and primacy_replication_auth != 'certificate' and groups['db'] is subset(ansible_play_hosts)
      block:
        - name: Delete the marker
          ansible.builtin.file:
            path: "{{ primacy_certificates_marker }}"
            state: absent
          delegate_to: localhost
          become: false
          run_once: true # noqa: run-once[task]

        - name: Store the deletion
          ansible.builtin.include_role:
            name: cluster_secrets
            tasks_from: store

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part agents
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: agents}

- name: Set up the agents
  ansible.builtin.import_playbook: internal/agents.yml

- name: Begin the part pacemaker
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: pacemaker}

- name: Set up the quorum device of a two-node Pacemaker cluster
  hosts: "{{ 'quorum:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up the quorum device
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: quorum
      when: primacy_has_pacemaker and primacy_node_hosts | length == 2

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Set up Pacemaker, if primacy_ha_stack asks for it
  # without replicas
  hosts: >-
    {{ ('db:&up' ~ (':!read*' if groups['db'] | default([]) | select('match', 'read[0-9]') | list else ''))
    | primacy.primacy.if_due }}
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up Pacemaker
      ansible.builtin.include_role:
        name: pacemaker
      when: primacy_has_pacemaker

    - name: Hand failover control to Pacemaker
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: decide
      when: primacy_has_pacemaker and not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part servers
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: servers}

- name: Complete the settings that need running servers
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Require certificates for replication
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: require_certificates
      when: primacy_replication_auth == 'certificate' and primacy_certificates_marker is not file and not ansible_check_mode

    - name: Report that a real run would require certificates for replication
      ansible.builtin.debug:
        msg: "pg_hba.conf: method for replication: scram-sha-256 -> cert"
      changed_when: true
      when: ansible_check_mode and primacy_replication_auth == 'certificate' and primacy_certificates_marker is not file

    - name: Return a node to service that shrink.yml has not removed
      ansible.builtin.include_role: {name: scaling, tasks_from: cancel_leave, rolespec_validate: false}
      when: "'/etc/primacy/drained-to-leave' in primacy__found_paths"

    - name: Reset pg_stat_statements once, if it has kept statements with their passwords
      primacy.primacy.host_program:
        name: reset_statements
        arguments: {socket: /run/postgresql, port: "{{ postgresql_port | int }}", dry: "{{ ansible_check_mode }}"}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part poolers
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: poolers}

- name: Set up the poolers
  hosts: "{{ '~^(db|pool)$:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Record that this read replica is up to date
      ansible.builtin.set_fact:
        hosts_configured: true
      when: inventory_hostname in primacy_replica_hosts

    - name: Stop poolers that are no longer in the inventory
      ansible.builtin.include_role:
        name: pool_watch
        tasks_from: retire

    - name: Set up the pooler
      ansible.builtin.include_role:
        name: "{{ primacy_pooler }}"
        rolespec_validate: false
      when: inventory_hostname in primacy_pool_hosts

    - name: Record that the hosts have the inventory's settings
      ansible.builtin.import_role: {name: primacy, tasks_from: record_behind}
      vars: {primacy__part: settings, primacy__caught_up: "{{ ansible_play_hosts }}"}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part clients
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: clients}

- name: Set up the application hosts
  hosts: "{{ 'app:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: app_host

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Hand the read replicas back to the autoscaler, unless the importing playbook continues
  ansible.builtin.import_playbook: internal/release_replicas.yml
  when: not playbook_is_imported | default(false)

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
