---
# Waits for the cluster to form, applies the declared roles, databases, extensions and replication mode, and verifies WAL archiving
# and the writer endpoint. In a standby cluster it writes nothing, and verifies streaming and reads. It is the last part of site.yml.
- name: Check the values
  ansible.builtin.import_playbook: internal/check_values.yml
  vars: {check_takes_lock: true}

- name: Find out whether this is a standby cluster
  ansible.builtin.import_playbook: internal/partner_status.yml

- name: Wait for the cluster to form
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Require the program that rotates passwords and checks storage
      ansible.builtin.include_role: {name: failover_agent, tasks_from: require_node_program}
      when: not ansible_check_mode

    - name: Wait for nodes that are copying data
      ansible.builtin.import_role:
        name: failover_agent
        tasks_from: await_copies
      run_once: true
      when: not hostvars['localhost'].partner_is_cut_off | default(false)
      vars:
        failover_agent__awaited: "{{ ansible_play_hosts_all }}"

    - name: Wait for one primary, streaming standbys and the writer's route
      ansible.builtin.import_role:
        name: failover_agent
        tasks_from: wait_healthy
      vars:
        failover_agent__wait: {timeout_s: 45, nodes: "{{ ansible_play_hosts_all }}", routed: true, brief: true}
      run_once: true
      when: not hostvars['localhost'].partner_is_cut_off | default(false) # then there is no WAL to stream

    - name: Record the cluster's status
      ansible.builtin.set_fact:
        prove_cluster: >-
          {{ partner__read.stdout | from_json if hostvars['localhost'].partner_is_cut_off | default(false) else failover_agent__healthy }}

    - name: Verify that the cluster's members match the inventory
      ansible.builtin.assert:
        that: prove_cluster.members | map(attribute='name') | sort == groups['db'] | sort
        quiet: true
        fail_msg: >-
          MembersDiffer: the agents report {{ prove_cluster.members | map(attribute='name') | join(', ') }}. HINT: run `primacy apply`.
      run_once: true

    - name: Group the nodes into primary and standbys
      ansible.builtin.group_by:
        key: prove_{{ 'primary' if inventory_hostname == prove_cluster.holder else 'standby' }}
      changed_when: false

    # Its own plays are left out, and those of the other hosts read its facts.
    - name: Describe a primary that --limit excludes
      when: prove_cluster.holder not in ansible_play_hosts_all
      run_once: true
      block:
        - name: Look for a migration, as this standby knows of it
          community.postgresql.postgresql_query:
            login_db: postgres
            login_user: postgres
            login_unix_socket: /run/postgresql
            login_port: "{{ postgresql_port }}"
            query: SELECT FROM pg_namespace WHERE nspname = 'primacy_migration_state' UNION ALL SELECT WHERE {{ primacy_source is truthy }}
          environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
          register: prove_replayed
          changed_when: false

        - name: Record the primary
          ansible.builtin.add_host:
            name: "{{ prove_cluster.holder }}"
            groups: prove_primary
            prove_cluster: "{{ prove_cluster }}"
            prove_migration: {rowcount: "{{ prove_replayed.rowcount }}"}
          changed_when: false

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part objects
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: objects}

# The timer would rotate the original login away as soon as it is published. The role rotation starts it again for other roles.
- name: Stop a rotation that the inventory has ended
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Stop the rotation's timer and a run in progress
      ansible.builtin.command: # noqa: command-instead-of-module
        cmd: systemctl stop failover-rotation.timer failover-rotation.service
        removes: /etc/systemd/system/failover-rotation.timer
      when: hostvars[primacy_controller].cluster_secrets__checked.result.ends_a_rotation | default(false)

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Create the declared roles, databases and extensions
  ansible.builtin.import_playbook: internal/objects.yml

- name: Update the passwords in the poolers
  ansible.builtin.import_playbook: pool_passwords.yml
  vars: {playbook_is_imported: true}

- name: Set up or stop password rotation
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: rotation
  tasks:
    - name: Record the declared logins for the doctor
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: logins
      vars:
        postgresql__has_objects: >-
          {{ hostvars[groups['prove_primary'][0]].prove_migration.rowcount == 0 and not primacy_builds_next_generation }}

    - name: Record that the hosts know the inventory's roles
      ansible.builtin.import_role: {name: primacy, tasks_from: record_behind}
      vars:
        primacy__part: roles
        primacy__caught_up: "{{ ansible_play_hosts + groups['pool'] | default([]) | intersect(groups['up']) }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part proofs
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: proofs}

- name: Apply the replication mode
  hosts: "{{ 'prove_primary' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Switch the mode if it differs from the inventory
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: mode

- name: Verify WAL archiving
  hosts: "{{ 'prove_primary' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Create the pgBackRest stanza and test archiving
      ansible.builtin.include_role:
        name: backup
        tasks_from: prepare
      when:
        - primacy_backup | default(primacy_defaults.primacy_backup) | bool
        - not primacy_is_standby # which creates it when it is promoted

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Verify that a client can write through the virtual IP
  # --limit may exclude all nodes
  hosts: "{{ ('app:&up' | primacy.primacy.existing(groups) if 'prove_primary' in groups else '!all') | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars: &writer_name
    # The monitor writes the record. In a standby cluster, and maybe in a detached one, it leads to the partner.
    prove_writer_name: >-
      {{ primacy_writer_name
      if (hostvars[groups['prove_primary'][0]].prove_cluster.partner | default({}, true)).state | default('writer')
      in ['writer', 'unattached'] else '' }}
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Check that the writer endpoint reaches a primary, or that a standby cluster serves reads
      primacy.primacy.host_program:
        name: log_in
        arguments:
          connection: "{{ prove_reader if primacy_is_standby else 'service=writer' }}"
          in_recovery: ["{{ primacy_is_standby | ternary('t', 'f') }}"]
          timeout_s: 20
      vars:
        prove_reader: >-
          {{ 'service=reader' if primacy_endpoints | selectattr('name', 'equalto', 'reader') | list
          else 'service=writer target_session_attrs=any host=' ~ hostvars[groups['prove_primary'][0]].primacy_private_ip }}
      register: prove_writer
      # Check mode creates no roles, so a client could not log in to a new cluster.
      when: &app_can_log_in
        - not ansible_check_mode
        - hostvars[groups['prove_primary'][0]].prove_migration.rowcount == 0
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

    - name: Report an endpoint that clients cannot use
      ansible.builtin.fail:
        msg: >-
          EndpointUnreachable: {{ inventory_hostname }} cannot use the cluster's endpoint: {{ prove_writer.result.problem }}. HINT: run
          `primacy doctor`.
      when: prove_writer.result.problem | default('') != ''

    - name: Check that the writer's DNS name resolves, and reaches the primary
      when: prove_writer_name != ''
      block:
        - name: Connect through the writer's DNS name
          primacy.primacy.host_program:
            name: log_in
            arguments: {connection: "service=writer host={{ primacy_writer_name }}", timeout_s: 150}
          register: prove_name
          when: *app_can_log_in

        - name: Report a name that clients cannot use
          ansible.builtin.fail:
            msg: >-
              WriterDnsUnusable: {{ inventory_hostname }} cannot connect to {{ primacy_writer_name }}: {{ prove_name.result.problem }}.
              HINT: the VPC needs enableDnsHostnames and enableDnsSupport, and your own DNS servers must forward the name to Amazon's. A
              resolver may remember a missing record for 15 minutes.
          when: prove_name.result.problem | default('') != ''

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

# A standby if there is one, because the primary reaches its own virtual IP without a route.
- name: Verify from a node that a client can write, in a cluster without an application host
  hosts: "{{ (groups['prove_standby'] | default(groups['prove_primary'] | default(['!all'])) | sort)[0] | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars: *writer_name
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Connect through the virtual IP and the writer's DNS name
      when:
        - not primacy_app_host | bool and groups['app'] | default([]) | intersect(groups['up']) | length == 0
        - not primacy_builds_next_generation # the endpoints still lead to the current one
      block:
        - name: Connect to each of them
          ansible.builtin.include_role:
            name: app_host
            tasks_from: from_node
          loop: >-
            {{ [hostvars[groups['prove_primary'][0]].primacy_private_ip] if primacy_is_standby
            else [app_host__endpoint.vip, prove_writer_name] | select | list }}
          loop_control: {loop_var: prove_host}
          when: *app_can_log_in
          vars:
            app_host__endpoint: "{{ primacy_endpoints | selectattr('name', 'equalto', 'writer') | first | default(primacy_endpoints[0]) }}"
            app_host__check:
              host: "{{ prove_host }}"
              port: "{{ app_host__endpoint.port | default(postgresql_port) }}"
              in_recovery: ["{{ primacy_is_standby | ternary('t', 'f') }}"]
              wait_s: "{{ 120 if prove_host == primacy_writer_name else 20 }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Begin the part alarms
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: alarms}

- name: Record the cluster on the controller
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    # Once this file exists, no node receives the bootstrap token: a missing lease raises an alarm and never leads to initdb.
    - name: Record the system identifier
      ansible.builtin.copy:
        content: "{{ hostvars[groups['prove_primary'][0]].prove_cluster.system_identifier }}\n"
        dest: "{{ primacy_identifier_file }}"
        mode: "0600"
      when:
        - "'prove_primary' in groups" # --limit may exclude all nodes
        - >-
          primacy_identifier_file is not file
          or lookup('ansible.builtin.file', primacy_identifier_file)
          != hostvars[groups['prove_primary'][0]].prove_cluster.system_identifier | string

    # The instances' tags say the same, for as long as there is an instance.
    - name: Record the generation
      ansible.builtin.copy:
        content: "{{ primacy_generation }}\n"
        dest: "{{ primacy_generations_dir }}/current"
        mode: "0600"
      when: primacy_generations_dir is directory and not primacy_builds_next_generation

    - name: Store the system identifier
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_has_secrets_manager

    - name: Report surplus nodes
      ansible.builtin.debug:
        msg: >-
          These nodes are no longer in the inventory but remain members, because none is terminated without confirmation:
          {{ primacy_surplus | join(', ') }}. HINT: `primacy shrink` removes them and terminates their instances;
          their data volumes are kept. Or raise primacy_node_count or the maximum of primacy_replicas again.
      when: primacy_surplus | difference(groups['shrink_leaves'] | default([])) | length > 0 # in a dry run of shrink.yml

- name: Verify the data volumes
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Verify that the data volume can grow
      ansible.builtin.import_role:
        name: storage
        tasks_from: verify

    - name: Report indexes that were built with other collation versions
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: report_collations

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Set up CloudWatch's alarms and dashboard
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Wait for the nodes' data, then create the alarms and the dashboard
      ansible.builtin.include_role:
        name: monitor
        tasks_from: cloudwatch
      vars:
        monitor__step: watch
      when: primacy_has_cloudwatch and not primacy_builds_next_generation

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
